"""The CSI driver's gRPC services, called as the kubelet calls them, with real mounts."""

import json
import os
import random
import socket
import stat
import uuid

import grpc
import pytest

import csi_client
from clusters import wait_for
from csi_client import encode, entries
from kubelets import PUBLISH, Kubelet, fails
from mounts import LOCAL_NODE, MIB, assert_read_only, files_in, is_mounted, run, together
from tiers import count

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the CSI mounter needs root")

USER, COLLEAGUE, GROUP = 54321, 54322, 2000


@pytest.fixture(scope="module")
def shared_kubelet(cluster, nodes):
    with Kubelet(cluster, nodes[LOCAL_NODE].address) as running:
        yield running


@pytest.fixture
def kubelet(shared_kubelet):
    """No test may leave a mount process or a copy of the token behind, even with a request that failed."""
    yield shared_kubelet
    shared_kubelet.unpublish_all()
    wait_for(lambda: not shared_kubelet.mounter.children())
    token = shared_kubelet.cluster.token
    assert token not in shared_kubelet.logs()
    assert [path for path, content in files_in(shared_kubelet.state).items() if token.encode() in content] == []


def test_registration_and_identity(cluster, kubelet):
    call = kubelet.call
    registration, plugin = call("GetInfo"), call("GetPluginInfo")
    assert (registration.type, registration.name, plugin.name) == ("CSIPlugin", "csi.atoll.storage", "csi.atoll.storage")
    # An empty endpoint means the registration socket.
    assert registration.endpoint in ("", str(kubelet.driver.socket))
    assert "1.0.0" in registration.supported_versions
    call("NotifyRegistrationStatus", plugin_registered=True)
    assert plugin.vendor_version and plugin.vendor_version in cluster.cli("--version").stdout
    assert [(each.service.type, each.volume_expansion.type) for each in call("GetPluginCapabilities").capabilities] == [(1, 0), (0, 1)]
    probe = call("Probe")
    assert probe.ready.value or not probe.HasField("ready")
    assert call("NodeGetInfo").node_id == "machine-1"
    capabilities = sorted(capability.rpc.type for capability in call("NodeGetCapabilities").capabilities)
    assert capabilities == [
        csi_client.GET_VOLUME_STATS,
        csi_client.VOLUME_CONDITION,
        csi_client.NODE_ACCESS_MODES,
        csi_client.VOLUME_MOUNT_GROUP,
    ]
    for path in ["/csi.v1.Controller/CreateVolume", "/csi.v1.Node/NodeStageVolume", "/csi.v0.Identity/Probe"]:
        with fails("UNIMPLEMENTED"):
            call.send(path, b"")


def test_options_change_the_registration(cluster, nodes):
    with Kubelet(cluster, nodes[LOCAL_NODE].address, "--driver-name", "other.example", "--kubelet-socket", "/host/csi.sock") as kubelet:
        registration = kubelet.call("GetInfo")
        assert (registration.name, registration.endpoint) == ("other.example", "/host/csi.sock")
        assert kubelet.call("GetPluginInfo").name == "other.example"


def test_a_refused_registration_ends_the_driver_and_the_probes_notice(cluster, nodes):
    with Kubelet(cluster, nodes[LOCAL_NODE].address) as kubelet:

        def probes():
            targets = [[kubelet.driver.socket], [kubelet.mounter.socket, "--mounter"]]
            return [cluster.cli("csi", "probe", "--socket", *target, check=False).returncode for target in targets]

        assert probes() == [0, 0]
        kubelet.call("NotifyRegistrationStatus", plugin_registered=False, error="no such CSIDriver")
        assert kubelet.driver.process.wait(timeout=60) == 1 and "no such CSIDriver" in kubelet.logs()
        kubelet.mounter.kill()
        assert probes() == [1, 1]


def test_a_refused_mount_option_is_not_shown(kubelet, volume):
    with fails("INVALID_ARGUMENT", "mount option") as raised:
        kubelet.publish(volume.name, flags=["password=hunter2"])
    assert "hunter2" not in raised.value.details() + kubelet.logs()


def test_a_mode_that_is_set_through_an_acl_reads_back(kubelet, filesystem):
    """`cp -p` sets it that way."""
    pod = kubelet.publish(filesystem.name, kind=filesystem.kind, group=GROUP)
    script = "echo secret >key; setfacl --set u::rw,g::-,o::- key; stat -c %a key"
    assert pod.shell(script, user=USER, group=GROUP).stdout == "600\n"


@pytest.mark.quick_cases(2)
@pytest.mark.parametrize("group", [GROUP, USER])
def test_a_mode_that_a_program_sets_reads_back_in_later_pods(kubelet, filesystem, group):
    first = kubelet.publish(filesystem.name, kind=filesystem.kind, group=group)
    script = (
        "umask 022; mkdir shared changed; touch shared/file key; chmod 700 changed; chmod 600 key; umask 077; mkdir -m 700 made; sync ."
    )
    assert first.shell(script, user=USER, group=group).stderr == ""
    for pod in (first, kubelet.publish(filesystem.name, kind=filesystem.kind, group=group)):
        assert pod.shell("stat -c %a changed key made shared shared/file", user=USER, group=group).stdout.split() == [
            "700",
            "600",
            "700",
            "775",
            "664",
        ]
        assert pod.shell("echo more >>shared/file", user=COLLEAGUE, group=group).returncode == 0
        assert pod.shell("ls changed", user=COLLEAGUE, group=group).returncode != 0


def test_a_write_that_drops_a_set_id_bit_stores_no_wider_mode(kubelet, volume):
    volume.api("PUT", f"{volume.url}/files/program", content=b"", permissions=0o2700, wait="all")
    assert kubelet.publish(volume.name, group=GROUP).shell("echo >>program; sync .", user=USER, group=GROUP).stderr == ""
    [stored] = volume.api("GET", f"{volume.url}/tree/program").json()["entries"]
    assert (stored["group"], stored["permissions"]) == (0, 0o700)


@pytest.mark.parametrize("path", [None, "a/b"])
def test_owner_and_mode_apply_to_what_the_driver_creates(kubelet, path):
    pod = kubelet.publish(f"owned-{uuid.uuid4().hex[:8]}", create="true", subPath=path, owner=f"{USER}:{GROUP}", mode="750")
    assert pod.shell("touch file; stat -c '%u %g %a' .", user=USER, group=USER).stdout == f"{USER} {GROUP} 750\n"


def test_sync_under_a_bind_mount_commits_and_names_the_pod(kubelet, volume, tmp_path):
    pod = kubelet.publish(volume.name, commitEvery=0)
    (pod.path / "sub dir/inner").mkdir(parents=True)
    script = 'mount --bind "$0/sub dir" "$1"; printf 1 >"$1/file"; sync "$1/$2"'
    run("unshare", "--mount", "sh", "-ec", script, pod.path, tmp_path, "inner")
    assert volume.published() == {}
    run("unshare", "--mount", "sh", "-ec", script, pod.path, tmp_path, "")
    assert volume.published() == {"sub dir/file": b"1"}
    assert volume.handle.history()[0].message == "sync (pod default/job)"


def test_calls_are_idempotent_and_unpublish_commits(kubelet, filesystem):
    manual = 0 if filesystem.kind == "volume" else None
    # A Secret that is made from a file ends with a newline.
    pod = kubelet.publish(filesystem.name, kind=filesystem.kind, commitEvery=manual, token=filesystem.token(write=True) + "\n")
    (pod.path / "last").write_bytes(b"last")
    processes = kubelet.mounter.children()
    pod.publish()
    pod.publish(volume_context=pod.request["volume_context"][::-1], secrets=entries({"token": kubelet.cluster.token}))
    for changes in [{"readonly": True}, {"volume_context": entries({**pod.attributes, "readOnly": "true"})}]:
        with fails("ALREADY_EXISTS"):
            pod.publish(**changes)
    assert kubelet.mounter.children() == processes
    assert files_in(pod.path) == {"last": b"last"}
    assert filesystem.kind == "nfs" or filesystem.published() == {}

    pod.unpublish()
    assert filesystem.published() == {"last": b"last"}
    pod.unpublish()


def test_other_users_cannot_read_the_token_or_call_the_sockets(kubelet, volume):
    pod = kubelet.publish(volume.name)
    assert stat.S_IMODE(kubelet.state.stat().st_mode) == 0o700
    assert not any(daemon.socket.stat().st_mode & stat.S_IWOTH for daemon in (kubelet.driver, kubelet.mounter))
    for child in kubelet.mounter.children():
        with open(f"/proc/{child}/cmdline") as arguments:
            assert kubelet.cluster.token not in arguments.read()
    assert os.statvfs(pod.path).f_flag & (os.ST_NOSUID | os.ST_NODEV) == os.ST_NOSUID | os.ST_NODEV


@pytest.mark.parametrize("kind", ["volume", "nfs"])
@pytest.mark.long(kind="nfs")
def test_two_pods_create_a_file_system_and_a_sub_path_at_once(cluster, nodes, kubelet, kind):
    environment = f"team-{uuid.uuid4().hex[:8]}"
    nodes[LOCAL_NODE]("POST", "/environments", json={"name": environment})
    pods = [kubelet.volume("new", kind=kind, environment=environment, create="true", subPath="runs/é 1", group=GROUP) for _ in range(2)]
    together(*(pod.publish for pod in pods))
    for number, pod in enumerate(pods):
        assert pod.shell(f"echo result > {number}", user=USER, group=GROUP).stderr == ""
    together(*(pod.unpublish for pod in pods))
    listed = cluster.json(kind, "ls", "new", "/runs/é 1", "--env", environment)["entries"]
    assert sorted(entry["filename"] for entry in listed) == ["/runs/é 1/0", "/runs/é 1/1"]


def test_each_way_to_request_read_only(kubelet, volume):
    volume.put({"models/file": b"content", "hidden": b""})
    token = volume.token(write=False)
    for options in [{"readOnly": "true"}, {"readonly": True}, {"access": csi_client.MULTI_NODE_READER_ONLY}]:
        pod = kubelet.publish(volume.name, token=token, subPath="/models", **options)
        assert files_in(pod.path) == {"file": b"content"}
        assert_read_only(pod.path)


def test_version_stays_and_follow_moves(kubelet, volume):
    first, second, third = (volume.put({"model": content}) for content in (b"1", b"2", b"3"))
    volume.tag("prod", second)
    token = volume.token(write=False)
    choices = [{"version": first}, {"version": "prod"}, {"follow": "prod"}, {"follow": "true"}]
    pods = [kubelet.volume(volume.name, token=token, **choice) for choice in choices]
    together(*(pod.publish for pod in pods))

    def models():
        return b"".join((pod.path / "model").read_bytes() for pod in pods)

    assert models() == b"1223"
    volume.put({"model": b"4"})
    volume.tag("prod", third)
    wait_for(lambda: models() == b"1234")
    for pod in pods:
        pod.publish()
        assert_read_only(pod.path)
    assert models() == b"1234"


def test_pods_with_passthrough_share_one_warm_copy(kubelet, volume):
    volume.tag("prod", volume.put({"model": b"old"}))
    pods = [kubelet.publish(volume.name, follow="prod", passthrough="true", warm="true") for _ in range(2)]
    model = random.randbytes(3 * MIB)
    volume.tag("prod", volume.put({"model": model}))
    wait_for(lambda: all((pod.path / "model").stat().st_size == len(model) for pod in pods))
    reports = [json.loads(os.getxattr(pod.path, "system.atoll.statistics")) for pod in pods]
    if reports[0]["passthrough"]["active"]:
        assert sum(report["passthrough"]["fetchedBytes"] for report in reports) == len(model)
    assert sum(map(len, files_in(kubelet.cache).values())) >= len(model)
    assert all((pod.path / "model").read_bytes() == model for pod in pods)
    for attribute, missing in [("passthrough", "readOnly"), ("warm", "follow")]:
        with fails("INVALID_ARGUMENT", attribute, missing):
            kubelet.publish(volume.name, **{attribute: "true"})


def test_commit_every_commits_in_the_background(kubelet, volume):
    (kubelet.publish(volume.name, commitEvery=1).path / "file").write_bytes(b"content")
    wait_for(lambda: volume.published() == {"file": b"content"})


def test_unprivileged_pods_commit_reload_and_tag_their_own_snapshots(kubelet, volume):
    volume.api("PUT", f"{volume.url}/files/private", content=b"root ", permissions=0o600, wait="all")
    writer, reader = (kubelet.publish(volume.name, group=GROUP, commitEvery=0) for _ in range(2))

    def succeed(pod, user, script):
        result = pod.shell(script, user=user, group=GROUP)
        assert result.returncode == 0, result.stderr

    succeed(writer, USER, "umask 077; mkdir out; printf 1 > out/model; printf user >> private; $ATOLL volume commit $PWD")
    assert volume.published() == {"private": b"root user", "out/model": b"1"}
    assert files_in(reader.path) == {"private": b"root "}
    succeed(reader, COLLEAGUE, "$ATOLL volume reload $PWD; printf 2 >> out/model; $ATOLL volume tag $PWD prod")
    assert volume.published(volume.tags()["prod"])["out/model"] == b"12"
    assert (writer.path / "out/model").read_bytes() == b"1"

    for script in ["cat private", "touch new", "$ATOLL volume tag $PWD other"]:
        assert writer.shell(script, user=COLLEAGUE, group=GROUP + 1).returncode == 1
    assert list(volume.tags()) == ["prod"]
    shown, [stored] = (writer.path / "private").stat(), volume.api("GET", f"{volume.url}/tree/private").json()["entries"]
    assert (shown.st_gid, stat.S_IMODE(shown.st_mode)) == (GROUP, 0o660)
    assert (stored["group"], stored["permissions"]) == (0, 0o600)


@pytest.mark.parametrize("kind", ["volume", "nfs"])
@pytest.mark.long(kind="nfs")
def test_statistics_show_usage_and_quota(kubelet, create, kind):
    filesystem = create(kind, "--quota-bytes", "64MiB")
    filesystem.api("PUT", f"{filesystem.url}/files/data", content=random.randbytes(MIB))
    pod = kubelet.publish(filesystem.name, kind=kind)
    statistics = pod.statistics()
    usage = {entry.unit: entry for entry in statistics.usage}
    space, inodes = usage[csi_client.BYTES], usage[csi_client.INODES]
    assert (space.total, space.used, space.available) == (64 * MIB, MIB, 63 * MIB)
    assert inodes.used in (1, 2) and inodes.available == inodes.total - inodes.used > 0
    assert statistics.HasField("volume_condition") and not statistics.volume_condition.abnormal
    pod.unpublish()
    with fails("NOT_FOUND"):
        pod.statistics()


def test_pods_share_the_disk_cache(nodes, kubelet, volume):
    content, node = random.randbytes(2 * MIB), nodes[LOCAL_NODE]
    volume.put({"model": content})

    def chunk_reads():
        lines = node("GET", f"http://{node.address}/metrics").text.splitlines()
        return sum(float(line.split()[1]) for line in lines if line.startswith(("atoll_chunk_cache_hits", "atoll_chunk_cache_misses")))

    def chunk_reads_of_a_new_pod():
        pod, before = kubelet.publish(volume.name), chunk_reads()
        assert (pod.path / "model").read_bytes() == content
        return chunk_reads() - before

    assert chunk_reads_of_a_new_pod() > 0
    # The cache is filled in the background.
    assert any(chunk_reads_of_a_new_pod() == 0 for _ in range(5))
    assert sum(map(len, files_in(kubelet.cache).values())) >= len(content)


def test_a_wrong_attribute_or_token_is_reported_in_one_line(kubelet, create, volume):
    volume.put({"file": b""})
    share, reader = create("nfs"), volume.token(write=False)
    cases = {
        "INVALID_ARGUMENT": [
            ({"name": None}, "name"),
            ({"name": "two\nlines"}, "name"),
            ({"subpath": "x"}, "subpath"),
            ({"größe%20": "1"}, "größe%20"),
            ({"kind": "disk"}, "kind"),
            ({"create": "maybe"}, "create"),
            ({"readOnly": "maybe"}, "readOnly"),
            ({"subPath": "../x"}, "subPath"),
            ({"version": "-1"}, "version"),
            ({"follow": "a b"}, "follow"),
            ({"version": 1, "follow": "true"}, "follow"),
            *(({"commitEvery": value}, "commitEvery") for value in ("soon", "-1", "1,5", "nan", "1e400")),
            ({"name": share.name, "kind": "nfs", "version": 1}, "version"),
            ({"name": share.name, "kind": "nfs", "follow": "true"}, "follow"),
            ({"owner": "root"}, "owner"),
            ({"mode": "999"}, "mode"),
            ({"id": share.id}, "id"),
            ({"flags": ["nonsense"]}, "mount"),
            ({"group": "staff"}, "staff"),
            ({"token": ""}, "token"),
        ],
        "UNAUTHENTICATED": [({"token": "at-" + "0" * 64}, "token")],
        "PERMISSION_DENIED": [({"token": reader}, "readOnly"), ({"token": reader, "name": "absent", "create": "true"}, "token")],
        "NOT_FOUND": [
            *(({key: "absent"}, "absent") for key in ("name", "environment", "version", "follow", "subPath")),
            ({"version": 99}, "99"),
        ],
        None: [({"name": share.name}, share.name), ({"subPath": "file"}, "file"), ({"token": share.token(write=True)}, volume.name)],
    }
    for code, requests in cases.items():
        for options, word in requests:
            pod = kubelet.volume(**{"name": volume.name, **options})
            with fails(code, word) as raised:
                pod.publish()
            assert (options.get("token") or kubelet.cluster.token) not in raised.value.details()
            assert not is_mounted(pod.path)
    # The kubelet retries with the corrected Secret.
    pod.publish(secrets=entries({"token": kubelet.cluster.token}))
    assert files_in(pod.path) == {"file": b""}


def test_an_incomplete_request_is_refused(kubelet, volume):
    pod = kubelet.volume(volume.name)
    block = {"block": {}, "access_mode": {"mode": csi_client.MULTI_NODE_MULTI_WRITER}}
    missing = [{field: None} for field in ("volume_id", "target_path", "volume_capability", "secrets")]
    for changes in [*missing, {"target_path": "relative"}, {"volume_capability": block}]:
        with fails("INVALID_ARGUMENT"):
            pod.publish(**changes)
    for method, field in [("NodeUnpublishVolume", "target_path"), ("NodeGetVolumeStats", "volume_path")]:
        for fields in [{"volume_id": "data"}, {field: str(pod.path)}]:
            with fails("INVALID_ARGUMENT"):
                kubelet.call(method, **fields)


def test_unknown_fields_and_any_field_order_are_accepted(kubelet, volume):
    pod = kubelet.volume(volume.name)
    # Field 100 as a varint, 64 bits, a string that is larger than an HTTP/2 window, and 32 bits.
    unknown = b"\xa0\x06\xff\x01" + b"\xa1\x06" + bytes(8) + b"\xa2\x06\x80\x80\x04" + bytes(1 << 16) + b"\xa5\x06" + bytes(4)
    overridden = encode("Publish", volume_id="other", volume_context=entries({"name": "absent"}))
    fields = [encode("Publish", **{name: value}) for name, value in reversed(pod.request.items())]
    kubelet.call.send(PUBLISH, b"".join([overridden, unknown, *fields]))
    assert is_mounted(pod.path)
    pod.publish()


def test_malformed_messages_fail_only_their_own_call(kubelet, volume):
    pod, generator = kubelet.volume(volume.name), random.Random(1)
    valid = encode("Publish", **pod.request)
    endings = {
        "truncated key": b"\x80",
        "truncated varint": b"\x30\x80",
        "overlong varint": b"\x30" + b"\xff" * 10 + b"\x01",
        "truncated string": b"\x0a\x05ab",
        "largest signed length": b"\x0a" + b"\xff" * 8 + b"\x7f",
        "largest length": b"\x0a" + b"\xff" * 9 + b"\x01",
        "truncated 64 bits": b"\xa1\x06\x00",
        "wire type 7": b"\x0f",
        "field 0": b"\x00\x00",
        "invalid UTF-8": b"\x0a\x01\xff",
        "truncated map entry": b"\x42\x02\x0a\x05",
        "deep groups": b"\x7b" * 50_000,
    }
    bodies = {name: valid + ending for name, ending in endings.items()}
    # Without a token, no mutation can be a valid request for some other target.
    incomplete = encode("Publish", **{**pod.request, "secrets": None})
    for _ in range(count(quick=100, long=5_000)):
        offset = generator.randrange(len(incomplete))
        mutated = incomplete[:offset] + generator.randbytes(2) + generator.choice([b"", incomplete[offset + 2 :]])
        bodies[mutated.hex()] = mutated

    with kubelet.call.connect() as channel:
        for name, body in bodies.items():
            code = channel.unary_unary(PUBLISH).future(body, timeout=60).code()
            assert code in (grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.INTERNAL), name
        with fails("RESOURCE_EXHAUSTED"):
            channel.unary_unary(PUBLISH)(bytes(8 * MIB), timeout=60)
        for messages in ([], [valid, valid]):
            with fails(None):
                channel.stream_unary(PUBLISH)(iter(messages), timeout=60)
    for daemon in (kubelet.driver, kubelet.mounter):
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(str(daemon.socket))
            connection.sendall(b"GET / HTTP/1.1\r\nhost: localhost\r\n\r\n")
    assert not is_mounted(pod.path)
    pod.publish()
