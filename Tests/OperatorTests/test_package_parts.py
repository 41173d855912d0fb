"""The parts of packaging that need no built program: the check against Ubuntu 22.04, the relinked Expat and the mount helpers' links."""

import ctypes
import os
import platform
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).parents[2] / "deploy/dist"))
import baseline
import mount_helpers
import program

needs_tools = pytest.mark.skipif(not (shutil.which("clang") and shutil.which("patchelf")), reason="clang or patchelf is not installed")


def compile_program(prefix, function, *options):
    (prefix / "bin").mkdir()
    source = f"int {function}(void); int main(void) {{ return {function}(); }}"
    subprocess.run(["clang", "-xc", "-", "-o", prefix / "bin/atoll", *options], input=source, text=True, check=True)


@needs_tools
def test_a_newer_glibc_is_an_error_on_debian_12_and_a_warning_on_newer_systems(tmp_path, monkeypatch, capsys):
    compile_program(tmp_path, "arc4random")
    monkeypatch.setattr(platform, "libc_ver", lambda: ("glibc", "2.36"))
    with pytest.raises(program.PackagingError, match=r"atoll needs GLIBC_2\.36"):
        baseline.check(tmp_path)
    monkeypatch.setattr(platform, "libc_ver", lambda: ("glibc", "2.41"))
    baseline.check(tmp_path)
    assert "need glibc 2.36 or later" in capsys.readouterr().err


@needs_tools
def test_the_relinked_expat_meets_the_baseline_and_parses(tmp_path):
    compile_program(tmp_path, "XML_ExpatVersion", "-lexpat")
    assert baseline.violations(tmp_path) == ["atoll needs libexpat.so.1"]
    system = program.libraries(tmp_path / "bin/atoll")["libexpat.so.1"]
    if not baseline.must_relink(system):
        pytest.skip("this system's Expat is bundled unchanged")
    bundled = tmp_path / "lib/atoll" / system.name
    bundled.parent.mkdir(parents=True)
    baseline.relink(system, bundled)
    assert baseline.violations(tmp_path) == []
    expat = ctypes.CDLL(bundled)
    expat.XML_ParserCreate.restype = ctypes.c_void_p
    for document, status in {b"<a b='c'/>": 1, b"<a></b>": 0}.items():
        parser = ctypes.c_void_p(expat.XML_ParserCreate(None))
        assert expat.XML_Parse(parser, document, len(document), 1) == status
        expat.XML_ParserFree(parser)


@needs_tools
def test_expat_is_not_relinked_on_newer_systems(tmp_path, monkeypatch):
    compile_program(tmp_path, "XML_ExpatVersion", "-lexpat")
    monkeypatch.setattr(platform, "libc_ver", lambda: ("glibc", "2.41"))
    assert not baseline.must_relink(program.libraries(tmp_path / "bin/atoll")["libexpat.so.1"])


def links(root):
    return [os.readlink(link) for link in root.rglob("*mount.fuse.atoll")]


def test_an_installation_changes_only_its_own_mount_helpers(tmp_path, capsys):
    for prefix in ("/usr/local", "/usr/local/"):
        mount_helpers.install(prefix, str(tmp_path))
    assert capsys.readouterr().err == ""
    mount_helpers.install("/opt/other", str(tmp_path))
    assert "ln -sf /opt/other/bin/atoll" in capsys.readouterr().err
    mount_helpers.uninstall("/opt/other", str(tmp_path))
    assert links(tmp_path) == ["/usr/local/bin/atoll"] * 2
    assert not (Path("/sbin").is_symlink() and (tmp_path / "sbin").exists())
    mount_helpers.uninstall("/usr/local", str(tmp_path))
    assert links(tmp_path) == []


def test_a_prefix_in_a_home_directory_gets_no_mount_helpers(tmp_path):
    mount_helpers.install("/home/user/.local", str(tmp_path))
    assert not any(tmp_path.iterdir())
