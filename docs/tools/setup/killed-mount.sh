# shellcheck shell=bash
# Leaves a mount of volume/data at ./ireland whose process was killed with a synced change that it had not committed.
atoll mount volume/data ./ireland --region eu-west-1 --commit-every 0 --foreground &
until mountpoint -q ireland; do
    kill -0 $!
    sleep 0.1
done
echo "step 500" >ireland/checkpoint.txt
sync ireland/checkpoint.txt
kill -KILL $!
wait $! || true
