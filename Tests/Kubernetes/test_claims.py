"""Claims provision themselves, and ordinary images run on them without root."""

import json
from pathlib import Path

import pytest

from conftest import SCRIPTS
from kube import directory, run, wait_for
from sidecars import Sidecars
from workloads import pod_spec

POSTGRES = """
test -e /data/db/PG_VERSION || initdb --no-sync --pgdata /data/db
sync /data
exec postgres -D /data/db -c unix_socket_directories= -c shared_buffers=16MB
"""


@pytest.fixture
def sidecars(driver):
    return Sidecars(driver)


def claim_spec(storage_class, size):
    return {"accessModes": ["ReadWriteMany"], "storageClassName": storage_class, "resources": {"requests": {"storage": size}}}


def wait_until_bound(apps, sidecars, count):
    def phases():
        sidecars.reconcile()
        return [claim["status"]["phase"] for claim in apps.get("persistentvolumeclaims")["items"]]

    wait_for(lambda: phases() == ["Bound"] * count)


def stateful_set(apps, name, replicas, storage_class, **options):
    spec = {**pod_spec({}, restart="Always", **options), "volumes": []}
    templates = [{"metadata": {"name": "data"}, "spec": claim_spec(storage_class, "1Gi")}]
    template, selector = {"metadata": {"labels": {"app": name}}, "spec": spec}, {"matchLabels": {"app": name}}
    fields = {"replicas": replicas, "podManagementPolicy": "Parallel", "selector": selector, "template": template}
    apps.create("StatefulSet", name, "apps/v1", spec={**fields, "volumeClaimTemplates": templates})


@pytest.mark.parametrize(("storage_class", "kind"), [("atoll-shared", "nfs"), ("atoll-versioned", "volume")])
def test_a_claim_is_provisioned_expanded_and_deleted(apps, nodes, sidecars, storage_class, kind):
    apps.create("PersistentVolumeClaim", "data", spec=claim_spec(storage_class, "2Mi"))
    wait_until_bound(apps, sidecars, 1)
    name = apps.get("persistentvolumeclaim", "data")["spec"]["volumeName"]
    apps.start("writer", {"persistentVolumeClaim": {"claimName": "data"}}, group=None)
    write = "dd if=/dev/urandom of=/data/large bs=1M count=4 conv=fsync"
    assert "quota" in apps.shell("writer", write, check=False).stderr

    apps.kubectl("patch", "persistentvolumeclaim", "data", "--patch", json.dumps({"spec": claim_spec(storage_class, "16Mi")}))
    sidecars.reconcile()
    wait_for(lambda: apps.shell("writer", write, check=False).returncode == 0)
    apps.shell("writer", "printf kept >/data/file")
    apps.kubectl("delete", "pod", "writer")
    assert nodes.read(name, "/file", kind) == "kept"

    apps.kubectl("delete", "persistentvolumeclaim", "data")
    wait_for(lambda: sidecars.reconcile() or name not in nodes.cli(kind, "list", "--json").stdout)


def test_old_claims_work_after_the_secret_changes(apps, nodes, driver, sidecars):
    def create_claim(name, count):
        apps.create("PersistentVolumeClaim", name, spec=claim_spec("atoll-shared", "2Mi"))
        wait_until_bound(apps, sidecars, count)
        return apps.get("persistentvolumeclaim", name)["spec"]["volumeName"]

    def switch_to(secret, previous):
        driver.kubectl("delete", "storageclass", "atoll-shared", "atoll-versioned")
        driver.upgrade({"claims": {"secret": secret, "previousSecrets": previous}})

    old = create_claim("old", 1)
    driver.create("Secret", "next", stringData={"token": nodes.token("next-claims", "--write")})
    role = driver.get("role", "atoll-csi-controller")
    for claims, advice in [
        ({"secret": "next"}, "add claims to claims.previousSecrets"),
        ({"secret": ""}, "add claims to claims.previousSecrets"),
        ({"secret": "next", "previousSecrets": ["claims"]}, "`kubectl delete storageclass atoll-shared atoll-versioned`"),
        ({"classes": {"atoll-shared": {"parameters": {"mode": "770"}}}}, "`kubectl delete storageclass atoll-shared`"),
        ({"classes": {"atoll-versioned": {"reclaimPolicy": "Retain"}}}, "`kubectl delete storageclass atoll-versioned`"),
    ]:
        with pytest.raises(AssertionError, match=advice):
            driver.upgrade({"claims": claims})
    assert driver.get("role", "atoll-csi-controller") == role

    switch_to("next", ["claims"])
    new = create_claim("new", 2)
    assert apps.get("persistentvolume", new)["spec"]["csi"]["nodePublishSecretRef"]["name"] == "next"
    # An upgrade that changes no class is not refused.
    driver.upgrade({})

    apps.kubectl("patch", "persistentvolumeclaim", "old", "--patch", json.dumps({"spec": claim_spec("atoll-shared", "16Mi")}))
    sidecars.reconcile()
    apps.run_job("writer", {"persistentVolumeClaim": {"claimName": "old"}}, "dd if=/dev/urandom of=/data/large bs=1M count=4 conv=fsync")
    apps.kubectl("delete", "job", "writer")
    apps.kubectl("delete", "persistentvolumeclaim", "old", "new")
    for name in (old, new):
        wait_for(lambda name=name: sidecars.reconcile() or name not in nodes.cli("nfs", "list", "--json").stdout)

    # A Secret that no volume uses can be dropped.
    switch_to("claims", [])
    assert driver.get("role", "atoll-csi-controller")["rules"] == role["rules"]


def test_volume_claim_templates_give_each_pod_its_own_volume(apps, sidecars):
    stateful_set(apps, "worker", 2, "atoll-versioned", script="hostname >>/data/starts; trap exit TERM; sleep 86400 & wait")
    wait_until_bound(apps, sidecars, 2)
    apps.wait_for_rollout("statefulset/worker")
    apps.kubectl("delete", "pod", "worker-0")
    wait_for(lambda: apps.shell("worker-0", "cat /data/starts", check=False).stdout == "worker-0\n" * 2)
    assert apps.shell("worker-1", "cat /data/starts").stdout == "worker-1\n"


def test_postgresql_runs_on_a_shared_claim(apps, driver, sidecars, tmp_path):
    run(SCRIPTS / "image.sh", directory(), "postgres:15", Path(__file__).with_name("postgres.Dockerfile"), tmp_path)
    stateful_set(apps, "db", 1, "atoll-shared", script=POSTGRES, image="localhost/postgres:15")
    wait_until_bound(apps, sidecars, 1)

    def query(statement):
        return apps.shell(
            "db-0", f"psql --host 127.0.0.1 --dbname postgres --tuples-only --no-align --command '{statement}'", check=False
        ).stdout

    wait_for(lambda: query("create table t as select generate_series(1, 50000) n"), timeout=600)
    before = apps.containers()
    driver.kubectl("delete", "pod", *driver.pods("mounter"))
    assert query("insert into t values (0)") == "INSERT 0 1\n" and apps.containers() == before
    # The server ends at once, so the next one replays its log.
    apps.shell("db-0", "kill -QUIT 1")
    apps.kubectl("delete", "pod", "db-0")
    assert wait_for(lambda: query("select count(*), sum(n) from t")) == "50001|1250025000\n"
