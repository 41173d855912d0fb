"""The package installs in the ways that the guide gives."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import atoll

PACKAGE = Path(__file__).parents[2] / "Sources/PythonSDK"


def run(*command):
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=240)
    assert result.returncode == 0, result.stderr
    return result.stdout


def wheel(folder):
    run(sys.executable, "-m", "pip", "wheel", "--no-deps", "--wheel-dir", folder, PACKAGE)
    return next(folder.glob("atoll-*-py3-none-any.whl"))


def git_url(folder):
    shutil.copytree(PACKAGE, folder / "Sources/PythonSDK", ignore=shutil.ignore_patterns("__pycache__"))
    git = ["git", "-C", folder, "-c", "user.name=Test", "-c", "user.email=test@example.invalid", "-c", "commit.gpgsign=false"]
    for command in (["init"], ["add", "."], ["commit", "--message", "Package"]):
        run(*git, *command)
    return f"git+{folder.as_uri()}#subdirectory=Sources/PythonSDK"


@pytest.mark.parametrize("source", [wheel, git_url])
@pytest.mark.long
def test_installs(source, tmp_path):
    target = tmp_path / "site"
    run(sys.executable, "-m", "pip", "install", "--no-deps", "--target", target, source(tmp_path / "source"))
    assert (target / "atoll/py.typed").exists()
    assert "atoll = atoll.fsspec:AtollFileSystem" in next(target.glob("*.dist-info/entry_points.txt")).read_text()
    program = f"import sys; sys.path.insert(0, {str(target)!r}); import atoll.fsspec, atoll._runtime.supervisor; print(atoll.__file__)"
    assert run(sys.executable, "-c", program).strip() == str(target / "atoll/__init__.py")


def test_version_is_that_of_the_program(cluster):
    assert re.fullmatch(rf"{re.escape(atoll.__version__)}( \(\S+\))?\n", cluster.cli("--version").stdout)
