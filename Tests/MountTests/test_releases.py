"""Releases: tagging what a mount shows, the history of a tag, rollback, and followers."""

import json
import signal

import pytest

import atoll
import storage
from atoll.exception import ConflictError, NotFoundError, TimeoutError, VolumeConflictError
from clusters import running_cluster, wait_for
from http_api import apis
from mounts import LOCAL, MANUAL, THIRD, assert_refused, bearer, files_in, run


def test_if_unchanged_tags_exactly_what_the_mount_shows(cluster, volume):
    volume.put({"model": b"whole"})
    point = volume.mount(*MANUAL)
    (point / "first").write_bytes(b"own")
    assert cluster.cli("volume", "tag", point, "own", "--if-unchanged").stderr == ""
    torn = volume.put({"model": b"torn"})
    # The other commit is newer than all that the mount shows.
    assert cluster.json("volume", "tag", point, "own", "--if-unchanged")["version"] == torn - 1

    (point / "note").write_bytes(b"approved")
    for _ in range(2):
        refused = cluster.cli("volume", "tag", point, "prod", "--if-unchanged", check=False)
        assert refused.returncode == 1 and f"v{torn} " in refused.stderr and "/model" in refused.stderr
    with pytest.raises(VolumeConflictError, match="/model"):
        atoll.VolumeMount(point).tag("prod", if_unchanged=True)
    assert "prod" not in volume.tags()

    assert "/model" in cluster.cli("volume", "tag", point, "unchecked").stderr
    with pytest.warns(UserWarning, match="/model"):
        atoll.VolumeMount(point).tag("unchecked")
    cluster.cli("volume", "reload", point)
    cluster.cli("volume", "tag", point, "prod", "--if-unchanged")
    assert volume.published(volume.tags()["prod"]) == files_in(point) == {"model": b"torn", "first": b"own", "note": b"approved"}


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("change", ["mv a b", "mv d e", "ln a c", "mkdir e", "rmdir d", "chmod 700 d"])
def test_if_unchanged_refuses_a_commit_that_changes_no_content(cluster, volume, change):
    other = volume.mount(*MANUAL)
    run("sh", "-ec", "echo a >a; echo b >b; mkdir d; sync .", cwd=other)
    point = volume.mount(*MANUAL)
    run("sh", "-ec", f"{change}; sync .", cwd=other)
    (point / "note").write_bytes(b"approved")
    assert_refused(cluster.cli("volume", "tag", point, "prod", "--if-unchanged", check=False), "does not show")


def test_a_rollback_waits_for_a_follower_that_has_seen_neither_move(cluster, volume):
    volume.tag("prod", volume.put({"model": b"1"}))
    _, process = volume.mount_in_foreground("--follow", "prod")
    wait_for(lambda: volume.handle.followers().followers)
    process.send_signal(signal.SIGSTOP)
    try:
        volume.tag("prod", volume.put({"model": b"2"}))
        with pytest.raises(TimeoutError, match="has not seen the move"):
            volume.handle.rollback_tag("prod", wait="followers", timeout=0.5)
    finally:
        process.send_signal(signal.SIGCONT)
    volume.handle.tag("prod", "prod", wait="followers")


def test_if_unchanged_refuses_after_the_other_commit_was_dropped(cluster, create):
    volume = create("volume", "--keep-versions", 1)
    point = volume.mount(*MANUAL)
    volume.put({"model": b"torn"})
    (point / "note").write_bytes(b"approved")
    assert_refused(cluster.cli("volume", "tag", point, "prod", "--if-unchanged", check=False), "does not show")


def test_a_tag_has_a_history_and_rolls_back_to_a_version_that_retention_kept(cluster, create):
    volume = create("volume", "--keep-versions", 1)
    first = volume.put({"model": b"1"})
    volume.api("PUT", f"{volume.url}/tags/prod", json={}, client="ci", headers=bearer(volume.token(write=True)))
    assert_refused(cluster.cli("volume", "tag", volume.name, "prod", "--rollback", check=False), "no recorded version")
    with pytest.raises(NotFoundError):
        volume.handle.rollback_tag("prod")
    point = volume.mount(*MANUAL, "--client-name", "pod a/b")
    (point / "model").write_bytes(b"2")
    assert f"previous version is v{first}" in cluster.cli("volume", "tag", point, "prod").stdout
    assert volume.handle.history()[0].message == "tag prod (pod a/b)"
    second = volume.tags()["prod"]
    volume.put({"model": b"3"})

    assert_refused(cluster.cli("volume", "tag", volume.name, "prod", "--rollback", "--if-at", first, check=False), f"v{second}")
    with pytest.raises(ConflictError):
        volume.handle.rollback_tag("prod", if_version=first)
    for method, path in [("POST", "prod/rollback"), ("PUT", "prod")]:
        volume.api(method, f"{volume.url}/tags/{path}?if_version={first}", json={}, expect=400)
    volume.api("POST", f"{volume.url}/tags/prod/rollback", json={}, headers=bearer(volume.token(write=False)), expect=403)
    assert cluster.json("volume", "tag", volume.name, "prod", "--rollback") == {
        "name": "prod",
        "version": first,
        "previous_version": second,
    }
    assert volume.published(first) == {"model": b"1"}
    assert volume.handle.rollback_tag("prod") == second
    volume.handle.delete_tag("prod")

    moves = volume.handle.tag_history("prod")[::-1]
    steps = [(None, first), (first, second), (second, first), (first, second), (second, None)]
    assert [(move.from_version, move.to_version) for move in moves] == steps
    assert [move.client for move in moves[:2]] == ["ci", "pod a/b"] and all("@" in move.client for move in moves[2:])
    assert moves[0].token.startswith("token-") and moves[1].token == "admin"
    assert "pod a/b" in cluster.cli("volume", "tags", volume.name, "prod", "--history").stdout
    assert cluster.json("volume", "tags", volume.name, "other", "--history") == {"moves": []}


def test_a_missing_tag_exits_as_not_found(cluster, volume):
    assert cluster.cli("volume", "ls", volume.name, "--at", "prod", check=False).returncode == 1


def test_the_advice_of_create_works_for_chosen_regions(cluster, volume, tmp_path):
    name = f"{volume.name}-narrow"
    [advice] = [line for line in cluster.cli("volume", "create", name, "--replicate-to", THIRD).stdout.splitlines() if " put " in line]
    (tmp_path / "file").touch()
    cluster.cli(*advice.replace("./file", str(tmp_path / "file")).split()[1:])
    cluster.cli("volume", "delete", name, "--yes")


@pytest.mark.long
def test_a_release_waits_for_its_followers_and_names_one_that_is_stuck(cluster, volume):
    first = volume.put({"model": b"1"})
    volume.tag("prod")
    near = volume.mount("--follow", "prod", "--client-name", "near")
    far, process = volume.mount_in_foreground("--follow", "prod", "--client-name", "far", region=THIRD)
    volume.mount("--follow", "--client-name", "newest")

    def listed():
        status = cluster.json("volume", "status", volume.name)
        return sorted((each["name"], each["region"], each["tag"], each["version"]) for each in status["followers"])

    wait_for(lambda: listed() == [("far", THIRD, "prod", first), ("near", LOCAL, "prod", first), ("newest", LOCAL, None, first)])
    writer = volume.mount(*MANUAL)
    (writer / "model").write_bytes(b"2")
    assert "All 2 followers" in cluster.cli("volume", "tag", writer, "prod", "--wait", "followers").stdout
    assert files_in(near) == files_in(far) == {"model": b"2"}
    assert "near" in cluster.cli("volume", "status", writer).stdout

    process.send_signal(signal.SIGSTOP)
    try:
        result = cluster.cli(
            "volume", "tag", volume.name, "prod", "--rollback", "--wait", "followers", "--timeout", 8, "--json", check=False
        )
        assert result.returncode == 1 and f"far in {THIRD} is on v{first + 1}" in result.stderr
        assert json.loads(result.stdout)["version"] == first
        with pytest.raises(TimeoutError, match="far in"):
            volume.handle.tag("prod", first, wait="followers", timeout=0.5)
    finally:
        process.send_signal(signal.SIGCONT)
    volume.handle.tag("prod", first, wait="followers")
    assert files_in(near) == files_in(far) == {"model": b"1"}
    atoll.VolumeMount(writer).tag("prod", wait="followers")
    assert files_in(far) == {"model": b"2"}
    cluster.cli("unmount", far)
    assert [each.name for each in volume.handle.followers("prod").followers] == ["near"]


@pytest.mark.long
def test_a_region_that_is_cut_off_fails_the_wait(cluster, volume, faults):
    volume.tag("prod", volume.put({"model": b"1"}))
    point = volume.mount("--follow", "prod")
    second = volume.put({"model": b"2"})
    faults.isolate(LOCAL)
    result = cluster.cli("volume", "tag", volume.name, "prod", "--wait", "followers", "--timeout", 20, check=False)
    assert_refused(result, f"followers in {LOCAL} are unknown")
    faults.restart_node()
    # The node has forgotten its followers, and cannot know whether all have reported again.
    assert volume.handle.followers().unknown_regions == (LOCAL,)
    assert volume.handle.tag("prod", second, wait="followers") == second
    assert files_in(point) == {"model": b"2"}


@pytest.mark.long
@pytest.mark.parametrize("fault", ["kill", pytest.param("pause", marks=pytest.mark.long)])
def test_the_followers_of_a_lost_node_are_still_waited_for(cluster, tmp_path, fault):
    with running_cluster(tmp_path / "cluster", regions=[LOCAL], nodes_per_region=3) as own:
        lost, other = own.nodes[2], own.nodes[0]
        volume = atoll.Volume.from_name("models", create_if_missing=True, client=atoll.Client(other["endpoints"]["http"], own.token))
        first, second = (storage.put(volume, {"model": content}, wait="all").version for content in (b"1", b"2"))
        volume.tag("prod", first)
        report = {"id": "web", "name": "web", "region": LOCAL, "tag": "prod", "version": first, "sequence": 1}
        with apis(own) as nodes:
            nodes[lost["id"]]("POST", f"/filesystems/{volume.object_id}/followers", json=report, expect=204)
            assert len(volume.followers().followers) == 1
            own.cli("fault", fault, lost["name"])
            try:
                wait_for(lambda: "dead" in [member["status"] for member in nodes[other["id"]]("GET", "/members").json()["members"]])
                with pytest.raises(TimeoutError, match=f"{LOCAL} are unknown"):
                    volume.tag("prod", second, wait="followers", timeout=1)
                if fault == "kill":
                    own.cli("node", "remove", lost["name"], "--force", "--yes")
                    assert volume.followers().unknown_regions == (LOCAL,)
                else:
                    assert volume.tag("prod", second, wait="followers", timeout=120) == second
            finally:
                own.cli("fault", "resume", lost["name"], check=False)


@pytest.mark.long
def test_a_follower_also_reports_to_the_other_nodes_of_its_region(cluster, tmp_path):
    with running_cluster(tmp_path / "cluster", regions=[LOCAL], nodes_per_region=3) as own, apis(own) as nodes:
        volume = atoll.Volume.from_name("models", create_if_missing=True, client=own.client()).hydrate()
        (tmp_path / "mount").mkdir()
        own.cli("mount", "volume/models", tmp_path / "mount", "--follow")
        try:
            url = f"/filesystems/{volume.object_id}/followers"
            wait_for(lambda: all(api("GET", url, local="true").json()["followers"] for api in nodes.values()))
        finally:
            own.cli("unmount", tmp_path / "mount")
        assert volume.followers().followers == ()
