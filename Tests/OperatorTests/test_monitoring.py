"""Metrics, /readyz, and the alerts and Grafana dashboard in deploy/monitoring."""

import json
import os
import re
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx
import pytest

from clusters import PLAIN_HTTP, wait_for
from deployments import Deployment

ROOT = Path(__file__).resolve().parents[2]
MONITORING = ROOT / "deploy/monitoring"
ALERTS = (MONITORING / "alerts.yml").read_text()
DASHBOARD = (MONITORING / "grafana-dashboard.json").read_text()
NO_MAJORITY = "not ready: cannot catch up with a majority of the catalog's voters; run `atoll doctor`\n"
QUIESCE_SECONDS = 10


def get(node, path, token=None):
    headers = {"authorization": f"Bearer {token}"} if token else {}
    return httpx.get(f"http://{node.address}{path}", headers=headers, timeout=60, **PLAIN_HTTP)


class Scrape:
    def __init__(self, deployment, node):
        self.text = get(node, "/metrics", deployment.token).raise_for_status().text
        lines = re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$", self.text, re.MULTILINE)
        self.series = [(name, dict(re.findall(r'(\w+)="([^"]*)"', labels)), float(value)) for name, labels, value in lines]
        self.names = {name for name, _, _ in self.series}

    def select(self, metric, **wanted):
        return [(labels, value) for name, labels, value in self.series if name == metric and wanted.items() <= labels.items()]

    def sum(self, metric, **wanted):
        assert metric in self.names
        return sum(value for _, value in self.select(metric, **wanted))


@pytest.fixture(scope="module")
def promtool(tmp_path_factory):
    directory = os.environ.get("PROMTOOL_DIRECTORY") or tmp_path_factory.mktemp("promtool")
    installer = ROOT / "Tests/OperatorTests/promtool.sh"
    program = subprocess.run([installer, directory], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()

    def run(*arguments, check=True, **options):
        result = subprocess.run([program, *arguments], capture_output=True, text=True, timeout=180, **options)
        assert not check or result.returncode == 0, result.stdout + result.stderr
        return result

    return run


@pytest.fixture(scope="module")
def single(tmp_path_factory, isolated_environment):
    """One node that has served a write."""
    deployment = Deployment(tmp_path_factory.mktemp("single"), 1)
    try:
        deployment.start()
        deployment.cli("volume", "create", "data")
        deployment.cli("volume", "put", "data", "-", "/hello", input="hello")
        wait_for(lambda: "atoll_disk_free_bytes" in Scrape(deployment, deployment.nodes[0]).names)
        yield deployment
    finally:
        deployment.kill()


def test_every_alert_has_a_passing_test_and_a_runbook(promtool):
    names = re.findall(r"- alert: (\w+)", ALERTS)
    assert f"{len(names)} rules found" in promtool("check", "rules", MONITORING / "alerts.yml").stdout
    promtool("test", "rules", MONITORING / "alerts.test.yml")
    assert re.findall(r"- alertname: (\w+)", (MONITORING / "alerts.test.yml").read_text()) == names
    assert re.findall(r"^### (Atoll\w+)$", (ROOT / "docs/guides/monitor.md").read_text(), re.MULTILINE) == names


def test_the_sample_scrape_configuration_is_valid(promtool, single, tmp_path):
    for name in ("prometheus.yml", "alerts.yml"):
        shutil.copy(MONITORING / name, tmp_path)
    shutil.copy(single.authority / "ca.pem", tmp_path / "atoll-ca.pem")
    (tmp_path / "atoll-token").write_text(single.token)
    promtool("check", "config", tmp_path / "prometheus.yml")


def test_the_dashboard_queries_parse(promtool, tmp_path):
    queries = [target["expr"] for panel in json.loads(DASHBOARD)["panels"] for target in panel.get("targets", [])]
    rules = [{"record": f"query_{index}", "expr": query.replace("$__rate_interval", "1m")} for index, query in enumerate(queries)]
    (tmp_path / "rules.yml").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    assert queries
    assert f"{len(queries)} rules found" in promtool("check", "rules", tmp_path / "rules.yml").stdout


def test_promtool_accepts_a_scrape(promtool, single):
    result = promtool("check", "metrics", input=Scrape(single, single.nodes[0]).text, check=False)
    # A released name, which must stay.
    assert (result.stdout + result.stderr).splitlines() == [
        'atoll_log_sync_nanoseconds_total use base unit "seconds" instead of "nanoseconds"'
    ]


def test_the_reference_lists_every_metric(single):
    documented = set(re.findall(r"`(atoll_\w+)", (ROOT / "docs/reference/metrics.md").read_text()))
    assert set(re.findall(r"^# TYPE (\w+)", Scrape(single, single.nodes[0]).text, re.MULTILINE)) - documented == set()


def test_histograms_count_requests_by_route_and_operation(single):
    node = single.nodes[0]
    before = Scrape(single, node)
    assert get(node, "/v1/members", single.token).status_code == 200
    assert get(node, "/v1/members").status_code == 401
    assert get(node, "/v1/filesystems/made-up", single.token).is_client_error
    assert get(node, "/v1/made-up", single.token).status_code == 404
    after = Scrape(single, node)

    def increase(metric, **labels):
        return after.sum(metric, **labels) - before.sum(metric, **labels)

    assert increase("atoll_request_duration_seconds_count", method="GET", route="/v1/members") == 2
    assert increase("atoll_requests_total", result="client_error") == 3
    assert "made-up" not in after.text
    buckets = after.select("atoll_operation_duration_seconds_bucket", operation="commit")
    counts = [count for _, count in buckets]
    assert counts == sorted(counts)
    assert buckets[-1][0]["le"] == "+Inf"
    assert counts[-1] == after.sum("atoll_operation_duration_seconds_count", operation="commit") == 1
    # The sum of one observation lies in that observation's bucket.
    bounds = [0, *(float(labels["le"]) for labels, _ in buckets)]
    assert bounds[counts.index(1)] < after.sum("atoll_operation_duration_seconds_sum", operation="commit") <= bounds[counts.index(1) + 1]


def test_probes_are_not_counted_and_a_quota_refusal_is_a_client_error(deploy):
    deployment = deploy().start()
    node = deployment.nodes[0]
    volume = deployment.json("volume", "create", "small", "--quota-bytes", 1)["id"]
    before = Scrape(deployment, node)
    for probe in ("/healthz", "/readyz?from=balancer"):
        get(node, probe)
    url, headers = f"http://{node.address}/v1/filesystems/{volume}/files/a", {"authorization": f"Bearer {deployment.token}"}
    assert httpx.put(url, headers=headers, content=b"too much", timeout=60, **PLAIN_HTTP).status_code == 507
    after = Scrape(deployment, node)
    # The one success is the first scrape.
    for result, count in [("server_error", 0), ("client_error", 1), ("success", 1)]:
        assert after.sum("atoll_requests_total", result=result) - before.sum("atoll_requests_total", result=result) == count


def test_disk_gauges_describe_the_data_directory(single):
    scrape = Scrape(single, single.nodes[0])
    assert scrape.sum("atoll_disk_size_bytes") == shutil.disk_usage(single.directory).total
    assert 0 < scrape.sum("atoll_disk_free_bytes") < scrape.sum("atoll_disk_size_bytes")
    assert scrape.sum("atoll_disk_full") == 0


@pytest.mark.long
def test_gauges_and_readiness_follow_the_loss_of_a_majority(deploy):
    deployment = deploy(3).start()
    deployment.cli("volume", "create", "data")
    deployment.cli("volume", "put", "data", "-", "/first", input="first")
    deployment.cli("nfs", "create", "share", "--primary", "region-3")
    survivor, second, third = deployment.nodes

    def gauge(metric, node=survivor, **labels):
        return Scrape(deployment, node).sum(metric, **labels)

    def is_healthy():
        scrapes = [Scrape(deployment, node) for node in deployment.nodes]
        problems = ("atoll_groups_degraded", "atoll_replicas_leaderless", "atoll_replication_lag_seconds", "atoll_replication_lag_entries")
        return (
            all(scrape.sum("atoll_members", state="alive") == scrape.sum("atoll_groups") == 3 for scrape in scrapes)
            and not any(scrape.sum(problem) for scrape in scrapes for problem in problems)
            and sum(scrape.sum("atoll_replicas_leading") for scrape in scrapes) == 3
        )

    for node in deployment.nodes:
        wait_for(lambda node=node: get(node, "/readyz").text == "ready\n")
    used = set(re.findall(r"\batoll_\w+", ALERTS + DASHBOARD))
    wait_for(lambda: "atoll_chunks" in Scrape(deployment, survivor).names)
    # Only a node with a bucket has the first. The others exist only during their faults.
    assert used - Scrape(deployment, survivor).names == {"atoll_object_store_failing", "atoll_content_at_risk", "atoll_partial_fault"}

    # Idle groups stop their heartbeats, and still have leaders.
    idle_since = gauge("atoll_uptime_seconds")
    wait_for(lambda: gauge("atoll_uptime_seconds") > idle_since + QUIESCE_SECONDS + 1)
    wait_for(is_healthy)

    # The only replica of the network file system goes, and the other nodes report that.
    third.kill()
    wait_for(lambda: gauge("atoll_groups_degraded") == 3 and gauge("atoll_groups_without_quorum") == 1)
    wait_for(lambda: gauge("atoll_groups_without_quorum", kind="nfs") == 1 and gauge("atoll_member_alive", peer_name="node-3") == 0)
    wait_for(lambda: get(survivor, "/readyz").status_code == 200)
    deployment.cli("volume", "put", "data", "-", "/second", input=os.urandom(100_000).hex())
    for metric in ("atoll_replication_lag_seconds", "atoll_replication_lag_bytes", "atoll_replication_lag_entries"):
        wait_for(lambda metric=metric: sum(gauge(metric, node, region="region-3") for node in (survivor, second)) > 0)

    # A stopped process closes no connection, like a machine that is cut off.
    second.process.send_signal(signal.SIGSTOP)
    wait_for(lambda: get(survivor, "/readyz").text == NO_MAJORITY)
    second.kill()
    with ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(lambda _: get(survivor, "/readyz"), range(8)))
    assert {(answer.status_code, answer.text) for answer in answers} == {(503, NO_MAJORITY)}
    assert get(survivor, "/healthz").text == "ready\n"
    wait_for(lambda: gauge("atoll_members", state="alive") == 1)
    wait_for(lambda: gauge("atoll_groups_without_quorum") == 3 and gauge("atoll_replicas_leaderless") == 2)
    assert gauge("atoll_replicas_leading") == 0

    for node in (second, third):
        node.start()
    for node in (second, third):
        wait_for(node.is_ready)
    wait_for(lambda: get(survivor, "/readyz").status_code == 200)
    wait_for(is_healthy, timeout=120)
