"""Apps in the catalog, and the checks that come before anything is created."""

import time
import warnings

import pytest

import atoll
from atoll import _unsupported
from atoll.exception import ExecutionError, InvalidError, NotFoundError, ResourceHintWarning, UnsupportedError
from clusters import wait_for

pytestmark = pytest.mark.one_node

VOLUME, SHARE = atoll.Volume.from_name("v"), atoll.NetworkFileSystem.from_name("n")


def listed(cluster, name):
    return [app for app in cluster.json("app", "list")["apps"] if app["name"] == name]


@pytest.mark.long
def test_app_list_shows_tasks_and_app_stop_ends_the_calls(cluster, name, tmp_path):
    app, path = atoll.App(name), tmp_path / "data"
    with pytest.warns(UserWarning, match="deprecated"):
        volume = atoll.Volume()

    @app.function(volumes={path: volume})
    def work():
        (path / "f").write_text("x")
        (tmp_path / "started").touch()
        time.sleep(600)

    with app.run():
        call, id = work.spawn(), volume.object_id
        wait_for((tmp_path / "started").exists)
        wait_for(lambda: [(each["id"], each["tasks"]) for each in listed(cluster, name)] == [(app.app_id, 1)])
        cluster.cli("app", "stop", app.app_id, "--yes")
        for attempt in (call.get, work.remote):
            with pytest.raises(ExecutionError, match="no longer running: it was stopped"):
                attempt()
    assert not path.exists()
    with pytest.raises(NotFoundError):
        atoll.Volume.from_id(id).hydrate()


def test_a_network_file_system_is_listed_with_an_id_that_app_stop_accepts(cluster, name):
    atoll.NetworkFileSystem.objects.create(name)
    (row,) = [line.split() for line in cluster.cli("app", "list").stdout.splitlines() if name in line]
    cluster.cli("app", "stop", row[0], "--yes")
    with pytest.raises(NotFoundError):
        atoll.NetworkFileSystem.from_name(name).hydrate()


def test_a_run_in_another_environment_uses_that_environments_file_systems(cluster, name, tmp_path):
    cluster.cli("environment", "create", name)
    app, volume = atoll.App(), atoll.Volume.from_name(name, create_if_missing=True)
    app.function(volumes={tmp_path: volume})(lambda: None)
    for environment in (None, name):
        with app.run(environment_name=environment):
            assert volume.object_id == atoll.Volume.from_name(name).hydrate().object_id


@pytest.mark.parametrize(
    ("options", "error", "message"),
    [
        ({"region": "mars"}, InvalidError, "unknown region 'mars'"),
        ({"volumes": {"/dev/null/data": VOLUME}}, InvalidError, "/dev/null is not a directory"),
        ({"volumes": {"/tmp/data": atoll.Volume.from_name("never-created")}}, NotFoundError, "create_if_missing=True"),
    ],
)
def test_a_run_that_cannot_work_creates_nothing(cluster, name, tmp_path, options, error, message):
    app = atoll.App(name)
    app.function(volumes={tmp_path: atoll.Volume.from_name(name, create_if_missing=True)})(lambda: None)
    app.function(**options)(lambda: None)
    with pytest.raises(error, match=message), app.run():
        pass
    assert listed(cluster, name) == []
    with pytest.raises(NotFoundError):
        atoll.Volume.from_name(name).hydrate()


@pytest.mark.parametrize(
    ("options", "message"),
    [
        *(({"volumes": {path: VOLUME}}, "invalid mount path") for path in ("/", "/root", "/tmp/", "data", "/a/../b", "/a:b")),
        ({"volumes": {"/a": SHARE}}, "pass it in network_file_systems= instead"),
        ({"network_file_systems": {"/a": VOLUME}}, "pass it in volumes= instead"),
        ({"volumes": {"/a": VOLUME, "/b": VOLUME}}, "cannot be mounted on both /a and /b"),
        ({"volumes": {"/a": VOLUME}, "network_file_systems": {"/a": SHARE}}, "two file systems have the mount path /a"),
        ({"volumes": {"/a": VOLUME}, "network_file_systems": {"/a/b": SHARE}}, "/a/b is below the mount path /a"),
        ({"timeout": 0}, "invalid timeout"),
        ({"retries": -1}, "invalid number of retries"),
        ({"region": []}, "invalid region"),
        ({"image": object()}, "invalid image"),
        ({"colour": 1}, "argument 'colour' of @app.function.. is not supported"),
    ],
)
def test_bad_arguments_fail_by_name(options, message):
    with pytest.raises(InvalidError, match=message):
        atoll.App().function(**options)


def test_misuse_is_explained():
    app = atoll.App()
    function = app.function()(lambda: None)
    for attempt, message in [
        (function.remote, "its app is not running"),
        (function, r"\.remote\(\) to run the function in a worker"),
        (lambda: app.function(print), "needs parentheses"),
        (app.function()(lambda: (yield)).remote, "is a generator"),
    ]:
        with pytest.raises(InvalidError, match=message):
            attempt()
    with pytest.raises(UnsupportedError, match=r"atoll\.Sandbox is not supported"):
        atoll.Sandbox.create()


def test_each_resource_hint_warns_once(monkeypatch):
    monkeypatch.setattr(_unsupported, "_warned_hints", set())
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        for hints in ({"gpu": "A100", "cpu": 2}, {"gpu": "T4"}, {"cpu": 1, "memory": 512}):
            atoll.App().function(**hints)
    assert [str(each.message).partition(":")[0] for each in caught] == ["ignoring gpu, cpu", "ignoring memory"]
    assert {(each.category, each.filename) for each in caught} == {(ResourceHintWarning, __file__)}
