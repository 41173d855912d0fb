"""Invalidations wait for locks that requests hold. They must not keep the mount from answering those requests."""

import os
import subprocess
from pathlib import Path

from clusters import wait_for
from mounts import HOME, run

FILES, REMOVED, ROUNDS = 3000, 500, 3


def test_listings_end_after_another_host_has_removed_many_files(create, tmp_path):
    share = create("nfs")
    other = share.mount(region=HOME)
    point, process = share.mount_in_foreground("--attribute-cache", 600, region=HOME)
    names = [f"job-{number:04}" for number in range(FILES)]
    run("xargs", "-P4", "-n100", "touch", cwd=other, input="\n".join(names))
    outputs = [tmp_path / f"listing-{number}" for number in range(4)]
    listings = []
    try:
        for _ in range(ROUNDS):
            assert len(run("ls", "-l", point).splitlines()) == len(names) + 1
            names, removed = names[:-REMOVED], names[-REMOVED:]
            run("xargs", "-P4", "-n100", "rm", cwd=other, input="\n".join(removed))
            for output in outputs:
                with output.open("w") as file:
                    listings.append(subprocess.Popen(["ls", point], stdout=file))
            wait_for(lambda: all(listing.poll() is not None for listing in listings))
            assert [sorted(output.read_text().split()) for output in outputs] == [names] * len(outputs)
            wait_for(lambda removed=removed: not any((point / name).exists() for name in removed))
    finally:
        if any(listing.poll() is None for listing in listings):
            abort(point, process)
        for listing in listings:
            listing.wait(timeout=60)


def abort(point, process):
    """Ends a deadlocked mount, whose programs no signal can end."""
    if os.geteuid() == 0:
        subprocess.run(["umount", "--force", "--internal-only", "--no-canonicalize", point], capture_output=True, timeout=60)
    else:
        mounts = [line.split() for line in Path("/proc/self/mountinfo").read_text().splitlines()]
        connection = next(fields[2] for fields in mounts if fields[4] == str(point)).split(":")[1]
        Path(f"/sys/fs/fuse/connections/{connection}/abort").write_text("1")
    process.kill()
