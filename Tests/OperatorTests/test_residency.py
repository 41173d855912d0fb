"""A volume with `--replicate-to` stays in its regions."""

import os
import shutil
import subprocess
import uuid

import pytest

from clusters import wait_for
from regional import Regions, found_on

INSIDE, OUTSIDE = ["berlin", "paris"], "ohio"


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    with Regions(tmp_path_factory.mktemp("residency"), [*INSIDE, OUTSIDE]) as running:
        yield running


class Restricted:
    """A volume with an inline file and a chunked one. Their content is incompressible, so a copy on a disk shows the markers."""

    def __init__(self, world):
        self.world, self.name = world, uuid.uuid4().hex
        self.url = "/filesystems/" + world.json("volume", "create", self.name, "--replicate-to", ",".join(INSIDE))["id"]
        self.files = {uuid.uuid4().hex: os.urandom(size) for size in (100, 600_000)}
        self.markers = {marker for path, data in self.files.items() for marker in (path.encode(), data[:16], data[-16:])}
        for path, data in self.files.items():
            world.api(world.nodes[0])("PUT", f"{self.url}/files/{path}", content=data, wait="all")

    def assert_resident(self):
        *inside, outside = self.world.nodes
        wait_for(lambda: all(found_on(node, self.markers) == self.markers for node in inside))
        assert not found_on(outside, self.markers)

    def assert_copy(self, api, report):
        for path, data in self.files.items():
            assert api("GET", f"/filesystems/{report['id']}/files/{path}").content == data


@pytest.fixture(scope="module")
def volume(world):
    return Restricted(world)


def catalog(world):
    return {each["name"]: each for kind in ("volume", "nfs") for each in world.json(kind, "list")["filesystems"]}


def assert_refused(result, *words):
    assert result.returncode in (1, 2) and all(word in result.stderr for word in words), result


def assert_forbidden(response):
    assert response.status_code == 403 and response.json()["error"]["code"] == "not_permitted", (response.url, response.text[:500])
    assert all(region in response.text for region in INSIDE), response.text


def test_restart_and_maintenance_copy_nothing_outside(world, volume):
    world.restart(world.nodes[-1])
    world.cli("gc")
    volume.assert_resident()


def test_commands_outside_are_refused(world, volume):
    for command, *arguments in [["ls"], ["get", min(volume.files), "-"], ["put", __file__], ["history"], ["tags"], ["warm"]]:
        assert_refused(world.cli("volume", command, volume.name, *arguments, node=world.nodes[-1], check=False), *INSIDE)
    volume.assert_resident()


@pytest.mark.parametrize("headers", [{}, {"atoll-node": "1"}], ids=["plain", "node-header"])
def test_requests_outside_are_refused(world, volume, headers):
    http = world.api(world.nodes[-1]).http
    for route in ["tree/", "files/", "tags", *(f"files/{path}" for path in volume.files)]:
        assert_forbidden(http.get(f"{volume.url}/{route}", headers=headers))
    assert_forbidden(http.put(f"{volume.url}/files/new", content=b"new", headers=headers))
    assert_forbidden(http.post(f"{volume.url}/sessions", json={}, headers=headers))
    volume.assert_resident()


def test_a_session_is_not_usable_through_a_node_outside(world, volume):
    inside, _, outside = map(world.api, world.nodes)
    session, headers = inside.open(volume.url), {"atoll-node": "1"}
    world.api(world.nodes[1]).perform(session, "stat", path="/", headers=headers)
    assert_forbidden(outside.perform(session, "stat", path="/", headers=headers, expect=403))
    assert_forbidden(outside("GET", f"{volume.url}/files/{min(volume.files)}", session=session, headers=headers, expect=403))


def test_a_volume_is_managed_from_outside(world):
    outside = world.api(world.nodes[-1])
    url = outside.create("managed", replicate_to=INSIDE)
    report = outside("GET", f"{url}/regions").json()
    assert report["home"] in INSIDE
    assert {row["region"]: row["role"] for row in report["regions"]} == dict.fromkeys(INSIDE, "replicated")
    outside("PATCH", f"{url}/quota", json={"quota_files": 10})
    assert outside("GET", f"{url}/space").json()["quota_files"] == 10
    world.cli("volume", "configure", "managed", "--keep-versions", 5, node=world.nodes[-1])
    world.cli("volume", "rename", "managed", "renamed", "--yes", node=world.nodes[-1])
    world.cli("volume", "delete", "renamed", "--yes", node=world.nodes[-1])


def test_clones_inherit_the_regions_and_cannot_widen_them(world, volume):
    _, inside, outside = map(world.api, world.nodes)
    world.cli("volume", "clone", volume.name, "clone", node=world.nodes[-1])
    clone = catalog(world)["clone"]
    assert clone["replicate_to"] == INSIDE
    volume.assert_copy(inside, clone)
    assert_forbidden(outside.http.get(f"/filesystems/{clone['id']}/tree/"))
    for fields in [{"replicate_to": [*INSIDE, OUTSIDE]}, {"replicate_to": []}, {"on_demand": [OUTSIDE]}, {"kind": "nfs"}]:
        response = inside.http.post(f"{volume.url}/clones", json={"name": "wide", **fields})
        assert response.is_client_error and all(region in response.text for region in INSIDE), (fields, response.text)
    assert "wide" not in catalog(world)
    volume.assert_resident()


def test_a_narrower_clone_may_leave_out_the_home_of_its_source(world, volume):
    inside = world.api(world.nodes[1])
    volume.assert_copy(inside, inside("POST", f"{volume.url}/clones", json={"name": "narrow", "replicate_to": ["paris"]}).json())


@pytest.mark.long
def test_backups_keep_the_regions(world, volume, tmp_path):
    store, (_, inside, outside) = tmp_path / "store", world.nodes
    assert_refused(world.cli("backup", store, volume.name, node=outside, check=False), *INSIDE)
    world.cli("backup", store, volume.name)
    assert_refused(world.cli("restore", store, "--as", "restored", node=outside, check=False), *INSIDE)
    world.cli("restore", store, "--as", "restored")
    restored = catalog(world)["restored"]
    assert restored["replicate_to"] == INSIDE
    volume.assert_copy(world.api(inside), restored)
    volume.assert_resident()

    with Regions(tmp_path, ["oslo"]) as other:
        assert_refused(other.cli("restore", store, check=False), "berlin", "--replicate-to")
        for options in (["--replicate-to", "oslo"], ["--replicate-to", "all"], ["--on-demand", "oslo"]):
            assert_refused(other.cli("restore", store, *options, check=False), "stays restricted", f"{volume.name} --replicate-to")
        assert not catalog(other)
        other.cli("restore", store, volume.name, "--replicate-to", "oslo")
        restored = catalog(other)[volume.name]
        assert restored["replicate_to"] == ["oslo"]
        volume.assert_copy(other.api(other.nodes[0]), restored)


@pytest.mark.long
def test_a_restore_widens_no_volume_that_it_does_not_name(world, tmp_path):
    volume, store = Restricted(world), tmp_path / "store"
    world.cli("volume", "create", "free")
    world.cli("volume", "create", "lazy", "--on-demand", OUTSIDE)
    world.cli("backup", store, volume.name, "free", "lazy")
    for name in (volume.name, "free", "lazy"):
        world.cli("volume", "delete", name, "--yes")
    warnings = world.cli("restore", store, "--replicate-to", f"berlin,{OUTSIDE}").stderr
    assert "stays restricted" in warnings and "lazy' keeps its regions" in warnings
    assert catalog(world)["lazy"]["on_demand"] == [OUTSIDE]
    assert [catalog(world)[name]["replicate_to"] for name in (volume.name, "free")] == [INSIDE, ["berlin", OUTSIDE]]
    volume.assert_resident()
    conflicting = world.cli("restore", store, volume.name, "--as", "x", "--on-demand", "berlin,paris", check=False)
    assert_refused(conflicting, "nothing was restored")
    world.cli("restore", store, volume.name, "--as", "cached", "--on-demand", "paris")
    assert [catalog(world)["cached"][role] for role in ("replicate_to", "on_demand")] == [["berlin"], ["paris"]]


@pytest.mark.long
def test_an_exclusion_keeps_intact_content_and_leaves_no_trace(tmp_path):
    with Regions(tmp_path, [*INSIDE, OUTSIDE], garbage_grace_s=4) as world:
        (berlin, paris, _), api = world.nodes, world.api(world.nodes[0])
        # The volume's chunks are less than 5 % of their pack.
        api("PUT", api.create("large") + "/files/f", content=os.urandom(20_000_000), wait="all")
        volume = Restricted(world)
        volume.assert_resident()
        marker = max(volume.files.values(), key=len)[:16]
        [pack] = [path for path in berlin.directory.rglob("*.pack") if marker in path.read_bytes()]
        with pack.open("r+b") as file:
            file.seek(file.read().index(marker))
            file.write(bytes(16))

        report = world.json("volume", "regions", volume.name, "--replicate-to", "berlin", "--wait")
        assert report["replicate_to"] == ["berlin"]
        world.collect_until(lambda: not found_on(paris, volume.markers))
        world.restart(berlin)
        volume.assert_copy(api, catalog(world)[volume.name])


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("nfs-cp"), reason="needs libnfs-utils")
def test_an_excluded_region_deletes_its_journal_of_changes_over_nfs(tmp_path):
    world, name = Regions(tmp_path, [*INSIDE, OUTSIDE], garbage_grace_s=4), uuid.uuid4().hex
    outside = world.nodes[-1]
    outside.config["nfs"] = {"port": 7449, "squash": "none"}
    (tmp_path / "empty").touch()
    with world:
        world.cli("volume", "create", "data")
        copy = ["nfs-cp", tmp_path / "empty", f"nfs://{outside.host}/volumes/data+rw/{name}?version=4&nfsport=7449"]
        wait_for(lambda: subprocess.run(copy, timeout=60, check=False).returncode == 0)
        wait_for(lambda: name in world.cli("volume", "ls", "data").stdout)
        world.cli("volume", "regions", "data", "--replicate-to", ",".join(INSIDE), "--wait")
        wait_for(lambda: "over NFS" not in world.cli("gc").stderr and not found_on(outside, {name.encode()}))


@pytest.mark.long
def test_impossible_rules_change_nothing(world, volume):
    def state():
        return set(catalog(world)), world.json("volume", "regions", volume.name)

    before = state()
    for options, word in {
        "--replicate-to berlin,atlantis": "atlantis",
        "--on-demand atlantis": "atlantis",
        "--replicate-to berlin,paris --on-demand paris": "paris",
        "--on-demand berlin,paris,ohio": "no region",
        "--replicate-to berlin --home ohio": "home",
        "--on-demand ohio --home ohio": "home",
    }.items():
        assert_refused(world.cli("volume", "create", "impossible", *options.split(), check=False), word)
        assert_refused(world.cli("volume", "regions", volume.name, *options.split(), check=False), word)
    api, existing = world.api(world.nodes[0]), {"kind": "volume", "name": volume.name, "mode": "create_if_missing"}
    api("POST", "/filesystems", json={**existing, "replicate_to": INSIDE})
    for fields in [existing, {"kind": "nfs", "name": "impossible"}]:
        assert api.http.post("/filesystems", json={**fields, "replicate_to": ["berlin"]}).is_client_error
    assert state() == before
