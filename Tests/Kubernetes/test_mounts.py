"""Unprivileged pods mount both kinds through the CSI driver."""

import hashlib
import json
import os
import re

import pytest

from kube import ROOT, on_machine, wait_for
from releases import IMAGE
from sidecars import Sidecars
from workloads import GROUP, IDLE, inline, pod_spec


def test_deployment_serves_the_model_that_a_job_tags(apps, nodes):
    def train(model, then="atoll volume tag /data production --if-unchanged --wait followers"):
        apps.run_job(model, inline("served", create="true"), f"printf {model} >/data/model; {then}")

    def served():
        addresses = [pod["status"]["podIP"] for pod in apps.get("pods", "--selector=app=server")["items"]]
        return [on_machine("busybox", "wget", "-qO-", f"http://{address}:8080/model", check=False).stdout for address in addresses]

    train("first")
    labels = {"app": "server"}
    spec = pod_spec(inline("served", follow="production"), f"httpd -p 8080 -h /data; {IDLE}", image="localhost/busybox:1", restart="Always")
    template = {"metadata": {"labels": labels}, "spec": spec}
    apps.create("Deployment", "server", "apps/v1", spec={"replicas": 2, "selector": {"matchLabels": labels}, "template": template})
    apps.wait_for_rollout("deployment/server")
    wait_for(lambda: served() == ["first"] * 2)
    servers = apps.containers("--selector=app=server")
    apps.start("pinned", inline("served", version="production"))
    apps.start("newest", inline("served", follow="true"))

    train("untagged", then="sync /data")
    wait_for(lambda: apps.shell("newest", "cat /data/model").stdout == "untagged")
    assert served() == ["first"] * 2

    train("second")
    assert served() == ["second"] * 2
    followers = json.loads(nodes.cli("volume", "status", "served", "--json").stdout)["followers"]
    assert sorted(each["name"] for each in followers if each["tag"]) == [f"pod {apps.name}/{pod}" for pod in sorted(servers)]
    assert f"pod {apps.name}/second-" in nodes.cli("volume", "tags", "served", "--history").stdout
    assert f"pod {apps.name}/untagged-" in nodes.cli("volume", "history", "served").stdout

    nodes.cli("volume", "tag", "served", "production", "--rollback", "--wait=followers")
    assert served() == ["first"] * 2
    assert apps.containers("--selector=app=server") == servers
    assert apps.shell("pinned", "cat /data/model").stdout == "first"


@pytest.mark.parametrize("kind", ["volume", "nfs"])
@pytest.mark.parametrize("source", ["inline", "claim"])
def test_two_pods_share_a_file_system(apps, nodes, source, kind):
    name = f"{source}-{kind}"
    volume = (inline if source == "inline" else apps.claim)(name, kind=kind, create="true")
    apps.start("one", volume)
    apps.start("two", volume, user=1001)
    apps.shell("one", "printf one >/data/file")
    if kind == "volume":
        apps.shell("one", "atoll volume commit /data")
        apps.shell("two", "test ! -e /data/file; atoll volume reload /data")
    assert apps.shell("two", "cat /data/file").stdout == "one"
    apps.kubectl("delete", "pod", "one")
    apps.shell("two", "printf ' two' >>/data/file; sync /data")
    wait_for(lambda: nodes.read(name, "/file", kind) == "one two")


@pytest.mark.parametrize("kind", ["volume", "nfs"])
def test_fs_group_grants_access_and_changes_nothing_stored(apps, kind):
    volume = inline(f"group-{kind}", kind=kind, create="true")
    apps.start("owner", volume)
    apps.shell("owner", "umask 077; printf private >/data/file; sync /data")
    assert apps.shell("owner", "stat -c '%g %a' /data/file").stdout == f"{GROUP} 660\n"
    apps.start("member", volume, user=1001, group=3000)
    assert apps.shell("member", "stat -c %g /data/file; cat /data/file").stdout == "3000\nprivate"
    apps.start("other", volume, user=1001, group=None)
    result = apps.shell("other", "stat -c %a /data/file; cat /data/file", check=False)
    assert result.stdout == "600\n" and "Permission denied" in result.stderr


def test_examples_of_the_manual_work(apps, nodes, driver):
    def example(kind):
        blocks = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/guides/kubernetes.md").read_text(), re.DOTALL)
        (text,) = (block for block in blocks if f"\nkind: {kind}\n" in block)
        text = re.sub(r"REGISTRY/\S+", f"{IMAGE['repository']}:{IMAGE['tag']}", text)
        return text.replace("namespace: default", f"namespace: {apps.name}")

    apps.kubectl("label", "namespace", apps.name, "pod-security.kubernetes.io/enforce=baseline", "--overwrite")
    for kind in ["Job", "PersistentVolumeClaim"]:
        apps.kubectl("create", "--filename=-", input=example(kind))
    apps.wait("job/train", "condition=Complete")
    assert nodes.cli("volume", "get", "models", "/model", "-", "--at=production").stdout
    wait_for(lambda: Sidecars(driver).reconcile() or apps.get("persistentvolumeclaim", "share")["status"]["phase"] == "Bound")
    apps.run_job("claimed", {"persistentVolumeClaim": {"claimName": "share"}}, "touch /data/file")


def test_sub_path_and_read_only(apps, nodes):
    apps.start("writer", inline("parts", create="true", subPath="team/a"))
    apps.shell("writer", "printf a >/data/file; sync /data")
    apps.add_token("reader", nodes.token("parts-reader", "--volume=parts"))
    volume = inline("parts", "reader", subPath="team")
    volume["csi"]["readOnly"] = True
    apps.start("reader", volume)
    result = apps.shell("reader", "cat /data/a/file; touch /data/new", check=False)
    assert result.stdout == "a" and "Read-only file system" in result.stderr


def test_sync_under_a_sub_path_commits_and_a_conflict_raises_an_event(apps, nodes):
    for pod in ("one", "two"):
        apps.start(pod, inline("appended", create="true", commitEvery="0"), subPath="logs")
    for pod in ("one", "two"):
        apps.shell(pod, f"printf {pod} >>/data/log; sync /data")
        wait_for(lambda pod=pod: nodes.read("appended", "/logs/log") == pod)
    assert "/logs/log" in wait_for(lambda: apps.events("two", "VolumeConflict"))[0]


def test_pods_share_the_disk_cache(apps, nodes):
    def cached_bytes():
        return int(on_machine("du", "--summarize", "--bytes", "/var/lib/atoll-cache").stdout.split()[0])

    size = 8 << 20
    nodes.cli("volume", "create", "cached")
    nodes.cli("volume", "put", "cached", "-", "/file", input=os.urandom(size // 2).hex())
    before = cached_bytes()
    for name in ["one", "two"]:
        apps.run_job(name, inline("cached", readOnly="true"), "cksum /data/file")
        wait_for(lambda: cached_bytes() - before >= size)
    assert cached_bytes() - before < 2 * size


def test_a_release_is_in_the_cache_when_the_pods_move_to_it(apps, nodes):
    def release():
        model = os.urandom(2 << 20).hex()
        nodes.cli("volume", "put", "warmed", "-", "/model", "--force", input=model)
        nodes.cli("volume", "tag", "warmed", "production", "--wait=followers")
        return hashlib.sha256(model.encode()).hexdigest()

    nodes.cli("volume", "create", "warmed")
    release()
    for pod in ["one", "two"]:
        apps.start(pod, inline("warmed", follow="production", warm="true", passthrough="true"))
    digest = release()
    cached = on_machine("sh", "-c", "find /var/lib/atoll-cache -path '*/files-1/*' -type f -exec sha256sum {} +").stdout
    assert cached.count(digest) == 1
    for pod in ["one", "two"]:
        assert apps.shell(pod, "sha256sum /data/model").stdout.split()[0] == digest
        statistics = json.loads(apps.shell(pod, "atoll mount stats /data --total --json").stdout)
        assert statistics["passthrough"]["active"], statistics


def test_kubelet_reports_statistics(apps):
    def statistics():
        pods = json.loads(apps.kubectl("get", "--raw", "/api/v1/nodes/node/proxy/stats/summary").stdout)["pods"]
        volumes = [volume for pod in pods if pod["podRef"]["namespace"] == apps.name for volume in pod.get("volume", [])]
        return [volume for volume in volumes if 3_000_000 <= volume["usedBytes"] < 4_000_000]

    apps.start("measured", apps.claim("measured", create="true"))
    apps.shell("measured", "head -c 3000000 /dev/urandom >/data/file; sync /data")
    [volume] = wait_for(statistics)
    assert volume["pvcRef"]["name"] == "measured"
    assert 0 < volume["availableBytes"] < volume["capacityBytes"] and volume["inodesUsed"] > 0


def test_mistakes_appear_as_one_line_in_the_events(apps, nodes):
    nodes.cli("volume", "create", "exists")
    tokens = {"wrong": "not-a-valid-secret", "reader": nodes.token("exists-reader", "--volume=exists")}
    for secret, token in tokens.items():
        apps.add_token(secret, token)
    apps.create("Secret", "empty")
    mistakes = {
        "name": (inline("missing"), "NotFound", "missing"),
        "tag": (inline("exists", follow="unreleased"), "NotFound", "unreleased"),
        "token": (inline("exists", "wrong"), "Unauthenticated", "token"),
        "no-token": (inline("exists", "empty"), "InvalidArgument", "token"),
        "access": (inline("exists", "reader"), "PermissionDenied", "readOnly"),
        "attribute": (inline("exists", folow="true"), "InvalidArgument", "folow"),
        "value": (inline("exists", kind="disk"), "InvalidArgument", "disk"),
    }
    for pod, (volume, _, _) in mistakes.items():
        apps.create("Pod", pod, spec=pod_spec(volume))
    for pod, (_, code, word) in mistakes.items():
        [message] = wait_for(lambda pod=pod: [message for message in apps.events(pod, "FailedMount") if "rpc error" in message])
        assert word in message.partition(f"code = {code} desc = ")[2], message
        assert "\n" not in message and not any(token in message for token in tokens.values())

    nodes.cli("volume", "create", "missing")
    apps.wait("pod/name", "condition=Ready")
