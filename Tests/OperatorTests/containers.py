"""The Dockerfile, the Compose file and the Helm charts, without a container engine. `make test-containers` runs this file."""

import json
import os
import re
import shutil
from pathlib import Path

import pytest
import yaml

from clusters import wait_for
from deployments import atoll
from pods import CHART, Release, helm_template
from sandboxes import PROGRAM, ROOT, USER, Host, Network, image_entrypoint, run, tool, url_host

ANY_CLUSTER = {"cluster": {"id": "0" * 22}}
CSI_CHART = CHART.with_name("atoll-csi")
IPV6 = {"listen": {"host": "::"}}
ROLE = "arn:aws:iam::1:role/atoll"
WITH_ROLE = {"serviceAccount": {"annotations": {"eks.amazonaws.com/role-arn": ROLE}}}
ANY_ENDPOINT = {"endpoint": "https://atoll.storage.svc:7443"}


@pytest.fixture
def network(tmp_path):
    network = Network(tmp_path)
    yield network
    network.close()


class Operator:
    """Has the CA, and runs the command line on a host of its own."""

    def __init__(self, network):
        self.directory, self.host = network.directory, Host(network)
        self.authority = self.directory / "authority"
        self.values = {"cluster": {"id": re.search(r"cluster (\w{22})\b", atoll("ca", "init", self.authority).stdout)[1]}}
        (self.directory / "bin").mkdir()
        (self.directory / "bin/atoll").symlink_to(os.environ["ATOLL_BINARY"])

    def issue(self, release, *pods):
        secret = self.directory / f"{release.name}-secret"
        variables = {**os.environ, "PATH": f"{self.directory / 'bin'}:{os.environ['PATH']}"}
        script = CHART.parent / "issue-secret.sh"
        run(script, "-n", f"{release.name}.storage.svc", self.authority, secret, release.domain, *pods, env=variables)
        release.set_secret(secret)
        return secret

    def cli(self, endpoint, *arguments, **options):
        variables = {"ATOLL_ENDPOINT": f"https://{endpoint}:7443", "ATOLL_CA_FILE": "/ca/ca.pem", "ATOLL_TOKEN_FILE": "/ca/admin-token"}
        return self.host.run([PROGRAM, *arguments], mounts=[(self.authority, "/ca", True)], variables=variables, user=0, **options)

    def wait_until_healthy(self, endpoint, nodes):
        def is_healthy():
            result = self.cli(endpoint, "doctor", check=False)
            return f"{nodes}/{nodes} nodes are ready" in result.stdout and not re.search("not seen as alive|no leader", result.stdout)

        wait_for(is_healthy, timeout=120)

    def read(self, endpoint, path):
        """Waits, because a node can learn of a commit a moment after another."""
        return wait_for(lambda: self.cli(endpoint, "volume", "get", "data", path, "-", check=False).stdout)


def test_dockerfile_names_the_user():
    dockerfile = ROOT / "deploy/container/Dockerfile"
    assert f"\nUSER {USER}:{USER}\n" in dockerfile.read_text()


def test_chart_passes_lint_and_the_kubernetes_schemas(tmp_path):
    tool("helm", "lint", "--strict", CHART, "--set-string", f"image.repository=atoll,cluster.id={'0' * 22}")
    optional = {
        "image": {"repository": "atoll", "pullSecrets": ["registry"]},
        "storage": {"className": "fast"},
        "service": {"type": "LoadBalancer", "annotations": {"a": "b"}},
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"key": "storage", "operator": "Exists"}],
        "podAnnotations": {"a": "b"},
        "zoneLookup": False,
    }
    cloud = {**WITH_ROLE, "config": IPV6, "service": {"ipFamilies": ["IPv6", "IPv4"]}, "env": {"A": "1"}, "sysctls": {"a.b": 0}}
    for values, objects in [({}, 12), (optional, 9), (cloud, 12)]:
        (tmp_path / "chart.yaml").write_text(helm_template("atoll", {**ANY_CLUSTER, **values}).stdout)
        assert tool("kubernetes-validate", "--strict", tmp_path / "chart.yaml").stdout.count("passed") == objects


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"cluster": {"id": ""}}, "/cluster/id"),
        ({"replica": 5}, "'replica' not allowed"),
        ({"replicas": 2}, "less than founderCount"),
        ({"firstNodeId": 2}, "founders is empty"),
        ({"founders": [{"region": "other", "host": "elsewhere"}]}, "belongs to the founder elsewhere"),
        ({"replicas": 4, "nodeIds": {"atoll-1": 4}}, "two pods have node id 4"),
        ({"config": {"data_dir": "/data"}}, "config.data_dir is set by the chart"),
        ({"config": {"listen": {"https": 443}}}, "config.listen.https is set by the chart"),
        ({"config": {"listen": {"host": "::1"}}}, "/config/listen/host"),
        ({"service": {"ipFamilies": ["IPv4", "IPv6"]}}, "listen only on IPv4"),
        ({"serviceAccount": {"name": "mine", "annotations": {"a": "b"}}}, "cannot annotate"),
        ({"env": {"POD_NAME": "a"}}, "env.POD_NAME is set by the chart"),
    ],
)
def test_chart_refuses_wrong_values(values, message):
    result = helm_template("atoll", {**ANY_CLUSTER, **values}, check=False)
    assert result.returncode != 0 and message in result.stderr


@pytest.mark.parametrize(
    ("resources", "source"),
    [({}, "requests"), (None, "requests"), ({"limits": {"cpu": 2}}, "requests"), ({"limits": {"memory": "4Gi"}}, "limits")],
)
def test_chart_passes_the_memory_limit_or_else_the_request(resources, source):
    assert f"{{resource: {source}.memory}}" in helm_template("atoll", {**ANY_CLUSTER, "resources": resources}).stdout


def test_chart_needs_no_cluster_role_without_the_zone_lookup():
    assert "ClusterRole" not in helm_template("atoll", {**ANY_CLUSTER, "zoneLookup": False}).stdout


def chart_objects(values):
    rendered = helm_template("atoll", {**ANY_CLUSTER, **values}).stdout
    return {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(rendered)}


def node_pod(values):
    return chart_objects(values)["StatefulSet", "atoll"]["spec"]["template"]


@pytest.mark.parametrize(("families", "policy"), [(["IPv6"], "SingleStack"), (["IPv4", "IPv6"], "RequireDualStack")])
def test_chart_gives_the_service_its_address_families(families, policy):
    service = chart_objects({"config": IPV6, "service": {"ipFamilies": families}})["Service", "atoll"]["spec"]
    assert (service["ipFamilies"], service["ipFamilyPolicy"]) == (families, policy)


def test_chart_restarts_the_nodes_for_a_new_role():
    assert node_pod(WITH_ROLE)["spec"] == node_pod({})["spec"]
    assert node_pod(WITH_ROLE)["metadata"] != node_pod({})["metadata"]


def test_chart_uses_an_existing_service_account():
    objects = chart_objects({"serviceAccount": {"name": "mine"}})
    assert [name for kind, name in objects if kind == "ServiceAccount"] == ["atoll-updater"]
    assert objects["StatefulSet", "atoll"]["spec"]["template"]["spec"]["serviceAccountName"] == "mine"
    assert objects["ClusterRoleBinding", "atoll:storage:atoll:zone"]["subjects"][0]["name"] == "mine"


def test_chart_sets_sysctls_only_on_request_and_only_for_the_nodes():
    sysctls = {"net.core.somaxconn": 4_000_000, "net.ipv4.tcp_rmem": "1 2 3", "net.ipv4.tcp_slow_start_after_idle": 0}
    security = node_pod({"sysctls": sysctls})["spec"]["securityContext"]
    assert security.pop("sysctls") == [{"name": name, "value": str(value)} for name, value in sysctls.items()]
    assert security == node_pod({})["spec"]["securityContext"]
    assert "sysctls" not in json.dumps(chart_objects({"sysctls": sysctls})["Deployment", "atoll-updater"])


def test_chart_accepts_the_reused_values_of_an_earlier_version():
    missing = {"serviceAccount": None, "env": None, "sysctls": None, "service": {"ipFamilies": None}}
    assert node_pod(missing) == node_pod({})


def csi_template(values, **options):
    return helm_template("csi", {**ANY_ENDPOINT, **values}, CSI_CHART, **options)


def csi_pods(values):
    """The specifications of the driver's pod and the mounter's."""
    objects = {item["metadata"]["name"]: item for item in yaml.safe_load_all(csi_template(values).stdout)}
    return [objects[name]["spec"]["template"]["spec"] for name in ["csi-driver", "csi-mounter"]]


def test_csi_chart_passes_lint_and_the_kubernetes_schemas(tmp_path):
    tool("helm", "lint", "--strict", CSI_CHART, "--set", f"image.repository=atoll,endpoint={ANY_ENDPOINT['endpoint']}")
    optional = {
        "image": {"repository": "atoll", "pullSecrets": ["registry"]},
        "ca": "-----BEGIN CERTIFICATE-----\n",
        "cache": {"enabled": False},
        "events": False,
        "driver": {"podAnnotations": {"a": "b"}},
        "mounter": {"podAnnotations": {"a": "b"}},
        "priorityClassName": "",
        "tolerations": [],
    }
    for values, objects in [({}, 7), (optional, 4), ({"claims": {"secret": "atoll"}}, 15), ({"keepMounts": False}, 7)]:
        (tmp_path / "chart.yaml").write_text(csi_template(values).stdout)
        assert tool("kubernetes-validate", "--strict", tmp_path / "chart.yaml").stdout.count("passed") == objects


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"endpoint": ""}, "/endpoint"),
        ({"endpoint": "https://a:7443,"}, "/endpoint"),
        ({"endpoint": "https://a:7443,b:7443"}, "/endpoint"),
        ({"endpoints": []}, "'endpoints' not allowed"),
        ({"ca": "authority/ca.pem"}, "use --set-file"),
        ({"ca": "BEGIN CERTIFICATE BEGIN PRIVATE KEY"}, "and no key"),
        ({"cache": {"size": "63MiB"}}, "/cache/size"),
        ({"claims": {"previousSecrets": "old"}}, "/claims/previousSecrets"),
        ({"claims": {"previousSecrets": [""]}}, "/claims/previousSecrets/0"),
        ({"kubeletDir": "kubelet"}, "/kubeletDir"),
        ({"driverName": "a/b"}, "/driverName"),
        ({"driverName": "a" * 63, "kubeletDir": "/var/snap/microk8s/common/var/lib/kubelet"}, "longer than 107 bytes"),
    ],
)
def test_csi_chart_refuses_wrong_values(values, message):
    result = csi_template(values, check=False)
    assert result.returncode != 0 and message in result.stderr


def test_csi_chart_passes_a_list_of_endpoints_to_the_driver_and_the_controller():
    endpoints = "https://a.example:7443,https://10.0.0.2:7443,https://[fd00::3]:7443"
    values = "image.repository=atoll,claims.secret=atoll,endpoint=" + endpoints.replace(",", r"\,")
    objects = {
        item["metadata"]["name"]: item
        for item in yaml.safe_load_all(tool("helm", "template", "csi", CSI_CHART, "--set", values).stdout)
        if item["kind"] in ("DaemonSet", "Deployment")
    }
    for name in ["csi-driver", "csi-controller"]:
        containers = objects[name]["spec"]["template"]["spec"]["containers"]
        assert any(f"--endpoint={endpoints}" in container["args"] for container in containers)


def test_csi_chart_gives_mounts_their_zone():
    [variable] = csi_pods({})[1]["containers"][0]["env"]
    assert variable == {"name": "ATOLL_ZONE", "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['topology.kubernetes.io/zone']"}}}


def test_csi_chart_separates_privileges_from_api_access():
    driver, mounter = csi_pods({})
    assert driver["serviceAccountName"] and driver["containers"][0]["securityContext"]["capabilities"] == {"drop": ["ALL"]}
    assert not mounter["automountServiceAccountToken"] and mounter["containers"][0]["securityContext"]["privileged"]


@pytest.mark.parametrize(
    ("claims", "readable", "classes"),
    [
        ({"secret": "new"}, ["new"], 2),
        ({"secret": "new", "previousSecrets": None}, ["new"], 2),
        ({"secret": "new", "previousSecrets": ["old", "new", "1"]}, ["new", "old", "1"], 2),
        ({"secret": "", "previousSecrets": ["old"]}, ["old"], 0),
    ],
)
def test_csi_controller_reads_only_the_current_and_previous_secrets(claims, readable, classes):
    objects = list(yaml.safe_load_all(csi_template({"claims": claims}).stdout))
    rules = [(item["kind"], rule) for item in objects for rule in item.get("rules", []) if "secrets" in rule["resources"]]
    assert rules == [("Role", {"apiGroups": [""], "resources": ["secrets"], "resourceNames": readable, "verbs": ["get"]})]
    assert [item["metadata"]["name"] for item in objects if item["kind"] == "Deployment"] == ["csi-controller"]
    named = [value for item in objects for key, value in item.get("parameters", {}).items() if key.endswith("-secret-name")]
    assert named == ["new"] * 3 * classes


def test_csi_chart_follows_the_kubelet_directory_and_the_driver_name():
    rendered = json.dumps(csi_pods({"kubeletDir": "/data/kubelet", "driverName": "other"}))
    assert "/var/lib/kubelet" not in rendered and "csi.atoll.storage" not in rendered
    for path in ["/data/kubelet/plugins_registry/other.sock", "/data/kubelet/plugins/other", "/var/lib/atoll-csi/other"]:
        assert path in rendered


def test_compose_starts_three_regions(network):
    path = ROOT / "deploy/container/compose.yaml"
    services = json.loads(tool("docker-compose", "--file", path, "--profile", "cli", "config", "--format", "json").stdout)["services"]

    def container(service):
        mounts = [(None, target, False) for target in service["tmpfs"]]
        for volume in service["volumes"]:
            source = network.directory / volume["source"] if volume["type"] == "volume" else Path(volume["source"])
            if not source.exists():
                source.mkdir()
            mounts.append((source, volume["target"], volume.get("read_only")))
        user = int(service.get("user", str(USER)).split(":")[0])
        return {"mounts": mounts, "variables": service.get("environment"), "user": user, "capabilities": service.get("cap_add", [])}

    setup, cli, client = services.pop("setup"), services.pop("cli"), Host(network)
    assert setup["pull_policy"] == "never", "with `build`, every `compose run cli` rebuilds the image"

    def run_setup(**options):
        return client.run([*setup["entrypoint"], *setup["command"]], **container(setup), **options)

    def command_line(*arguments, **options):
        return client.run([*image_entrypoint(), *arguments], **container(cli), **options).stdout

    assert run_setup().stdout.count("created node") == 3
    assert run_setup().stdout == ""
    hosts = {name: Host(network, name) for name in services}
    for name, service in services.items():
        hosts[name].start([*image_entrypoint(), *service["command"]], **container(service))
    for name, service in services.items():
        hosts[name].wait_until_succeeds(service["healthcheck"]["test"][1:])

    command_line("volume", "create", "data")
    command_line("volume", "put", "data", "-", "/hello", input="hello")
    for name in services:
        wait_for(
            lambda name=name: (
                command_line("volume", "get", "data", "/hello", "-", f"--endpoint=https://{name}:7443", check=False) == "hello"
            )
        )

    shutil.rmtree(network.directory / "authority")
    refused = run_setup(check=False)
    assert refused.returncode == 1 and "CA is missing" in refused.stderr


@pytest.mark.timeout(600)
def test_chart_survives_new_addresses_renewal_and_a_lost_volume(network):
    operator = Operator(network)
    release = Release(network, "atoll", operator.values)
    operator.issue(release, "atoll-0=1", "atoll-1=2", "atoll-2=3")
    names = [f"atoll-{ordinal}.{release.domain}" for ordinal in range(3)]
    pods = [release.start_pod(ordinal) for ordinal in range(3)]
    release.wait_until_ready(*pods)
    network.publish(pods[0].address, "atoll.storage.svc")
    operator.cli("atoll.storage.svc", "volume", "create", "data")
    operator.cli("atoll.storage.svc", "volume", "put", "data", "-", "/first", input="one")
    assert operator.read(names[2], "/first") == "one"

    # Two pods return at new addresses. The third keeps running, and has cached their old ones.
    for ordinal in [1, 2]:
        pods[ordinal].close()
        pods[ordinal] = release.start_pod(ordinal)
    release.wait_until_ready(*pods)
    operator.wait_until_healthy(names[0], 3)
    operator.cli(names[1], "volume", "put", "data", "-", "/second", input="two")
    assert operator.read(names[0], "/second") == "two"

    # The new Secret renews two certificates, and gives the last pod a new id.
    secret = operator.issue(release, "atoll-0=1", "atoll-1=2", "atoll-2=101")
    pods[2].close()
    (release.directory / "data-atoll-2").rename(release.directory / "lost")
    certificate = (secret / "atoll-0.pem").read_text().strip()
    wait_for(
        lambda: certificate in operator.host.run(["openssl", "s_client", "-connect", f"{names[0]}:7443"], input="", check=False).stdout
    )

    template = release.template
    release.upgrade({**operator.values, "nodeIds": {"atoll-2": 101}})
    assert release.template == template, "the other pods would restart"
    pods[2] = release.start_pod(2)
    release.wait_until_ready(pods[2])
    operator.cli(names[0], "node", "remove", "default-3", "--force", "--yes")
    operator.wait_until_healthy(names[0], 3)
    assert operator.read(names[2], "/second") == "two"


@pytest.mark.timeout(600)
def test_chart_spans_regions_with_one_release_each(network):
    operator = Operator(network)
    regions = ["us", "eu", "ap"]
    founders = [{"region": region, "host": f"{region}-0.{region}-nodes.storage.svc.cluster.local"} for region in regions]
    releases, pods = [], []
    for number, region in enumerate(regions, start=1):
        values = {"region": region, "replicas": 2, "founders": founders, "firstNodeId": number, "nodeIdStep": 100}
        releases.append(Release(network, region, {**operator.values, **values}))
        operator.issue(releases[-1], f"{region}-0={number}", f"{region}-1={100 + number}")
    # A pod that is not a founder can start first, when none of its seeds has an address yet.
    pods = [releases[0].start_pod(1), *(release.start_pod(0) for release in releases)]
    releases[0].wait_until_ready(*pods)
    operator.cli(founders[0]["host"], "volume", "create", "data")
    operator.cli(founders[0]["host"], "volume", "put", "data", "-", "/hello", input="hello")
    assert operator.read(founders[2]["host"], "/hello") == "hello"
    assert "us-101" in operator.cli(founders[0]["host"], "node", "list").stdout


def test_chart_adds_a_region_to_a_single_pod(network):
    operator = Operator(network)
    first = Release(network, "us", {**operator.values, "region": "us", "replicas": 1, "founderCount": 1})
    founders = [{"region": "us", "host": f"us-0.{first.domain}"}]
    values = {"region": "eu", "replicas": 1, "founders": founders, "firstNodeId": 100, "newRegion": True}
    second = Release(network, "eu", {**operator.values, **values})
    operator.issue(first, "us-0=1")
    operator.issue(second, "eu-1=101")
    with pytest.raises(AssertionError, match="the Secret has no eu-0-key"):
        second.start_pod(0)
    operator.issue(second, "eu-0=100")
    first.wait_until_ready(first.start_pod(0), second.start_pod(0))
    assert "eu-100" in operator.cli(founders[0]["host"], "node", "list").stdout


@pytest.mark.timeout(600)
@pytest.mark.parametrize("families", [["IPv6"], ["IPv4", "IPv6"]], ids=["IPv6", "dual-stack"])
def test_chart_runs_on_ipv6(network, families):
    network.families = families
    operator = Operator(network)
    release = Release(network, "atoll", {**operator.values, "config": IPV6})
    operator.issue(release, "atoll-0=1", "atoll-1=2", "atoll-2=3")
    pods = [release.start_pod(ordinal) for ordinal in range(3)]
    release.wait_until_ready(*pods)
    network.publish(pods[0].addresses[-1], "atoll.storage.svc")
    operator.wait_until_healthy("atoll.storage.svc", 3)
    operator.cli("atoll.storage.svc", "volume", "create", "data")
    operator.cli("atoll.storage.svc", "volume", "put", "data", "-", "/file", input="x" * 100_000)
    assert operator.read(f"atoll-2.{release.domain}", "/file") == "x" * 100_000
    for address in pods[1].addresses:
        assert "<Error>" in operator.host.run(["curl", "--insecure", f"https://{url_host(address)}:7490/"]).stdout


def test_chart_gives_the_nodes_the_role_of_their_service_account(network):
    network.families = ["IPv6"]
    operator, cloud = Operator(network), Host(network, "cloud")
    mock = Path(__file__).with_name("role_bucket.py")
    cloud.start(["python3", "/mock/server.py", ROLE, "identity"], mounts=[(mock, "/mock/server.py", True)], user=0)
    cloud.wait_until_succeeds(["curl", "--fail", "http://cloud:9000"])
    config = {**IPV6, "object_store": {"url": "s3://bucket", "endpoint": "http://cloud:9000", "upload_after_s": 1}}
    values = {"replicas": 1, "founderCount": 1, "config": config, "env": {"AWS_ENDPOINT_URL_STS": "http://cloud:9000"}, **WITH_ROLE}
    release = Release(network, "atoll", {**operator.values, **values})
    release.set_role_token("identity")
    operator.issue(release, "atoll-0=1")
    release.wait_until_ready(release.start_pod(0))
    operator.cli(f"atoll-0.{release.domain}", "volume", "create", "data")
    operator.cli(f"atoll-0.{release.domain}", "volume", "put", "data", "-", "/file", input="x" * 100_000)
    wait_for(lambda: re.search(r"^ROLE /bucket/.*\.pack$", cloud.log, re.MULTILINE))
