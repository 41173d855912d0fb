#!/usr/bin/env python3
"""Runs the `sh` and `python` blocks of a page in order, in one bash shell with `set -e`, in a temporary directory.

Each `python` block is a program of its own, run by the shell's current `python3`.

A `text` block is the output of the block before it, and must have the shape of what that printed. docs/contributing.md lists the
directives. However the run ends, mounts below the directory are unmounted and clusters in it are stopped.
"""

import argparse
import contextlib
import ctypes
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from types import FrameType

import markdown_text
import page_script
from terminal import Terminal

# What the pages call the working directory.
SHOWN_DIRECTORY = "/home/user"
CHECKOUT_FOLDERS = ("deploy", "docs", "Sources/PythonSDK")
RELEASE_PROGRAM = ".build/release/release/atoll"
CLEANUP_STEP_SECONDS = 60
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
NOBODY = 65534
AS_NOBODY = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups")
# The shell becomes process 1, so all other processes and mounts end with it.
ISOLATED = ("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")
CLONE_NEWNS = 0x20000
# Gives /dev/fuse the mode that udev would, on a machine without udev. Its argument is an empty directory.
FUSE_FOR_ALL_USERS = """
mount --make-rprivate /
mount -t tmpfs none "$1"
cp -a /dev/fuse "$1"
chmod 666 "$1/fuse"
mount --bind "$1/fuse" /dev/fuse
umount "$1"
"""


def copy_checkout(checkout: Path, work: Path, atoll: Path) -> None:
    """Makes `work` resemble the checkout after `make release`. Copies it, so that the page cannot change the original."""
    for name in CHECKOUT_FOLDERS:
        shutil.copytree(checkout / name, work / name, ignore=shutil.ignore_patterns(".*", "__pycache__"))
    (work / RELEASE_PROGRAM).parent.mkdir(parents=True)
    (work / RELEASE_PROGRAM).symlink_to(atoll)


def variables_for_venv(venv: Path, path: str, cache: Path) -> dict[str, str]:
    """Activates `venv`. Images only look their packages up, so workers use those of `venv`; `cache` keeps such images from the user's."""
    search = f"{venv.resolve() / 'bin'}{os.pathsep}{path}"
    return {"PATH": search, "PIP_DRY_RUN": "1", "PIP_NO_DEPS": "1", "XDG_CACHE_HOME": str(cache)}


def hand_to_nobody(folder: Path) -> dict[str, str]:
    """Gives `folder` to the user, and returns the user's variables. Moves this process to a mount namespace where all may use FUSE."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        raise OSError(f"cannot create a mount namespace: {os.strerror(ctypes.get_errno())}")
    subprocess.run(["sh", "-ec", FUSE_FOR_ALL_USERS, "sh", folder / "tmp"], check=True)
    for name in ("home", "run"):
        (folder / name).mkdir(mode=0o700)
    subprocess.run(["chown", "-hR", f"{NOBODY}:{NOBODY}", folder], check=True)
    return {"HOME": str(folder / "home"), "XDG_RUNTIME_DIR": str(folder / "run"), "USER": "nobody", "LOGNAME": "nobody"}


def mounts_below(folder: Path) -> list[Path]:
    """Returns the mount points below `folder`, innermost first, without touching them: a dead mount would block."""
    fields = (line.split(b" ")[4] for line in Path("/proc/self/mountinfo").read_bytes().splitlines())
    points = (Path(os.fsdecode(re.sub(rb"\\([0-7]{3})", lambda code: bytes([int(code[1], 8)]), field))) for field in fields)
    return sorted((point for point in points if point.is_relative_to(folder)), reverse=True)


def attempt(command: list[str], environment: dict[str, str]) -> bool:
    try:
        subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, timeout=CLEANUP_STEP_SECONDS, check=True)
    except (OSError, subprocess.SubprocessError) as error:
        print(f"cleanup: {error}", file=sys.stderr)
        return False
    return True


def clean_up(folder: Path, environment: dict[str, str], as_user: tuple[str, ...]) -> bool:
    """Unmounts, stops clusters and removes `folder`. Keeps it and returns False if something is still running."""
    for point in mounts_below(folder):
        if not attempt([*as_user, "atoll", "unmount", str(point)], environment):
            attempt(["fusermount3", "-u", "-z", str(point)], environment)
    remaining = mounts_below(folder)
    clean = not remaining
    for directory, children, names in os.walk(folder):
        children[:] = [child for child in children if Path(directory, child) not in remaining]
        if "cluster.json" in names:
            children.clear()
            clean &= attempt([*as_user, "atoll", "down", "--data-dir", directory], environment)
    if clean:
        shutil.rmtree(folder)
    else:
        print(f"cleanup failed; {folder} was kept", file=sys.stderr)
    return clean


def run_shell(command: list[str], work: Path, environment: dict[str, str], terminal: Terminal, seconds: float) -> str | None:
    """Returns why the script failed. Ends the shell's whole process group, background jobs included."""
    shell = subprocess.Popen(
        command,
        cwd=work,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=terminal.device,
        stderr=terminal.device,
        pass_fds=[terminal.answers],
        start_new_session=True,
    )
    try:
        status = shell.wait(seconds)
    except subprocess.TimeoutExpired:
        return f"timed out after {seconds:g} s"
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
        # A process blocked on a mount may end only when that is unmounted.
        with contextlib.suppress(subprocess.TimeoutExpired):
            shell.wait(5)
        terminal.close()
    return f"the last block shown failed with status {status}" if status else None


def interrupt(number: int, _frame: FrameType | None) -> None:
    raise SystemExit(128 + number)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("atoll", type=Path, help="the program to put on PATH as `atoll`")
    parser.add_argument("--page", type=Path, default=Path("docs/start.md"))
    parser.add_argument("--checkout", type=Path, help="start in a partial copy of this checkout; the page must put its build on PATH")
    parser.add_argument("--venv", type=Path, help="put this virtual environment and `atoll` on PATH; Python images install nothing")
    parser.add_argument("--timeout", type=float, default=300, metavar="SECONDS", help="limit for all blocks together (default: 300)")
    user = parser.add_mutually_exclusive_group()
    user.add_argument("--unprivileged", action="store_true", help=f"if started by root, run the page as user {NOBODY}")
    user.add_argument("--isolated", action="store_true", help="run in new network, mount and process namespaces; skipped without root")
    parser.add_argument("--update", action="store_true", help="replace the page's output where it differs from what was printed")
    arguments = parser.parse_args()
    if not (arguments.atoll.is_file() and os.access(arguments.atoll, os.X_OK)):
        parser.error(f"{arguments.atoll} is not an executable file")
    if arguments.venv and not (arguments.venv / "bin/python").exists():
        parser.error(f"{arguments.venv} is not a virtual environment")
    if arguments.isolated and os.geteuid() != 0:
        print(f"{arguments.page}: skipped, because only root can create its namespaces")
        return 0

    for number in STOP_SIGNALS:
        signal.signal(number, interrupt)
    folder = Path(tempfile.mkdtemp(prefix="atoll-start-")).resolve()
    # The page must not reach a cluster that the caller's environment selects.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ATOLL_")}
    # The Python SDK starts its own cluster below XDG_DATA_HOME, where the cleanup must find it.
    environment |= {"TMPDIR": str(folder / "tmp"), "XDG_DATA_HOME": str(folder / "share"), "TERM": "xterm", "PAGER": "cat"}
    if arguments.venv:
        environment |= variables_for_venv(arguments.venv, environment.get("PATH", os.defpath), folder / "cache")
    with_atoll = {"PATH": f"{folder / 'bin'}{os.pathsep}{environment.get('PATH', os.defpath)}"}
    as_user = AS_NOBODY if arguments.unprivileged and os.geteuid() == 0 else ()
    try:
        for name in ("bin", "tmp", "work"):
            (folder / name).mkdir()
        program = folder / "bin/atoll"
        if as_user:
            # The original may be in root's home.
            shutil.copy(arguments.atoll, program)
        else:
            program.symlink_to(arguments.atoll.resolve())
        if arguments.checkout:
            copy_checkout(arguments.checkout, folder / "work", program.resolve())
        steps = page_script.steps_of(markdown_text.parse(arguments.page.read_text(encoding="utf-8")))
        shown_as = {str(folder / "work"): SHOWN_DIRECTORY, str(folder / "share"): f"{SHOWN_DIRECTORY}/.local/share", str(folder): ""}
        comparison = page_script.Comparison(steps, shown_as)
        terminal = Terminal(comparison.accept)
        script = page_script.script_for(arguments.page, steps, terminal.answers, folder / "finished")
        (folder / "page.sh").write_text(script, encoding="utf-8")
        environment["SETUP"] = str(shutil.copytree(Path(__file__).with_name("setup"), folder / "setup"))
        if as_user:
            environment |= hand_to_nobody(folder)
        shell = [*(ISOLATED if arguments.isolated else as_user), "bash", str(folder / "page.sh")]
        finds_build = arguments.checkout and not arguments.venv
        failure = run_shell(shell, folder / "work", environment if finds_build else environment | with_atoll, terminal, arguments.timeout)
        if failure is None and not (folder / "finished").exists():
            failure = "the shell exited before the last block"
        if arguments.update:
            comparison.update(arguments.page)
        failure = failure or comparison.failure()
    except (OSError, ValueError, subprocess.CalledProcessError) as error:
        failure = str(error)
    finally:
        for number in STOP_SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        if arguments.isolated:
            # The process ids that its clusters have recorded mean other processes here.
            shutil.rmtree(folder)
        clean = arguments.isolated or clean_up(folder, environment | with_atoll, as_user)
    if failure:
        print(f"{arguments.page}: {failure}", file=sys.stderr)
        return 1
    print(f"{arguments.page}: all blocks ran")
    return 0 if clean else 1


if __name__ == "__main__":
    sys.exit(main())
