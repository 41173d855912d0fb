"""The toolchain check and the installation of system packages. PATH has only basic tools and mocks of swift, apt, dpkg and sudo."""

import shutil
import subprocess
from pathlib import Path

import pytest

REPOSITORY = Path(__file__).parents[2]
SWIFT = (REPOSITORY / ".swift-version").read_text().strip()
APT = """
case $1 in
    indextargets) exec cat "$STATE/lists" ;;
    update) echo "one two broken" >"$STATE/lists"; exit ;;
esac
packages=$(printf '%s\\n' "$@" | grep -Ev '^(install$|-|DPkg)')
for package in $packages; do grep -qw "$package" "$STATE/lists" || exit 100; done
case $* in *--simulate*) exit 0 ;; *broken*) exit 100 ;; esac
printf 'installed arm64 %s \\n' $packages >>"$STATE/status"
"""


class Machine:
    """A new system with empty package lists, used by a user other than root."""

    def __init__(self, directory):
        self.directory = directory
        for tool in ("cat", "cksum", "cut", "dirname", "env", "grep", "ls", "make", "realpath", "sed", "tail", "tr", "true", "uname"):
            (directory / tool).symlink_to(shutil.which(tool))
        self.status = directory / "status"
        self.status.touch()
        (directory / "lists").touch()
        self.mock("apt-get", APT)
        self.mock("dpkg-query", 'cat "$STATE/status"')
        self.mock("dpkg", "echo arm64")
        self.mock("id", "echo 1000")
        self.mock("sudo", 'echo "sudo was used" >&2; exec "$@"')

    def mock(self, name, script):
        (self.directory / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.directory / name).chmod(0o755)

    def run(self, *command, **variables):
        variables |= {"PATH": str(self.directory), "STATE": self.directory}
        result = subprocess.run(command, cwd=REPOSITORY, env=variables, capture_output=True, text=True)
        return result.returncode, result.stderr

    def install(self, *arguments, **variables):
        return self.run("deploy/install-packages.sh", *arguments, **variables)


@pytest.fixture
def machine(tmp_path):
    return Machine(tmp_path)


def test_a_package_counts_as_installed_under_its_former_name(machine):
    machine.status.write_text("installed arm64 libcurl4t64 other, libcurl4 (= 8.14.1)\n")
    assert machine.install("libcurl4", "other") == (0, "")


def test_removed_packages_and_those_of_other_architectures_are_installed_once(machine):
    machine.status.write_text("config-files arm64 one \ninstalled armhf two \n")
    status, errors = machine.install("one", "two")
    assert status == 0 and "installing: one two" in errors
    assert machine.install("one", "two") == (0, "")


def test_a_missing_optional_package_is_named_and_the_others_are_installed(machine):
    status, errors = machine.install("--optional", "one", "user-mode-linux", "broken", "two")
    assert status == 0 and "optional packages user-mode-linux broken:" in errors
    assert machine.install("one", "two") == (0, "")
    status, errors = machine.install("--optional", "one", "user-mode-linux")
    assert status == 0 and "user-mode-linux: not available" in errors and "sudo" not in errors


def test_a_missing_required_package_is_an_error(machine):
    for status, errors in (machine.install("absent"), machine.install("--optional", "absent", ATOLL_PACKAGES="all")):
        assert status == 1 and "cannot install absent" in errors


@pytest.mark.parametrize(("tool", "advice"), [("apt-get", "ATOLL_PACKAGES=none"), ("sudo", "as root, run: apt-get install one")])
def test_a_system_that_cannot_install_gets_advice(machine, tool, advice):
    (machine.directory / tool).unlink()
    status, errors = machine.install("one")
    assert status == 1 and advice in errors
    assert machine.install("--optional", "one")[0] == 0
    assert machine.install("one", ATOLL_PACKAGES="none") == (0, "")


@pytest.mark.parametrize("compiler", ["swift", "swift-frontend"])
def test_the_toolchain_is_checked_even_without_its_libraries(machine, compiler):
    machine.mock("swift", "echo 'swift: error while loading shared libraries: libncurses.so.6' >&2; exit 127")

    def check(version, *variables):
        machine.mock(compiler, f"echo 'Swift version {version} (swift-{version}-RELEASE)'")
        return machine.run("make", "toolchain", *variables)

    series = SWIFT.rpartition(".")[0]
    assert check(SWIFT) == (0, "")
    for status, errors in (check(series), check(f"{series}.99"), check("99.0", "ANY_SWIFT=1")):
        assert status == 0 and errors.startswith("warning")
    for status, errors in (check("5.10"), check(f"{series}0.1")):
        assert status != 0 and f"Install Swift {SWIFT}" in errors


@pytest.mark.parametrize("goal", ["demo", "test", "test-long", "quick", "install", "test-dist", "test-python", "test-client", "fuzz"])
def test_nothing_is_installed_without_a_toolchain(machine, goal):
    status, errors = machine.run("make", goal, f"SCRATCH={machine.directory}/scratch")
    assert status != 0 and errors.startswith("cannot build Atoll: swift is not on PATH")
    assert "installing" not in errors
