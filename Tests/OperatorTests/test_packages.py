"""Installs and packages the program under test. `make test-dist` also uses the packages of a release build in a fresh root."""

import gzip
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from deployments import atoll

REPOSITORY = Path(__file__).parents[2]
pytestmark = pytest.mark.timeout(900)


def run(*command, check=True, **options):
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=800, **options)
    assert not check or result.returncode == 0, result.stdout + result.stderr
    return result


def package(*arguments, **options):
    return run(sys.executable, REPOSITORY / "deploy/dist/package.py", *arguments, **options)


def require(*tools):
    for tool in tools:
        if not shutil.which(tool):
            pytest.skip(f"{tool} is not installed")


def loaded_from(program):
    return {name: Path(path).resolve() for name, path in re.findall(r"(lib\S+) => (/\S+)", run("ldd", program).stdout)}


def files(directory):
    return {str(path.relative_to(directory)) for path in directory.rglob("*") if path.is_file()}


@pytest.fixture(scope="module")
def scratch(tmp_path_factory):
    """Deleted afterwards: the packages of a debug build are large."""
    directory = tmp_path_factory.mktemp("packages").resolve()
    yield directory
    shutil.rmtree(directory)


@pytest.fixture(scope="module")
def source(scratch):
    require("patchelf", "strip", "swift")
    (scratch / "checkouts/swift-example").mkdir(parents=True)
    (scratch / "checkouts/swift-example/LICENSE.txt").write_text("The licence of swift-example")
    return [os.environ["ATOLL_BINARY"], "--checkouts", scratch / "checkouts"]


@pytest.fixture(scope="module")
def dist(scratch, source):
    require("dpkg-shlibdeps")
    output = scratch / "dist"
    output.mkdir()
    (output / "atoll_0.0.1_amd64.deb").write_text("an earlier version")
    package("dist", *source, "--output", output, "--compression", 0)
    return output


@pytest.fixture(scope="module")
def debian_root(scratch, dist):
    run("dpkg-deb", "--raw-extract", next(dist.glob("*.deb")), scratch / "debian")
    return scratch / "debian"


@pytest.mark.long
def test_checksums_cover_exactly_the_three_packages(dist):
    checked = run("sha256sum", "--check", "SHA256SUMS", cwd=dist).stdout.replace(": OK", "").split()
    assert sorted(Path(name).suffix for name in checked) == [".deb", ".gz", ".whl"]
    assert files(dist) == {*checked, "SHA256SUMS"}


@pytest.mark.long
def test_the_tarball_needs_only_glibc_and_the_cxx_runtime(scratch, dist):
    tarball = next(dist.glob("*.tar.gz"))
    run("tar", "-xzf", tarball, "-C", scratch)
    prefix = scratch / tarball.name.removesuffix(".tar.gz")
    program = prefix / "bin/atoll"
    assert run(program, "--version").stdout == atoll("--version").stdout
    assert ".symtab" not in run("readelf", "--sections", program).stdout
    from_system = {name for name, path in loaded_from(program).items() if prefix not in path.parents}
    assert from_system <= {"libc.so.6", "libm.so.6", "libstdc++.so.6", "libgcc_s.so.1"}
    notices = (prefix / "share/doc/atoll/THIRD-PARTY-NOTICES").read_text()
    for text in ("The licence of swift-example", "Swift runtime", "apt-get source fuse3=", "GNU LESSER GENERAL PUBLIC LICENSE"):
        assert text in notices


@pytest.mark.long
def test_the_debian_package_declares_its_libraries_and_ships_no_configuration(debian_root):
    depends = re.search(r"^Depends: (.*)", (debian_root / "DEBIAN/control").read_text(), re.MULTILINE)[1]
    for library in ("libc6", "libexpat", "libisal", "libsqlite3", "libssl", "libzstd"):
        assert library in depends
    assert "libfuse3" not in depends
    (fuse,) = debian_root.glob("usr/lib/atoll/libfuse3.*")
    assert loaded_from(debian_root / "usr/bin/atoll")[fuse.name] == fuse
    for helper in ("mount", "umount"):
        assert (debian_root / f"usr/sbin/{helper}.fuse.atoll").resolve() == debian_root / "usr/bin/atoll"
    for path in loaded_from(debian_root / "usr/bin/atoll").values():
        assert debian_root in path.parents or "swift" not in str(path)
    assert not [name for name in files(debian_root) if name.startswith(("etc/", "var/"))]
    assert (debian_root / "usr/share/atoll/node.yaml").read_text() == (REPOSITORY / "deploy/node.yaml").read_text()
    assert "\nnet.ipv4.tcp_slow_start_after_idle = 0\n" in (debian_root / "usr/lib/sysctl.d/30-atoll.conf").read_text()
    run("md5sum", "--check", "DEBIAN/md5sums", cwd=debian_root)


@pytest.mark.long
def test_systemd_accepts_the_unit(debian_root, tmp_path):
    require("systemd-analyze")
    unit = (debian_root / "lib/systemd/system/atoll.service").read_text()
    for line in ("ExecStart=/usr/bin/atoll node", "ConditionPathExists=/etc/atoll/node.yaml", "Restart=always"):
        assert f"\n{line}" in unit
    (tmp_path / "atoll.service").write_text(unit.replace("/usr/bin/", f"{debian_root}/usr/bin/"))
    assert "atoll.service" not in run("systemd-analyze", "verify", "--man=no", tmp_path / "atoll.service").stderr


@pytest.mark.long
def test_the_man_page_describes_every_command(debian_root):
    require("groff")
    page = gzip.decompress((debian_root / "usr/share/man/man1/atoll.1.gz").read_bytes()).decode()
    rendered = run("groff", "-t", "-man", "-ww", "-Tutf8", "-P-cbou", input=page, encoding="utf-8")
    assert rendered.stderr == ""
    commands = re.findall(r"^  ([a-z][a-z-]*)(?:, \S+)?  +\S", atoll("--help").stdout, re.MULTILINE)
    assert "compare" in commands
    for text in [*(f"atoll {command}" for command in commands), "atoll volume put", "--endpoint <host:port>"]:
        assert text in rendered.stdout


@pytest.mark.parametrize(
    ("shell", "path"), [("bash", "bash-completion/completions/atoll"), ("zsh", "zsh/*/_atoll"), ("fish", "fish/*/atoll.fish")]
)
@pytest.mark.long
def test_shells_parse_the_completions(debian_root, shell, path):
    require(shell)
    (script,) = (debian_root / "usr/share").glob(path)
    assert "volume" in script.read_text()
    run(shell, "-n", script)


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_the_program_prints_valid_completions(shell, tmp_path):
    require(shell)
    script = tmp_path / "script"
    script.write_text(atoll("--generate-completion-script", shell).stdout)
    assert "volume" in script.read_text()
    run(shell, "-n", script)


@pytest.mark.long
def test_bash_completes_a_subcommand(debian_root):
    script = 'source "$1"; COMP_WORDS=(atoll volume cre); COMP_CWORD=2; _atoll atoll cre volume; echo "${COMPREPLY[@]}"'
    assert run("bash", "-c", script, "bash", debian_root / "usr/share/bash-completion/completions/atoll").stdout == "create\n"


@pytest.mark.long
def test_the_wheel_installs_the_program_and_an_sdk_that_prefers_it(scratch, dist):
    prefix = scratch / "pip"
    run(sys.executable, "-m", "pip", "install", "--no-deps", "--ignore-installed", "--prefix", prefix, next(dist.glob("*manylinux*.whl")))
    (program,) = prefix.glob("**/bin/atoll")
    assert prefix in loaded_from(program)["libisal.so.2"].parents
    other = scratch / "other/atoll"
    other.parent.mkdir()
    other.symlink_to(os.environ["ATOLL_BINARY"])
    variables = {"PATH": str(other.parent), "PYTHONPATH": str(next(prefix.glob("**/atoll/py.typed")).parents[1])}
    find = [sys.executable, "-c", "from atoll import _program; print(_program.find('test'))"]
    assert run(*find, env=variables).stdout.strip() == str(program)
    assert run(*find, env={**variables, "ATOLL_BINARY": str(other)}).stdout.strip() == str(other)


@pytest.mark.long
def test_uninstall_removes_what_install_wrote_and_nothing_else(scratch, source):
    root = scratch / "destdir"
    (root / "opt/x/bin").mkdir(parents=True)
    (root / "opt/x/bin/other").write_text("another program")
    package("install", *source, "--prefix", "/opt/x", "--destdir", root)
    assert run(root / "opt/x/bin/atoll", "--version").stdout == atoll("--version").stdout
    assert "ExecStart=/opt/x/bin/atoll " in (root / "opt/x/lib/systemd/system/atoll.service").read_text()
    assert [str(link.readlink()) for link in root.rglob("*mount.fuse.atoll")] == ["/opt/x/bin/atoll"] * 2
    package("uninstall", "--prefix", "/opt/x", "--destdir", root)
    assert not list(root.rglob("*mount.fuse.atoll"))
    assert files(root) == {"opt/x/bin/other"}


@pytest.mark.long
def test_a_mistake_gets_one_line_and_installs_nothing(source, tmp_path):
    mistakes = {
        "does not exist": [tmp_path / "missing", *source[1:]],
        "is not the atoll program": [sys.executable, *source[1:]],
        "has no Swift packages": [*source[:2], tmp_path],
        "is relative": [*source, "--prefix", "usr"],
    }
    for message, arguments in mistakes.items():
        result = package("install", *arguments, "--destdir", tmp_path / "root", check=False)
        assert result.returncode == 1 and message in result.stderr and result.stderr.count("\n") == 1, result.stderr
        assert not any(tmp_path.iterdir())


@pytest.mark.long
def test_swift_calls_only_what_it_can_import_from_a_newer_libfuse(tmp_path):
    """Swift cannot import function-like macros, into which libfuse turns functions from time to time."""
    require("micromamba", "gcc")
    fetched = run("micromamba", "create", "-y", "-p", tmp_path / "fuse", "-c", "conda-forge", "--no-deps", "libfuse3>=3.17", check=False)
    if fetched.returncode != 0:
        pytest.skip(f"cannot fetch libfuse: {fetched.stderr}")
    shim = ["gcc", "-I", tmp_path / "fuse/include", "-xc", REPOSITORY / "Sources/Base/CFuse/shim.h"]
    run(*shim, "-fsyntax-only", "-Wall", "-Wno-unused", "-Werror=implicit-function-declaration", "-Werror=incompatible-pointer-types")
    macros = set(re.findall(r"#define (fuse_\w+)\(", run(*shim, "-E", "-dM").stdout))
    declared = set(re.findall(r"\bfuse_\w+", run(*shim, "-E").stdout))
    called = {name for file in REPOSITORY.glob("Sources/**/*.swift") for name in re.findall(r"\b(fuse_\w+)\(", file.read_text())}
    assert "fuse_session_new" in macros and "fuse_session_mount" in called
    assert called <= declared - macros
