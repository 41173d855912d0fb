"""The options of `with_mount_options` that only a volume has, in mounts and in functions."""

import errno
import fcntl
import os

import pytest
from flufl.lock import Lock

import atoll
from atoll.exception import ExecutionError, InvalidError, PermissionDeniedError
from clusters import wait_for
from storage import put

pytestmark = pytest.mark.one_node

pytest_plugins = ["storage"]

TAKE_OVER = r"with_mount_options\(exclusive=True, take_over=True\)"


def lock(path):
    """Returns the error number, or 0."""
    try:
        with open(path, "a") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
    except OSError as error:
        return error.errno
    return 0


def test_a_mount_reloads_and_refuses_locks(regional, volume, tmp_path):
    with volume.with_mount_options(reload_every=1).with_mount_options(refuse_locks=True).mount(tmp_path / "point") as point:
        put(volume, {"new": b""})
        wait_for(lambda: os.path.exists(f"{point}/new"))
        assert lock(f"{point}/new") == errno.EOPNOTSUPP


def test_advice_names_keywords(regional, volume, tmp_path, capfd):
    exclusive = volume.with_mount_options(exclusive=True)
    with exclusive.mount(tmp_path / "first") as point:
        assert lock(f"{point}/file") == 0
        for other in (volume, exclusive):
            with pytest.raises(ExecutionError, match=TAKE_OVER), other.mount(tmp_path / "second"):
                pass
        with pytest.raises(PermissionDeniedError, match=TAKE_OVER):
            put(volume, {"new": b""})
    assert "or with_mount_options(refuse_locks=True) to make them fail" in capfd.readouterr().err


@pytest.mark.long
def test_a_refused_lock_file_is_explained_with_advice_that_works(cluster, volume, tmp_path, capsys):
    app, path = atoll.App(), tmp_path / "point"

    def take():
        with Lock(f"{path}/lock") as held:
            return held.is_locked

    shared = app.function(name="shared", volumes={path: volume})(take)
    alone = app.function(name="alone", volumes={path: volume.with_mount_options(exclusive=True, local_locks=True)})(take)
    with app.run():
        assert alone.remote()
    with app.run():
        for _ in range(2):
            with pytest.raises(OSError, match="Operation not supported"):
                shared.remote()
    [warning] = [line for line in capsys.readouterr().err.splitlines() if "flufl.lock" in line]
    assert "do not hold between hosts" in warning and warning.endswith("with_mount_options(exclusive=True, local_locks=True)")


@pytest.mark.long
def test_each_volume_of_a_function_has_its_own_options(cluster, tmp_path):
    script = tmp_path / "job.py"
    script.write_text(f"""
import os, time
import atoll
from atoll.exception import PermissionDeniedError

def put(volume):
    with volume.batch_upload(force=True) as batch:
        batch.put_file(__file__, "new")

with atoll.Volume.ephemeral() as shared, atoll.Volume.ephemeral() as owned:
    app = atoll.App("options", volumes={{"{tmp_path}/shared": shared.with_mount_options(reload_every=1)}})

    @app.function(volumes={{"{tmp_path}/owned": owned.with_mount_options(exclusive=True)}}, serialized=True)
    def work(waits):
        while waits and not os.path.exists("{tmp_path}/shared/new"):
            time.sleep(0.05)
        return os.getpid(), os.environ.get("ATOLL_OPTION_SYNTAX")

    with app.run():
        [(_, syntax)] = set(work.map([False] * 4))
        assert syntax is None
        put(shared)
        work.remote(True)
        try:
            put(owned)
        except PermissionDeniedError as error:
            print(error)
""")
    result = cluster.python(script)
    assert result.returncode == 0 and "mounted exclusively" in result.stdout, result.stderr


VOLUME = atoll.Volume.from_name("unused")


@pytest.mark.parametrize(
    ("attempt", "reason"),
    [
        (lambda: VOLUME.with_mount_options(reload_every=0.5), "invalid reload_every 0.5"),
        (lambda: VOLUME.with_mount_options(commit_every=True), "invalid commit_every True"),
        (lambda: VOLUME.with_mount_options(exclusive="no"), "expected True or False"),
        (lambda: VOLUME.with_mount_options(take_over=True), "requires exclusive=True"),
        (lambda: VOLUME.with_mount_options(refuse_locks=True, local_locks=True), "conflict"),
        (lambda: VOLUME.with_mount_options(exclusive=True, reload_every=1), "always current"),
        (lambda: VOLUME.with_mount_options(reload_every=1, read_only=True), "follow=True"),
        (lambda: VOLUME.with_mount_options(exclusive=True).at(1), "for writable mounts"),
        (lambda: atoll.NetworkFileSystem.from_name("unused").with_mount_options(refuse_locks=True), "refuse_locks is for volumes"),
        (
            lambda: atoll.App("unused").function(volumes={"/db": VOLUME.with_mount_options(exclusive=True)}, max_containers=2)(lock),
            "only one worker",
        ),
    ],
)
def test_an_option_is_refused_where_it_cannot_apply(attempt, reason):
    with pytest.raises(InvalidError, match=reason):
        attempt()
