"""File systems in functions."""

import contextlib
import errno
import os
import textwrap
from pathlib import Path

import pytest

import atoll
from atoll.exception import ExecutionError, NotFoundError
from clusters import wait_for

pytestmark = [pytest.mark.one_node, pytest.mark.usefixtures("cluster")]


def runner(app, **options):
    return app.function(max_containers=1, **options)(lambda work, *args: work(*args))


def content(handle, path):
    return b"".join(handle.read_file(path))


@pytest.mark.long
def test_the_guides_cache_runs_as_a_script_without_a_main_guard(regional, tmp_path, name):
    # Not the guide's own path, on which the check of the manual may mount at the same time.
    path = f"/root/{name}"
    existed = os.path.exists(path)
    source = f"""
        import shelve
        import atoll as modal
        from flufl.lock import Lock

        app = modal.App("demo")
        cache = modal.NetworkFileSystem.from_name("{name}", create_if_missing=True)

        @app.function(network_file_systems={{"{path}": cache}}, region="eu-west-1")
        def lookup(key):
            with Lock("{path}/lock"), shelve.open("{path}/shelve") as shelf:
                shelf[key] = shelf.get(key, 0) + 1
                return shelf[key]

        with app.run():
            print(lookup.remote("a"), lookup.remote("a"))
    """
    (tmp_path / "demo.py").write_text(textwrap.dedent(source))
    result = regional.python(tmp_path / "demo.py")
    assert (result.returncode, result.stdout) == (0, "1 2\n"), result.stderr
    assert any(entry.path.startswith("shelve") for entry in atoll.NetworkFileSystem.from_name(name).listdir("/"))
    assert os.path.exists(path) == existed


def test_commit_reload_and_the_final_commit(regional, tmp_path, name):
    app, volume, path = atoll.App(), atoll.Volume.from_name(name, create_if_missing=True), tmp_path / "a" / "b"
    writer, reader = (runner(app, volumes={path: volume}, region=region) for region in ("us", "eu"))
    with app.run():
        assert reader.remote(os.listdir, path) == []
        receipt = writer.remote(lambda: ((path / "one").write_text("1"), volume.commit())[1])
        assert reader.remote(os.listdir, path) == os.listdir(path) == []
        assert not os.path.ismount(path)
        assert reader.remote(lambda: (volume.reload(min_version=receipt), os.listdir(path))[1]) == ["one"]
        writer.remote((path / "two").write_text, "2")
    assert content(volume, "two") == b"2"
    assert list(tmp_path.iterdir()) == []


@pytest.mark.long
def test_mount_options_and_versions(tmp_path):
    app, path = atoll.App(), tmp_path / "data"
    with atoll.Volume.ephemeral() as volume, app.run():
        run = runner(app)
        below = run.with_options(volumes={path: volume.with_mount_options(sub_path="new/dir")})
        first, _ = (below.remote(lambda text=text: ((path / "f").write_text(text), volume.commit())[1]) for text in ("old", "new"))
        assert content(volume, "new/dir/f") == b"new"
        for handle, text in ((volume.at(first), "old"), (volume.with_mount_options(read_only=True), "new")):
            reader = run.with_options(volumes={path: handle})
            assert reader.remote((path / "new/dir/f").read_text) == text
            with pytest.raises(OSError) as caught:
                reader.remote((path / "g").touch)
            assert caught.value.errno == errno.EROFS


@pytest.mark.long
def test_older_spellings_and_anonymous_file_systems_in_an_imported_module(cluster, tmp_path, name):
    module = f"""
        import os
        import atoll as modal

        stub = modal.Stub("old")
        bare, new = modal.NetworkFileSystem(), modal.NetworkFileSystem.new()
        kept = modal.NetworkFileSystem.persisted("{name}")

        @stub.function(shared_volumes={{"{tmp_path}/bare": bare, "{tmp_path}/new": new, "{tmp_path}/kept": kept}}, gpu="any")
        def count():
            for folder in ("bare", "new", "kept"):
                open(f"{tmp_path}/{{folder}}/{{os.getpid()}}", "w").close()
            return [len(each.listdir("/")) for each in (bare, new, kept)]
    """
    script = """
        import atoll, old

        unmounted = atoll.NetworkFileSystem()

        @old.stub.function()
        def indirect():
            return old.count.remote() + unmounted.listdir("/")

        for function in (old.count, indirect):
            with old.stub.run():
                print(function.remote())
                id = old.bare.object_id
            try:
                atoll.NetworkFileSystem.from_id(id).hydrate()
            except atoll.exception.NotFoundError:
                print("deleted")
    """
    (tmp_path / "old.py").write_text(textwrap.dedent(module))
    (tmp_path / "main.py").write_text(textwrap.dedent(script))
    result = cluster.python(tmp_path / "main.py")
    assert result.stdout == "[1, 1, 1]\ndeleted\n[1, 1, 2]\ndeleted\n", result.stderr
    for warning in ("Stub is", "new() is", "persisted() is", "shared_volumes= is", "ignoring gpu"):
        assert result.stderr.count(warning) == 1


@pytest.mark.long
def test_an_ephemeral_volume_may_end_before_the_app(tmp_path):
    app, path = atoll.App(), tmp_path / "data"
    with app.run(), atoll.Volume.ephemeral() as volume:
        assert runner(app, volumes={path: volume}).remote((path / "f").write_text, "uncommitted") == 11
    assert not path.exists()


@pytest.mark.parametrize("is_single_use", [False, True])
def test_a_failed_final_commit_is_an_error(tmp_path, name, is_single_use):
    app, path = atoll.App(), tmp_path / "data"
    run = runner(app, volumes={path: atoll.Volume.from_name(name, create_if_missing=True)}, single_use_containers=is_single_use)

    def write_and_delete():
        file = (path / "f").open("w")
        atoll.Volume.objects.delete(name)
        with contextlib.suppress(OSError), file:
            file.write("lost")

    with pytest.raises(ExecutionError, match=r"may not have committed its last changes: .* deleted"), app.run():
        run.remote(write_and_delete)
        assert not is_single_use, "the call returned without its commit"


def test_a_file_system_deleted_under_a_warm_worker(tmp_path, name):
    app, path = atoll.App(), tmp_path / "data"
    run = runner(app, network_file_systems={path: atoll.NetworkFileSystem.from_name(name, create_if_missing=True)})
    with app.run():
        run.remote((path / "f").touch)
        atoll.NetworkFileSystem.delete(name)
        wait_for(lambda: isinstance(next(run.map([(path / "g").write_text], ["lost"], return_exceptions=True)), OSError))
        with pytest.raises(NotFoundError, match="it was deleted"):
            run.with_options(timeout=100, region="us").remote(int)
    assert not path.exists()


@pytest.mark.long
def test_two_apps_use_one_mount_path_and_the_last_removes_it(tmp_path):
    path = tmp_path / "data"
    first, second = atoll.App(), atoll.App()
    with atoll.NetworkFileSystem.ephemeral() as one, atoll.NetworkFileSystem.ephemeral() as two:
        in_first, in_second = runner(first, network_file_systems={path: one}), runner(second, network_file_systems={path: two})
        with second.run():
            with first.run():
                in_first.remote(Path.touch, path / "one")
                in_second.remote(Path.touch, path / "two")
            assert in_second.remote(os.listdir, path) == ["two"]
        assert [entry.path for entry in one.listdir("/")] == ["one"]
    assert not path.exists()


@pytest.mark.long
def test_with_options_replaces_the_volumes_and_keeps_the_network_file_systems(tmp_path):
    app, paths = atoll.App(), [tmp_path / each for each in ("old", "new", "share")]
    with atoll.Volume.ephemeral() as old, atoll.Volume.ephemeral() as new, atoll.NetworkFileSystem.ephemeral() as share, app.run():
        run = runner(app, volumes={paths[0]: old}, network_file_systems={paths[2]: share}).with_options(volumes={paths[1]: new})
        assert run.remote(lambda: list(map(os.path.ismount, paths))) == [False, True, True]
