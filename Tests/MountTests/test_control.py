"""`atoll volume commit`, `reload` and `status` need nothing but the mount point, and serve only callers who may write there."""

import json
import os
import subprocess
import tempfile
from pathlib import Path

import pytest

from mounts import LOCAL, MANUAL, files_in

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="mount namespaces and other users need root")

OWNER, STRANGER = 54321, 54322
# The program is bound too, because its directory may be closed to other users.
CONTAINER = """
set -e
mkdir -p /run/atoll bin data
mount -t tmpfs none /run/atoll
mount --bind "$1" bin
mount --bind -o "$3" "$2" data
shift 3
cd /
exec "$@"
"""


@pytest.fixture
def in_container(cluster):
    """Runs `atoll volume COMMAND` on a bind mount in another mount namespace, with no token, cluster directory or mount record."""
    program = Path(cluster.program)
    with tempfile.TemporaryDirectory(dir="/tmp") as root:
        os.chmod(root, 0o755)

        def execute(command, point, user=0, bind="rw"):
            container = ["unshare", "--mount", "sh", "-c", CONTAINER, "sh", program.parent, point, bind]
            as_user = ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"]
            arguments = [*container, *as_user, f"{root}/bin/{program.name}", "volume", command, f"{root}/data", "--json"]
            variables = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": root}
            return subprocess.run(arguments, cwd=root, env=variables, capture_output=True, text=True, timeout=120)

        yield execute


def served(result):
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout)


@pytest.mark.parametrize("user", [0, OWNER], ids=["root", "owner"])
def test_commands_work_through_the_mount_point_alone(create, in_container, user):
    volume = create("volume", "--owner", f"{OWNER}:{OWNER}")
    point = volume.mount(*MANUAL)
    (point / "mine").write_bytes(b"mine")
    assert served(in_container("status", point, user))["session"]["staged"] > 0

    assert served(in_container("commit", point, user))["version"] == volume.versions()[-1]
    assert volume.published() == {"mine": b"mine"}

    latest = volume.put({"theirs": b"theirs"})
    assert files_in(point) == {"mine": b"mine"}
    session = served(in_container("reload", point, user))["session"]
    assert (session["version"], session["staged"]) == (latest, 0)
    assert files_in(point) == {"mine": b"mine", "theirs": b"theirs"}


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("caller", [{"user": STRANGER}, {"bind": "ro"}], ids=["stranger", "read-only-bind"])
def test_a_caller_who_may_not_write_is_refused(create, in_container, caller):
    volume = create("volume", "--owner", f"{OWNER}:{OWNER}")
    point = volume.mount(*MANUAL)
    latest = volume.put({"theirs": b"theirs"})

    def assert_refused(command):
        result = in_container(command, point, **caller)
        assert (result.returncode, result.stdout) == (1, ""), result.stderr
        # A failure of the container's own commands would not name the command.
        assert command in result.stderr

    assert_refused("status")
    assert_refused("reload")
    assert files_in(point) == {}
    (point / "mine").write_bytes(b"mine")
    assert_refused("commit")
    assert volume.versions()[-1] == latest

    # The same container serves a caller who may write.
    assert served(in_container("commit", point, OWNER))["version"] == latest + 1


def test_the_mounter_reloads_a_read_only_mount(volume, in_container):
    volume.put({"file": b"old"})
    point = volume.mount("--read-only")
    latest = volume.put({"file": b"newer"})
    assert in_container("reload", point, STRANGER, bind="ro").returncode == 1
    assert files_in(point) == {"file": b"old"}
    assert served(in_container("reload", point, bind="ro"))["session"]["version"] == latest
    assert files_in(point) == {"file": b"newer"}


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("command", ["commit", "reload"])
def test_the_timeout_bounds_a_request_to_a_mount(cluster, volume, faults, command):
    point = volume.mount(*MANUAL)
    if command == "commit":
        (point / "file").write_text("staged")
    faults.isolate(LOCAL)
    result = subprocess.run([cluster.program, "volume", command, point, "--timeout", "1"], env=cluster.variables, timeout=25, check=False)
    assert result.returncode == 1
