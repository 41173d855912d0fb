"""Names, ids, lifetimes and environments, for both kinds of file system."""

import contextlib
import pickle
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone

import pytest

import atoll
from atoll import NetworkFileSystem, Volume
from atoll._api import catalog
from atoll.exception import AlreadyExistsError, DeprecationError, ExecutionError, InvalidError, NotFoundError, UnsupportedError
from clusters import wait_for
from storage import KINDS, contents, put, read

pytestmark = [pytest.mark.one_node, pytest.mark.usefixtures("cluster")]
both_kinds = pytest.mark.parametrize("kind", KINDS)


@pytest.fixture
def new_environment(cluster):
    """Creates environments, and deletes their file systems afterwards."""
    created = []

    def create(name=None, workspace="default"):
        name = name or f"env{uuid.uuid4().hex[:8]}"
        cluster.cli("environment", "create", name, "--workspace", workspace)
        created.append(f"{workspace}/{name}")
        return name

    yield create
    for environment in created:
        for kind in KINDS:
            for handle in kind.objects.list(environment_name=environment):
                kind.objects.delete(handle.name, environment_name=environment)


@pytest.fixture
def name(name):
    yield name
    for kind in KINDS:
        with contextlib.suppress(InvalidError):
            kind.objects.delete(name, allow_missing=True)


def names(handles):
    return [handle.name for handle in handles]


@both_kinds
def test_a_handle_is_lazy(kind, name):
    handle = kind.from_name(name, create_if_missing=True)
    assert (handle.name, handle.is_hydrated, repr(handle)) == (name, False, f"{kind.__name__}.from_name({name!r})")
    with pytest.raises(AttributeError, match="hydrate"):
        _ = handle.object_id
    missing = kind.from_name(name)
    with pytest.raises(NotFoundError, match=f"{kind.__name__} '{name}' not found in environment 'main'.*create_if_missing"):
        missing.listdir("/")

    assert handle.hydrate() is handle
    assert handle.object_id.startswith("vo-" if kind is Volume else "sv-")
    assert missing.listdir("/") == []
    assert missing.object_id == handle.object_id
    assert kind.from_id(volume_id=handle.object_id).info().name == name
    info = kind.from_id(handle.object_id).info()
    assert (info.name, info.created_by) == (name, "admin")
    assert abs(info.created_at - datetime.now(timezone.utc)) < timedelta(hours=1)


@both_kinds
def test_concurrent_creators_get_one_file_system(regional, kind, name):
    handles = [kind.from_name(name, create_if_missing=True, client=regional.client(region=region)) for region in atoll.Client().regions]
    with ThreadPoolExecutor() as pool:
        assert len(set(pool.map(lambda handle: handle.hydrate().object_id, handles))) == 1


@both_kinds
def test_bad_names_are_refused(kind):
    for bad in ["", "a b", "a/b", "é", "x" * 65, "..", "line\n", "ap-" + "a" * 22, None, 3]:
        for call in (kind.from_name, kind.objects.create, kind.objects.delete):
            with pytest.raises(InvalidError, match=f"^Invalid {kind.__name__} name: "):
                call(bad)
    for bad in ["-a", "en-x", "a b", "x" * 65, "a/", 3]:
        with pytest.raises(InvalidError, match=r"^Invalid environment name"):
            kind.from_name("fine", environment_name=bad)


@both_kinds
def test_unknown_ids(kind):
    prefix, other = ("vo-", "sv-") if kind is Volume else ("sv-", "vo-")
    for bad in (other + "1" * 22, "data", None):
        with pytest.raises(ExecutionError, match=f"starts with {prefix}"):
            kind.from_id(bad)
    for unknown in ("1" * 22, "z" * 22):
        handle = kind.from_id(prefix + unknown)
        with pytest.raises(NotFoundError):
            handle.hydrate()


@pytest.mark.parametrize(("kind", "other"), [KINDS, KINDS[::-1]])
def test_a_name_belongs_to_one_kind(kind, other, name):
    assert kind.objects.create(name) is None
    put(kind.from_name(name), {"a": b"1"})
    with pytest.raises(AlreadyExistsError):
        kind.objects.create(name)
    kind.objects.create(name, allow_existing=True)
    with pytest.raises(InvalidError, match=rf"already exists as a {kind.__name__}, .*; use {kind.__name__}.from_name\('{name}'\)"):
        other.from_name(name, create_if_missing=True).hydrate()
    for call in (other.objects.create, other.objects.delete):
        with pytest.raises(InvalidError, match="already exists as a"):
            call(name)
    assert contents(kind.from_name(name)) == {"a": b"1"}


@both_kinds
def test_an_old_handle_does_not_follow_its_name(kind, name, tmp_path):
    old = kind.from_name(name, create_if_missing=True)
    put(old, {"a": b"1"})
    copied = pickle.loads(pickle.dumps(old))
    kind.objects.delete(name)
    with pytest.raises(NotFoundError):
        kind.objects.delete(name)
    kind.objects.delete(name, allow_missing=True)

    new = kind.from_name(name, create_if_missing=True).hydrate()
    assert new.object_id != old.object_id
    calls = [lambda: old.listdir("/"), lambda: read(copied, "a"), lambda: put(old, {"b": b""}), lambda: old.remove_file("a")]
    for call in [*calls, old.mount(tmp_path).__enter__]:
        with pytest.raises(NotFoundError, match="deleted") as raised:
            call()
        assert not isinstance(raised.value, FileNotFoundError)
    assert new.listdir("/") == []


@both_kinds
def test_an_ephemeral_file_system_ends_with_its_block(kind):
    with pytest.raises(KeyError), kind.ephemeral() as handle:
        assert (handle.name, handle.info().name, handle.listdir("/")) == (None, None, [])
        assert handle.object_id not in [listed.object_id for listed in kind.objects.list()]
        raise KeyError

    def is_gone():
        with contextlib.suppress(NotFoundError):
            return not kind.from_id(handle.object_id).hydrate()
        return True

    wait_for(is_gone)


def test_creation_options(name):
    for bad in (0, 3, "2", True):
        with pytest.raises(InvalidError, match="invalid version"):
            Volume.objects.create(name, version=bad)
    with pytest.raises(InvalidError, match="no version"):
        NetworkFileSystem.objects.create(name, version=2)
    with pytest.raises(InvalidError, match="unknown option 'colour'"):
        Volume.from_name(name, create_options={"experimental_options": {"colour": 1}})
    with pytest.raises(InvalidError, match="unknown key 'quota_bytes'"):
        Volume.from_name(name, create_options={"quota_bytes": {}})
    with pytest.raises(InvalidError, match="invalid quota_bytes"):
        Volume.objects.create(name, experimental_options={"quota_bytes": "much"})
    with pytest.raises(InvalidError, match="unknown region 'mars'"):
        NetworkFileSystem.from_name(name, create_if_missing=True, primary_region="mars").hydrate()

    Volume.objects.create(name, version=1, experimental_options={"quota_bytes": 10})
    with pytest.raises(InvalidError, match="exists but has version v1, not v2"):
        Volume.from_name(name, version=2).hydrate()
    volume = Volume.from_name(name, version=1)
    with pytest.raises(ValueError, match="version 1"):
        volume.copy_files(["a"], "b", recursive=True)
    with pytest.raises(atoll.exception.ResourceExhaustedError):
        put(volume, {"a": b"x" * 100})
    assert volume.listdir("/") == []


def test_primary_region(regional, name):
    assert NetworkFileSystem.from_name(name, create_if_missing=True, primary_region="eu-west-1").primary_region == "eu-west-1"
    with pytest.raises(InvalidError, match="primary region is eu-west-1, not us-east-1"):
        NetworkFileSystem.from_name(name, primary_region="us-east-1").hydrate()
    with NetworkFileSystem.ephemeral(regional.client(region="ap-northeast-1")) as nearby:
        assert nearby.primary_region == "ap-northeast-1"


def test_create_deployed_and_delete(name):
    assert NetworkFileSystem.create_deployed(name) == NetworkFileSystem.from_name(name).hydrate().object_id
    with pytest.raises(AlreadyExistsError):
        NetworkFileSystem.create_deployed(name)
    NetworkFileSystem.delete(name)
    with pytest.raises(NotFoundError):
        NetworkFileSystem.from_name(name).hydrate()


def test_rename_keeps_the_id(new_environment):
    where = {"environment_name": new_environment()}
    volume = Volume.from_name("old", create_if_missing=True, **where).hydrate()
    Volume.objects.create("taken", **where)
    for old, new, error in [("old", "taken", AlreadyExistsError), ("old", "a b", InvalidError), ("missing", "new", NotFoundError)]:
        with pytest.raises(error):
            Volume.rename(old, new, **where)
    Volume.rename("old", "new", **where)
    put(volume, {"a": b"1"})
    assert read(Volume.from_name("new", **where), "a") == b"1"
    assert names(Volume.objects.list(**where)) == ["taken", "new"]


def test_listing_in_pages(new_environment, monkeypatch):
    monkeypatch.setattr(catalog, "_PAGE", 2)
    where = {"environment_name": new_environment()}
    for name in "abcde":
        Volume.objects.create(name, **where)
    NetworkFileSystem.objects.create("share", **where)

    listed = Volume.objects.list(**where)
    assert names(listed) == list("edcba")
    assert all(handle.is_hydrated for handle in listed)
    assert names(NetworkFileSystem.objects.list(**where)) == ["share"]
    for count in (0, 2, 3, 9):
        assert names(Volume.objects.list(max_objects=count, **where)) == list("edcba")[:count]
    moment = listed[1].info().created_at
    local = moment.astimezone().replace(tzinfo=None)
    for before in (moment, local, local.isoformat(), moment.isoformat().replace("+00:00", "Z")):
        assert names(Volume.objects.list(created_before=before, **where)) == list("cba")
    for before, count in [("2001-01-31", 0), (datetime.min, 0), (datetime.max, 5), ("9999-01-01", 5)]:
        assert len(Volume.objects.list(created_before=before, **where)) == count
    for bad in ({"max_objects": -1}, {"max_objects": "2"}, {"created_before": "yesterday"}, {"created_before": moment.date()}):
        with pytest.raises(InvalidError, match=f"invalid {next(iter(bad))}"):
            Volume.objects.list(**bad)


def test_environments_and_workspaces_separate_names(cluster, new_environment, name, monkeypatch):
    environment = new_environment()
    new_environment(environment, workspace="e-corp")
    first, second = (
        Volume.from_name(name, environment_name=text, create_if_missing=True).hydrate().object_id
        for text in (environment, f"e-corp/{environment}")
    )
    assert first != second
    with pytest.raises(NotFoundError):
        Volume.from_name(name).hydrate()

    def found(client=None):
        return Volume.from_name(name).hydrate(client).object_id

    assert found(cluster.client(environment=environment)) == first
    assert found(cluster.client(environment=environment, workspace="e-corp")) == second
    monkeypatch.setenv("ATOLL_ENVIRONMENT", environment)
    assert found() == first
    monkeypatch.setenv("ATOLL_WORKSPACE", "e-corp")
    assert found() == second


@pytest.mark.parametrize("environment", ["nowhere", "nobody/main"])
def test_a_missing_environment_is_named(environment):
    where = {"environment_name": environment}
    calls = [Volume.from_name("a", **where).hydrate, Volume.from_name("a", create_if_missing=True, **where).hydrate]
    for call in [*calls, lambda: Volume.objects.list(**where), lambda: Volume.objects.create("a", **where)]:
        with pytest.raises(NotFoundError, match=r"environment .* does not exist; create it with `atoll environment create`$"):
            call()


@both_kinds
@pytest.mark.long
def test_a_pickled_handle_works_in_another_process(kind, name, cluster, tmp_path):
    lazy = pickle.dumps(kind.from_name(name))
    handle = kind.from_name(name, create_if_missing=True)
    put(handle, {"a": b"1"})
    assert cluster.token.encode() not in pickle.dumps(handle)
    (tmp_path / "handles").write_bytes(pickle.dumps([pickle.loads(lazy), handle, kind.from_name(name, client=cluster.client()).hydrate()]))
    program = "import pickle, sys; print([b''.join(h.read_file('a')) for h in pickle.load(open(sys.argv[1], 'rb'))])"
    result = cluster.python("-c", program, tmp_path / "handles")
    assert result.stdout == "[b'1', b'1', b'1']\n", result.stderr


@contextlib.contextmanager
def deprecation(advice):
    with pytest.warns(DeprecationError, match=advice) as warned:
        yield
    assert [warning.filename for warning in warned if warning.category is DeprecationError] == [__file__]


@both_kinds
def test_deprecated_spellings_of_from_name(kind, name):
    with deprecation("from_name"), pytest.raises(NotFoundError):
        kind.lookup(name)
    with deprecation("create_if_missing=True"):
        persisted = kind.persisted(name)
    put(persisted, {"a": b"1"})
    with deprecation("hydrate"):
        assert kind.lookup(name).object_id == persisted.object_id
    with deprecation("ephemeral"):
        anonymous = kind.new()
    with deprecation("from_name"):
        assert read(anonymous.persist(name), "a") == b"1"
    with pytest.raises(UnsupportedError, match="region"):
        kind.persisted(name, cloud="aws")


def test_deprecated_volume_delete(name):
    Volume.objects.create(name)
    with deprecation(r"objects\.delete"):
        Volume.delete(name)
    assert name not in names(Volume.objects.list())


@pytest.mark.parametrize("constructor", [*KINDS, atoll.SharedVolume])
def test_a_bare_constructor_lives_as_long_as_its_app(constructor, name):
    with deprecation("from_name"):
        handle = constructor()
    app = atoll.App(name)
    for _ in range(2):
        with pytest.raises(InvalidError, match=r"only inside `with app\.run"):
            handle.listdir("/")
        with app.run():
            assert handle.listdir("/") == []
            put(handle, {"a": b"1"})
            assert read(handle, "a") == b"1"
