"""Finds and runs the `atoll` program, which provides local clusters and mounts."""

import contextlib
import functools
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Mapping, Sequence

from . import _threads
from .exception import ExecutionError, TimeoutError


@functools.cache
def _bundled() -> str | None:
    """The program that a platform wheel installed together with this package."""
    from importlib import metadata  # Slow to import, and most programs never need it.

    site = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    for distribution in metadata.distributions(name="atoll", path=[site]):
        for file in distribution.files or []:
            if file.parts[-2:] == ("bin", "atoll"):
                return shutil.which(os.path.normpath(os.path.join(site, file)))
    return None


def find(purpose: str) -> str:
    """ATOLL_BINARY, else the program of the platform wheel, else `atoll` on PATH or beside the Python interpreter."""
    if named := os.environ.get("ATOLL_BINARY"):
        if found := shutil.which(named):
            return os.path.abspath(found)
        raise ExecutionError(f"cannot {purpose}: ATOLL_BINARY is {named!r}, which is not an executable file")
    if found := _bundled() or shutil.which("atoll") or shutil.which("atoll", path=os.path.dirname(sys.executable)):
        return os.path.abspath(found)
    raise ExecutionError(f"cannot {purpose}: the atoll program is not on PATH; add it, or set ATOLL_BINARY to its path")


def command_line(*arguments: str) -> str:
    """A command for the user to paste. It names the program by its path if `atoll` on PATH is not the one in use."""
    program, on_path = find("name the program"), shutil.which("atoll")
    return shlex.join(["atoll" if on_path and os.path.samefile(on_path, program) else program, *arguments])


def run(
    purpose: str, arguments: Sequence[str], *, timeout: float, env: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    program = find(purpose)
    try:
        return subprocess.run(
            [program, *arguments], stdin=subprocess.DEVNULL, capture_output=True, errors="replace", timeout=timeout, env=env, cwd="/"
        )
    except subprocess.TimeoutExpired:
        raise TimeoutError(f"cannot {purpose}: `atoll {arguments[0]}` did not finish within {timeout:g} s") from None
    except OSError as error:
        raise ExecutionError(f"cannot {purpose}: cannot execute {program}: {error.strerror}") from None


def run_interruptibly(
    purpose: str, arguments: Sequence[str], *, env: Mapping[str, str], stop_timeout: float
) -> subprocess.CompletedProcess[str]:
    """Run without a time limit. After Ctrl-C or cancellation the program gets SIGTERM, and `stop_timeout` seconds to exit."""
    command, pipe = [find(purpose), *arguments], subprocess.PIPE
    try:
        # In the terminal's session it would get Ctrl-C too, and a second signal skips its clean-up.
        process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=pipe, stderr=pipe, errors="replace", env=env, start_new_session=True
        )
    except OSError as error:
        raise ExecutionError(f"cannot {purpose}: cannot execute {command[0]}: {error.strerror}") from None
    with process, contextlib.ExitStack() as stack:
        stack.callback(process.kill)
        try:
            while True:
                _threads.checkpoint()
                with contextlib.suppress(subprocess.TimeoutExpired):
                    stdout, stderr = process.communicate(timeout=0.1)
                    return subprocess.CompletedProcess(command, process.returncode, stdout, stderr)
        finally:
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(stop_timeout)


def complaint(stderr: str) -> str:
    """The program's error message, without the warnings before it."""
    lines = stderr.strip().splitlines()
    errors = [line.removeprefix("atoll: ") for line in lines if line.startswith("atoll: ")]
    return (errors or lines or ["it printed no reason"])[-1]
