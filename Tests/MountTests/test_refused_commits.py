"""An fsync on a volume does not succeed for a file that the quota keeps from being committed."""

import json
import os
import random

import pytest

from clusters import wait_for
from descriptors import opened_files, outcome
from mounts import EVERY_SECOND, HOME, MIB, sync


def store(path, content):
    """Returns None if the writes and the fsync succeeded, or else the name of the errno."""

    def write():
        with open(path, "wb") as file:
            file.write(content)
            file.flush()
            os.fsync(file)

    return outcome(write)


def test_every_synced_file_is_stored_when_two_mounts_fill_one_quota(create):
    volume = create("volume", "--quota-bytes", "3MiB")
    first, second = (volume.mount(*EVERY_SECOND, region=HOME) for _ in range(2))
    synced = {"first": random.randbytes(2 * MIB)}
    assert store(first / "first", synced["first"]) is None
    sync(first)

    files = {"second": random.randbytes(2 * MIB)} | {f"result{number}": b"%d" % number for number in range(5)}
    results = {name: store(second / name, content) for name, content in files.items()}
    assert set(results.values()) <= {None, "EDQUOT"}
    synced |= {name: files[name] for name, error in results.items() if error is None}
    assert "second" not in synced, "an fsync succeeded for a file that exceeds the quota"
    wait_for(lambda: synced.items() <= volume.published().items())

    (second / "second").unlink(missing_ok=True)
    wait_for(lambda: store(second / "last", b"last") is None)
    wait_for(lambda: (synced | {"last": b"last"}).items() <= volume.published().items())


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("remedy", ["lift-the-quota", "remove-the-file"])
def test_fsync_and_status_report_a_refused_background_commit(cluster, create, remedy):
    volume, content = create("volume", "--quota-bytes", "8MiB"), random.randbytes(2 * MIB)
    point = volume.mount(*EVERY_SECOND, region=HOME)

    def fsync_error():
        """Writes nothing, because the quota would refuse the write itself."""
        with opened_files() as open_file:
            return outcome(os.fsync, open_file(point / "large", os.O_WRONLY))

    def status_lines():
        return [line for line in cluster.cli("volume", "status", point).stdout.splitlines() if line.startswith("Commits fail:")]

    def commit_error():
        status = json.loads(cluster.cli("volume", "status", point, "--json").stdout)
        return status.get("commit_error") or status["session"].get("commit_error")

    assert not status_lines() and not commit_error()
    # Background commits omit the file while it is open. A child process would flush it, so the quota is set through the API.
    with open(point / "large", "wb", 0) as file:
        assert file.write(content) == len(content)
        volume.api("PATCH", f"{volume.url}/quota", json={"quota_bytes": MIB})
    assert wait_for(fsync_error) == "EDQUOT"
    [line] = status_lines()
    assert "quota" in line.lower() and commit_error()
    assert "large" not in volume.published()

    if remedy == "lift-the-quota":
        cluster.cli("volume", "configure", volume.name, "--quota-bytes", "none")
    else:
        (point / "large").unlink()
    wait_for(lambda: store(point / "later", b"later") is None)
    wait_for(lambda: not status_lines() and not commit_error())
    wait_for(lambda: volume.published() == {"later": b"later"} | ({"large": content} if remedy == "lift-the-quota" else {}))
    cluster.cli("unmount", point)
