"""Images: packages, files, build functions and the cache. The packages are local wheels."""

import argparse
import collections
import contextlib
import dataclasses
import enum
import functools
import linecache
import os
import runpy
import signal
import string
import subprocess
import sys
import tempfile
import threading
import zipfile
from datetime import date
from pathlib import Path
from types import MappingProxyType, ModuleType, SimpleNamespace

import pandas
import pydantic
import pytest
from launching import content, started, wheel, write

import atoll
from atoll.exception import ImageBuildError, ImageWarning, InvalidError, UnsupportedError
from clusters import wait_for
from test_workers import processes

pytestmark = [pytest.mark.one_node, pytest.mark.usefixtures("cluster")]

BASE = atoll.Image.debian_slim()


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch):
    for name, value in {"XDG_CACHE_HOME": tmp_path / "cache", "PIP_NO_INDEX": "1", "PIP_FIND_LINKS": tmp_path}.items():
        monkeypatch.setenv(name, str(value))
    return tmp_path / "cache/atoll/images"


def call(image, work=None, **options):
    """Builds the image, and runs `work` in it."""
    app = atoll.App(image=image)
    function = app.function(**options)(lambda: work())
    with app.run():
        return work and function.remote()


@pytest.mark.long
def test_packages_override_the_callers_and_are_cached(tmp_path):
    def look():
        import iniconfig

        return iniconfig.version, subprocess.check_output(["iniconfig"], text=True), sys.prefix, os.environ["MODE"]

    package = wheel(tmp_path, "iniconfig", "99")
    image = BASE.uv_pip_install(["iniconfig==99"]).env({"MODE": "fast"})
    version, printed, prefix, mode = call(image, look)
    assert (version, printed, mode) == ("99", "99\n", "fast") and prefix != sys.prefix
    package.unlink()
    call(image.env({"MODE": "slow"}))
    with atoll.Volume.ephemeral() as volume, pytest.raises(InvalidError, match="set XDG_CACHE_HOME"):
        call(image, volumes={tmp_path / "cache": volume})


@pytest.mark.long
@pytest.mark.parametrize("command", [[], pytest.param(["-m", "atoll", "run"], marks=pytest.mark.long)])
def test_imports_need_to_succeed_only_in_their_image(cluster, tmp_path, command):
    wheel(tmp_path, "only_there", "1")
    source = """
        def prepare():
            print("prepared", version)

        image = modal.Image.debian_slim().pip_install("only_there").run_function(prepare)
        broken = modal.Image.debian_slim().env({"A": "b"})
        with image.imports():
            from only_there import version
        with broken.imports():
            import nowhere

        @app.function(image=broken)
        def fail():
            pass

        @app.function(image=image)
        def look():
            try:
                fail.remote()
            except ImportError as error:
                return version, error.name

        @app.local_entrypoint()
        def main():
            print(*look.remote())

        if __name__ == "__main__":
            with app.run():
                main()
    """
    result = cluster.python(*command, write(tmp_path / "my-app.py", source))
    assert result.stdout == "prepared 1\n1 nowhere\n", result.stderr


def test_local_files_are_private_copies_beside_the_machines_own(tmp_path, name):
    source, existing, work = tmp_path / "source", tmp_path / "existing", tmp_path / "new/work"
    for path in (source / "sub/a.txt", source / "sub/b.log", source / "local_module.py", existing / "kept", existing / "replaced"):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"# {path.name}")
    image = BASE.add_local_dir(source, work, ignore=["**/*.log"]).add_local_file(source / "sub/a.txt", existing / "replaced")

    def look():
        __import__("local_module")
        Path("sub/a.txt").write_text("changed")
        Path("data/out").write_text("stored")
        return os.getcwd(), os.listdir("sub"), [path.read_text() for path in sorted(existing.iterdir())]

    with atoll.Volume.ephemeral() as volume:
        assert call(image.workdir(work), look, volumes={work / "data": volume}) == (str(work), ["a.txt"], ["# kept", "# a.txt"])
        assert content(volume, "out") == "stored"
        with pytest.raises(InvalidError, match="would hide the image's file"):
            call(image, volumes={work / "sub": volume})
    assert [path.read_text() for path in (source / "sub/a.txt", existing / "replaced")] == ["# a.txt", "# replaced"]
    assert not work.parent.exists()


@pytest.mark.parametrize("parent", ["/", "/root", tempfile.gettempdir()])
@pytest.mark.long
def test_a_file_directly_in_a_system_directory(tmp_path, name, parent):
    (tmp_path / "file").write_text("text")
    target = Path(parent, name)
    with atoll.Volume.ephemeral() as volume:
        found = call(
            BASE.add_local_file(tmp_path / "file", target), lambda: (target.read_text(), os.getcwd()), volumes={tmp_path / "v": volume}
        )
    assert found == ("text", "/root" if parent == "/root" else os.getcwd()) and not target.exists()


@pytest.mark.long
def test_a_build_function_runs_once_for_each_volume_and_keeps_its_files(tmp_path, cache):
    def download(text):
        with (tmp_path / "runs").open("a") as runs:
            runs.write(os.environ["TOKEN"][0])
        for path in (tmp_path / "data/model", Path("index")):
            path.write_text(text)
        Path("link").symlink_to(tmp_path / "data/model")

    def image(volume):
        secrets = [atoll.Secret.from_dict({"TOKEN": "hunter2"})]
        return BASE.workdir(tmp_path / "work").run_function(download, args=["v1"], volumes={tmp_path / "data": volume}, secrets=secrets)

    with atoll.Volume.ephemeral() as first, atoll.Volume.ephemeral() as second:
        call(image(first))
        assert call(image(first), lambda: (Path("index").read_text(), os.path.islink("link"), os.getenv("TOKEN"))) == ("v1", True, None)
        call(image(second))
        assert content(first, "model") == content(second, "model") == "v1"
    assert (tmp_path / "runs").read_text() == "hh"
    assert not any(b"hunter2" in path.read_bytes() for path in cache.rglob("*") if path.is_file())


@pytest.fixture
def builds(monkeypatch):
    """Returns whether building an image runs its function. No worker starts."""
    runs = []
    monkeypatch.setattr("atoll._image.builder.Builder._run_function", lambda *arguments: runs.append(None))

    def builds(image):
        runs.clear()
        call(image)
        return bool(runs)

    return builds


SETTINGS = {
    "dataclass": lambda n: dataclasses.make_dataclass("Config", ["revision"], repr=False)(n),
    "class": lambda n: type("Config", (), {"revision": n}),
    "namespace": lambda n: SimpleNamespace(revision=n),
    "enum": lambda n: enum.Enum("Size", "SMALL LARGE")(n),
    "set": lambda n: {"a", n},
    "date": lambda n: date(2020, 1, n),
    "helper": lambda n: lambda: n,
    "handle": lambda n: atoll.Dict.from_name(f"index-{n}"),
    "private constant": lambda n: type("Config", (), {"_revision": n}),
    "lru_cache": lambda n: functools.lru_cache(lambda: n),
    "partial": lambda n: functools.partial(lambda prefix: n, ""),
    "bound method": lambda n: type("Loader", (), {"name": lambda self: n})().name,
    "cached_property": lambda n: type("Loader", (), {"name": functools.cached_property(lambda self: n)}),
    "context manager": lambda n: contextlib.contextmanager(lambda: (yield n)),
    "singledispatch": lambda n: (generic := functools.singledispatch(lambda value: 0), generic.register(int, lambda value: n))[0],
    "own decorator": lambda n: functools.wraps(lambda: 0)(lambda: n),
    "function": lambda n: atoll.App().function()(lambda: n),
    "cls": lambda n: atoll.App().cls()(type("Loader", (), {"name": atoll.method()(lambda self: n)})),
    "parameter": lambda n: atoll.App().cls()(type("Loader", (), {"n": atoll.parameter(), "f": atoll.method()(lambda self: 0)}))(n=n).f,
    "pydantic default": lambda n: pydantic.create_model("Config", revision=(int, n)),
    "pydantic extra": lambda n: type("Config", (pydantic.BaseModel,), {"model_config": {"extra": "allow"}, "__module__": __name__})(
        revision=n
    ),
    "mapping proxy": lambda n: MappingProxyType({"a": type("Spec", (), {"revision": n})()}),
    "order in a library's object": lambda n: argparse.Namespace(labels=dict.fromkeys([n, 3 - n])),
    "deep": lambda n: functools.reduce(lambda inner, _: SimpleNamespace(next=inner), range(400), n),
    "__new__": lambda n: type("Single", (), {"__new__": lambda cls: n}),
    "dunder constant": lambda n: type("Source", (), {"__url__": f"v{n}"}),
    "own deque": lambda n: type("Items", (collections.deque,), {})([n]),
    "module": lambda n: (module := ModuleType("config"), setattr(module, "revision", n))[0],
    "base class": lambda n: type("Counts", ([dict, collections.Counter][n - 1],), {}),
    "function attribute": lambda n: (helper := lambda: 0, setattr(helper, "revision", n))[0],
    "enum method": lambda n: enum.Enum("Size", {"SMALL": 1, "path": lambda self: n}).SMALL,
    "tuple method": lambda n: type("Pair", (tuple,), {"path": lambda self: n})(),
    "default factory": lambda n: collections.defaultdict(lambda: n),
    "built-in method": lambda n: f"v{n}/{{}}".format,
    "shortened repr": lambda n: pandas.Series([0] * 999 + [n] + [0] * 999),
    "default repr": lambda n: string.Template(f"v{n}"),
    "unpicklable holder": lambda n: threading.Thread(target=lambda: n, name="loader"),
}


@pytest.mark.quick_cases(4)
@pytest.mark.parametrize("kind", SETTINGS)
def test_a_build_function_runs_again_when_its_settings_change(builds, kind):
    def image(setting):
        return BASE.run_function(lambda: print(setting))

    assert [builds(image(SETTINGS[kind](n))) for n in (1, 1, 2)] == [True, False, True]


def test_a_build_function_runs_again_after_what_repeats_it_in_modal(builds, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)

    def image(comment, command, model):
        (tmp_path / "job.py").write_text(f"def download():\n    import settings  # {comment}\n")
        (tmp_path / "settings.py").write_text(f"MODEL = {model}")
        linecache.clearcache()
        download = runpy.run_path(str(tmp_path / "job.py"))["download"]
        return BASE.run_commands(f"echo {command}").add_local_python_source("settings", copy=True).run_function(download)

    with pytest.warns(ImageWarning):
        assert [builds(image(*each)) for each in ("000", "000", "100", "110", "111")] == [True, False, True, True, True]


@pytest.mark.long
def test_the_key_of_an_unchanged_program_is_the_same_in_every_run(tmp_path):
    source = """
        import argparse, enum, logging, re
        from random import choice
        import httpx, pydantic
        from numpy.random import rand
        from atoll._image import fingerprint

        class Config(pydantic.BaseModel):
            names: set[str] = {"a", "b", "c"}

        values = [logging.getLogger("job"), httpx.Client(), re.compile("a").match, os.environ.get, Config(), app]
        Split = enum.Enum("Split", "TRAIN TEST VALID DEV")
        options = argparse.Namespace(splits=set(Split))
        print(fingerprint.of_arguments(options, "the arguments"))
        start = run_id = os.getpid()
        print(fingerprint.of_function(lambda: (values, options.start, choice, rand, {"run_id": 1})))
    """
    command = [sys.executable, write(tmp_path / "job.py", source)]
    assert len({subprocess.check_output(command, env=os.environ | {"PYTHONHASHSEED": seed}) for seed in "123"}) == 1


def test_the_files_and_options_of_steps_that_do_nothing_repeat_a_build_function(builds, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "resources").mkdir()

    def image(base, mode, models):
        (tmp_path / "Dockerfile").write_text(f"FROM {base}")
        (tmp_path / "resources/models.json").write_text(models)
        steps = atoll.Image.from_dockerfile(tmp_path / "Dockerfile").run_commands("true", env={"MODE": mode})
        return steps.add_local_python_source("resources", ignore=[]).run_function(lambda: None)

    with pytest.warns(ImageWarning):
        assert [builds(image(*each)) for each in ("000", "000", "100", "110", "111")] == [True, False, True, True, True]


def test_a_build_function_runs_again_for_a_new_volume_that_it_does_not_mount(builds, name):
    def image():
        volume = atoll.Volume.from_name(name, create_if_missing=True).hydrate()
        return BASE.run_function(lambda: volume.listdir("/"))

    assert builds(image()) and not builds(image())
    atoll.Volume.objects.delete(name)
    assert builds(image())
    with pytest.raises(InvalidError, match="no generator"):
        BASE.run_function(lambda: (yield))


def test_a_build_function_gets_its_arguments_as_they_were(tmp_path):
    image, settings = BASE, {}
    for settings["model"] in ("small", "large"):
        image = image.run_function(lambda settings: (tmp_path / settings["model"]).touch(), args=[settings])
    call(image)
    assert (tmp_path / "small").exists() and (tmp_path / "large").exists()


def test_a_build_function_is_cached_although_the_pickle_of_its_arguments_varies(builds):
    images = [BASE.run_function(lambda config: None, args=[SETTINGS["dataclass"](n)]) for n in (1, 1, 2)]
    assert [builds(image) for image in images] == [True, False, True]


@pytest.mark.long
def test_a_failed_build_is_not_cached_and_hides_secrets(cache):
    with pytest.raises(ImageBuildError, match=r"No matching distribution found for absent\*\*\*\*") as caught:
        call(BASE.pip_install("absent${TOKEN}", secrets=[atoll.Secret.from_dict({"TOKEN": "hunter2"})]))
    assert "hunter2" not in str(caught.value)
    with pytest.raises(ImageBuildError, match="ZeroDivisionError"):
        call(BASE.run_function(lambda: 1 / 0))
    assert list(cache.glob("*/*")) == []


@pytest.mark.long
@pytest.mark.parametrize("ending", [signal.SIGKILL, *(pytest.param(each, marks=pytest.mark.long) for each in (signal.SIGINT, None))])
def test_a_second_process_waits_for_a_build_and_repeats_an_interrupted_one(cluster, tmp_path, cache, ending):
    wheel(tmp_path, "slow", "1")
    # pip blocks while it reads this.
    os.mkfifo(gate := tmp_path / "constraints")
    source = """
        @app.function(image=modal.Image.debian_slim().pip_install("slow", index_url="file:///hunter2", extra_options="-c constraints"))
        def look():
            return "version " + __import__("slow").version
    """
    command = ["-m", "atoll", "run", write(tmp_path / "job.py", source)]
    with started(cluster, tmp_path, *command) as first, gate.open("w") as writer, started(cluster, tmp_path, *command) as second:
        wait_for(lambda: "waiting for another process" in second.log.read_text())
        assert not any(b"hunter2" in line for line in processes(first.marker))
        gate.unlink()
        gate.touch()
        if ending is None:
            writer.close()
        else:
            first.send_signal(ending)
        wait_for(lambda: not processes(first.marker))
        assert second.wait(120) == 0 and "version 1" in second.log.read_text()
        assert ("installing" in second.log.read_text()) == (ending is not None)
    assert len(list(cache.glob("*/build-*"))) == 1


@pytest.mark.long
@pytest.mark.quick_cases(1)
@pytest.mark.parametrize(
    ("requirement", "find_links"),
    [("./{name}[gpu]", None), ("local @ file://{folder}/{name} ; os_name == 'posix'", None), ("local==1", ".")],
)
def test_a_rebuilt_wheel_is_installed_again(tmp_path, monkeypatch, requirement, find_links):
    monkeypatch.delenv("PIP_FIND_LINKS")
    monkeypatch.chdir(tmp_path)
    path = wheel(tmp_path, "local", "1")
    image = BASE.pip_install(requirement.format(folder=tmp_path, name=path.name), find_links=find_links)
    call(image)
    with zipfile.ZipFile(path, "a") as archive:
        archive.writestr("added.py", "value = 7")
    assert call(image, lambda: __import__("added").value) == 7


@pytest.mark.long
@pytest.mark.parametrize("line", ["local @ file://${WHEELS}/local-1-py3-none-any.whl", "--find-links ${WHEELS}\nlocal==1", "local==1"])
def test_a_rebuilt_wheel_is_found_through_variables(tmp_path, monkeypatch, line):
    monkeypatch.delenv("PIP_FIND_LINKS")
    path = wheel(tmp_path, "local", "1")
    (tmp_path / "requirements.txt").write_text(line)
    variables = {"WHEELS" if "$" in line else "PIP_FIND_LINKS": str(tmp_path)}
    image = BASE.env(variables).pip_install_from_requirements(tmp_path / "requirements.txt")
    call(image)
    with zipfile.ZipFile(path, "a") as archive:
        archive.writestr("added.py", "value = 7")
    assert call(image, lambda: __import__("added").value) == 7


def test_an_imported_environ_is_that_of_the_worker(tmp_path):
    environ, result = os.environ, tmp_path / "result"

    def store():
        result.write_text(environ.get("MODEL", "default"))

    assert call(BASE.env({"MODEL": "large"}).run_function(store), lambda: environ.get("MODEL")) == "large"
    assert result.read_text() == "large"


@pytest.mark.long
def test_a_step_runs_again_after_its_forced_build_has_failed(tmp_path):
    def download(outage):
        with open("/models/weights", "w") as file:
            file.write("first half")
            if os.path.exists(outage):
                raise ConnectionError
            file.write(", second half")

    with atoll.Volume.ephemeral() as volume:
        options = {"args": (str(tmp_path / "outage"),), "volumes": {"/models": volume}}
        call(BASE.run_function(download, **options))
        (tmp_path / "outage").touch()
        with pytest.raises(ImageBuildError, match="ConnectionError"):
            call(BASE.run_function(download, force_build=True, **options))
        (tmp_path / "outage").unlink()
        call(BASE.run_function(download, **options))
        assert b"".join(volume.read_file("weights")) == b"first half, second half"


@pytest.mark.long
def test_changed_requirements_and_force_build_leave_a_running_app_alone(tmp_path, cache):
    def version():
        return __import__("changing").version

    wheel(tmp_path, "changing", "1")
    (requirements := tmp_path / "requirements.txt").write_text("# any\nchanging\n")
    app = atoll.App(image=BASE.pip_install_from_requirements(requirements))
    running = app.function()(version)
    with app.run():
        wheel(tmp_path, "changing", "2")
        assert call(BASE.pip_install_from_requirements(requirements, force_build=True), version) == "2"
        assert running.remote() == "1"
    assert call(BASE.pip_install_from_requirements(requirements), version) == "2"
    assert len(list(cache.glob("*/build-*"))) == 1
    requirements.write_text("changing==1")
    assert call(BASE.pip_install_from_requirements(requirements), version) == "1"


@pytest.mark.long
def test_other_sources_of_packages(tmp_path, monkeypatch):
    """uv comes from the package index."""
    monkeypatch.delenv("PIP_NO_INDEX")
    monkeypatch.setattr("atoll._image.packages._has_recent_pip", lambda: False)
    _, _, added = (wheel(tmp_path, name, "1") for name in ("by_project", "by_uv", "by_path"))
    (tmp_path / "pyproject.toml").write_text('[project]\ndependencies = []\noptional-dependencies = {more = ["by_project"]}')
    image = (
        BASE.pip_install_from_pyproject(tmp_path / "pyproject.toml", ["more"], extra_options="--no-index")
        .uv_pip_install("by_uv", find_links=str(tmp_path), extra_options="--no-index --offline --index-strategy unsafe-best-match")
        .add_local_file(added, f"{tmp_path}/inside/", copy=True)
        .pip_install(f"{tmp_path}/inside/{added.name}")
    )
    assert call(image, lambda: [__import__(name).version for name in ("by_project", "by_uv", "by_path")]) == ["1"] * 3


def test_covering_a_directory_of_the_caller_warns(tmp_path):
    (tmp_path / "mine").touch()
    app = atoll.App()
    app.function(image=BASE.workdir(tmp_path))(print)
    with pytest.warns(ImageWarning, match="new files there end with their worker"), app.run():
        pass


def test_one_warning_lists_the_skipped_steps(tmp_path):
    app = atoll.App()
    app.function(image=atoll.Image.from_registry("cuda:12", add_python="3.12").apt_install("git"))(print)
    app.function(image=atoll.Image.debian_slim("3.1").apt_install("git").run_commands(f"touch {tmp_path}/ran", "KEY=hunter2 make"))(print)
    with pytest.warns(ImageWarning) as caught, app.run():
        pass
    (text,) = [str(each.message) for each in caught if each.category is ImageWarning]
    assert "from_registry(cuda:12); apt_install(git); Python 3.1 (" in text and "run_commands(touch ..., KEY ...)" in text
    assert not (tmp_path / "ran").exists()


@pytest.mark.parametrize(
    ("image", "error", "message"),
    [
        (BASE.uv_sync(), UnsupportedError, "use pip_install_from_requirements"),
        (BASE.add_local_dir("/no/such", "/assets"), ImageBuildError, "no such directory"),
        (BASE.pip_install_from_requirements("/no/such"), ImageBuildError, "No such file"),
        (BASE.add_local_python_source("no.such"), ImageBuildError, "cannot be imported"),
    ],
)
def test_a_bad_step_fails_when_the_app_starts(image, error, message):
    with pytest.raises(error, match=message):
        call(image)


@pytest.mark.long
def test_a_build_function_cannot_wait_for_the_app_that_waits_for_it():
    other = atoll.App().function()(lambda: None)
    with pytest.raises(ImageBuildError, match=r"use \.local"):
        call(BASE.run_function(lambda: other.remote()))


def test_the_older_mounts_add_files_to_the_image(tmp_path):
    (tmp_path / "source").mkdir()
    for file in "ab":
        (tmp_path / "source" / file).touch()
    with pytest.warns(UserWarning, match="Mount is deprecated"):
        mount = atoll.Mount.from_local_dir(tmp_path / "source", remote_path=tmp_path / "assets", condition=lambda path: path.endswith("/a"))
    assert call(BASE.env({"A": "b"}), lambda: (os.listdir(tmp_path / "assets"), os.environ["A"]), mounts=[mount]) == (["a"], "b")
