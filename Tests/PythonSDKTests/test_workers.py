"""However a program or a worker ends, no process, mount, directory or ephemeral data is left."""

import contextlib
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

import atoll
from atoll.exception import ExecutionError, NotFoundError
from clusters import wait_for

pytestmark = pytest.mark.one_node

PROGRAM = """
import ctypes, subprocess, sys, warnings
from pathlib import Path
import atoll

warnings.simplefilter("ignore")
folder = Path(sys.argv[1])
app, scratch, kept = atoll.App(), atoll.NetworkFileSystem(), atoll.Volume.from_name(sys.argv[2], create_if_missing=True)

@app.function(network_file_systems={folder / "mounts/scratch": scratch}, volumes={folder / "mounts/kept": kept}, max_containers=2)
def work(number):
    (folder / f"mounts/kept/{number}").write_text("saved")
    subprocess.Popen(["sleep", "600"], start_new_session=sys.argv[3] == "daemon", cwd=folder / "mounts/scratch")
    (folder / f"started-{number}").touch()
    ctypes.PyDLL(None).sleep(600)  # Holds the GIL.

with app.run():
    print(scratch.object_id, flush=True)
    list(work.map(range(2)))
"""


def processes(marker):
    """The command lines of the processes that inherited the variable TEST_MARKER with this value."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if f"TEST_MARKER={marker}".encode() in (process / "environ").read_bytes():
                found.append((process / "cmdline").read_bytes())
    return found


def is_deleted(id):
    try:
        atoll.NetworkFileSystem.from_id(id).hydrate()
    except NotFoundError:
        return True
    return False


@pytest.mark.parametrize(
    ("number", "moment"),
    [
        (signal.SIGINT, "running"),
        (signal.SIGTERM, "running"),
        (signal.SIGKILL, "daemon"),
        (signal.SIGINT, "starting"),
        (signal.SIGKILL, "starting"),
    ],
)
@pytest.mark.long
def test_a_signal_to_the_program_leaves_nothing(cluster, tmp_path, name, number, moment):
    # A test runner in the background passes on an ignored SIGINT.
    source = f"import signal; signal.signal(signal.SIGINT, signal.default_int_handler)\n{PROGRAM}"
    command, variables = [sys.executable, "-c", source, tmp_path, name, moment], {**cluster.variables, "TEST_MARKER": name}
    with subprocess.Popen(command, env=variables, stdout=subprocess.PIPE, text=True, start_new_session=True) as program:
        try:
            id = program.stdout.readline().strip()
            if moment == "starting":
                wait_for(lambda: any(b"--mount=" in line for line in processes(name)))
            else:
                wait_for(lambda: len(list(tmp_path.glob("started-*"))) == 2)
            os.killpg(program.pid, number)
            assert program.wait(120) == -number
        finally:
            program.kill()
    if number == signal.SIGINT:
        assert processes(name) == []
    wait_for(lambda: not processes(name))
    wait_for(lambda: is_deleted(id))
    assert not (tmp_path / "mounts").exists()
    if moment != "starting":
        assert [entry.path for entry in atoll.Volume.from_name(name).listdir("/")] == ["0", "1"]


def test_a_killed_worker_commits_its_volume_and_ends_its_ephemeral_data(cluster, tmp_path):
    app, path = atoll.App(), tmp_path / "data"
    with atoll.Volume.ephemeral() as volume:

        @app.function(volumes={path: volume})
        def work():
            with atoll.NetworkFileSystem.ephemeral() as scratch:
                (path / "id").write_text(scratch.object_id)
                os.kill(os.getpid(), signal.SIGKILL)

        with app.run(), pytest.raises(ExecutionError, match="killed by signal 9"):
            work.remote()
        id = b"".join(volume.read_file("id")).decode()
        wait_for(lambda: is_deleted(id))


@pytest.mark.long
def test_idle_workers_end_and_dead_ones_are_replaced(cluster, tmp_path, name, monkeypatch, capsys):
    monkeypatch.setenv("TEST_MARKER", name)
    app = atoll.App()
    run = app.function(max_containers=1)(lambda work: work())
    with app.run():
        idle = run.with_options(scaledown_window=0.1).remote(os.getpid)
        wait_for(lambda: not os.path.exists(f"/proc/{idle}"))
        # Without its supervisor, a busy worker would run on.
        with pytest.raises(ExecutionError, match="killed by signal 9"):
            run.remote(lambda: (os.kill(os.getppid(), signal.SIGKILL), time.sleep(600)))
        run.spawn(lambda: ((tmp_path / "started").touch(), time.sleep(600)))
        wait_for((tmp_path / "started").exists)
    assert "cancelled 1 unfinished call at the end" in capsys.readouterr().err
    assert processes(name) == []
