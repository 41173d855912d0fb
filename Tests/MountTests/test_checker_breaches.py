"""The takeover scenario of `atoll check mount --hosts` must fail when a wrapper around `atoll` breaks a guarantee."""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]

# Prints one field of each entry of a JSON list. Usage: fields LIST FIELD.
FIELDS = """
fields() { "$python" -c 'import json, sys; print(*(row[sys.argv[2]] for row in json.load(sys.stdin)[sys.argv[1]]))' "$@"; }
"""

# Each breach is shell code that runs before the wrapper executes "$atoll". It creates the file "$planted" when it takes effect.

APPLY_RECOVERED_WORK = """
if [ "$1" = unmount ]; then
    "$atoll" "$@"
    status=$?
    for volume in $("$atoll" volume list --json | fields filesystems name); do
        for index in $("$atoll" volume conflicts "$volume" --json | fields conflicts index); do
            "$atoll" volume conflicts "$volume" --apply "$index" && touch "$planted"
        done
    done
    exit $status
fi
"""

IGNORE_EXCLUSIVE = """
for word; do
    shift
    case $word in
    --exclusive | --take-over) touch "$planted" ;;
    *) set -- "$@" "$word" ;;
    esac
done
"""

# Rewriting the file inside the mount would be no breach: a merge ignores content that equals the mount's base version.
RESTORE_CONTENT_AFTER_CHMOD = """
if [ "$1" = unmount ]; then
    file=$(find "$2" -type f '(' -perm 600 -o -perm 640 ')' -printf '%P' -quit 2>/dev/null)
    if [ -n "$file" ]; then
        cp "$2/$file" "$planted" && "$atoll" "$@" || exit
        exec "$atoll" volume put --force "$("$atoll" volume list --json | fields filesystems name)" "$planted" "/$file"
    fi
fi
"""


def check(tmp_path, breach):
    binary, wrapper, scratch = os.path.abspath(os.environ["ATOLL_BINARY"]), tmp_path / "wrapper", tmp_path / "scratch"
    variables = {"atoll": binary, "python": sys.executable, "planted": tmp_path / "planted"}
    assignments = " ".join(f"{name}={shlex.quote(str(value))}" for name, value in variables.items())
    wrapper.write_text(f'#!/bin/sh\n{assignments}{FIELDS}{breach}\nexec "$atoll" "$@"\n')
    wrapper.chmod(0o755)
    scratch.mkdir()
    options = ["--scenario", "takeover", "--operations", "100", "--program", wrapper, "--scratch", scratch]
    result = subprocess.run([binary, "check", "mount", "--hosts", *options], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert str(scratch) not in Path("/proc/self/mountinfo").read_text()
    return result


def test_a_transparent_wrapper_passes(tmp_path):
    result = check(tmp_path, "")
    assert result.returncode == 0 and "All checks passed" in result.stdout, result.stdout


@pytest.mark.parametrize(
    ("breach", "message"),
    [
        pytest.param(
            APPLY_RECOVERED_WORK,
            "its successor wrote in the same directory: in the newest published version: .*/service/(data|log): ",
            id="recovery-wins",
        ),
        pytest.param(
            IGNORE_EXCLUSIVE,
            "an exclusive writer hung, and was taken over: expected exit code 1, but `atoll unmount .*` exited with code 0",
            id="two-writers",
        ),
        pytest.param(
            RESTORE_CONTENT_AFTER_CHMOD,
            "changed the mode of a file that another host had replaced: in the newest published version: .*/service/data: ",
            id="chmod-restores-content",
        ),
    ],
)
def test_a_planted_breach_is_reported(tmp_path, breach, message):
    result = check(tmp_path, breach)
    assert (tmp_path / "planted").exists(), result.stdout
    assert result.returncode == 1 and re.search(message, result.stdout), result.stdout
