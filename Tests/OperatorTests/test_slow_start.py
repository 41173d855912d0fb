"""`atoll doctor` names the nodes whose kernel restarts TCP slow start after a pause, if the cluster has several regions."""

import json
import os
import subprocess

import pytest

from clusters import wait_for
from deployments import atoll
from networks import Network
from sandboxes import run
from test_machines import needs_root, spawn  # noqa: F401


@needs_root
@pytest.mark.parametrize("regions", ["ab", pytest.param("aa", marks=pytest.mark.long)])
def test_doctor_names_the_nodes_that_restart_slow_start(tmp_path, spawn, regions):  # noqa: F811
    program, authority = os.environ["ATOLL_BINARY"], tmp_path / "authority"
    atoll("ca", "init", authority)
    founders = [f"--founder=node-{number},{region},10.77.0.{number}" for number, region in enumerate(regions, 1)]
    access = ["--endpoint=https://10.77.0.1:7443", f"--ca-file={authority}/ca.pem", f"--token-file={authority}/admin-token"]
    with Network(2) as network:

        def configure(number, name, value, **options):
            return run(*network.command(number, "tee", f"/proc/sys/net/ipv4/{name}"), input=value, **options)

        def findings():
            return json.loads(run(*network.command(1, program, "doctor", "--json", *access), check=False).stdout)["findings"]

        def named():
            return [(each["what"], each["grade"]) for each in findings() if "tcp_slow_start_after_idle" in each["text"]]

        for number in (1, 2):
            # Every machine allows Reno, which restarts as CUBIC does.
            configure(number, "tcp_congestion_control", "reno")
            directory = tmp_path / str(number)
            atoll("ca", "issue", authority, directory, "--node", number, "--directory", directory, *founders)
            config = directory / "node.yaml"
            config.write_text(config.read_text().replace("/var/lib/atoll", str(directory / "data")))
            spawn(*network.command(number, program, "node", "--config", config), stderr=subprocess.DEVNULL)
        wait_for(lambda: any(each["text"] == "2/2 nodes are ready" for each in findings()))
        expected = [("TCP of node-1", "doubtful"), ("TCP of node-2", "doubtful")] if regions == "ab" else []
        assert sorted(named()) == expected
        configure(1, "tcp_slow_start_after_idle", "0")
        assert named() == expected[1:]
        if configure(2, "tcp_congestion_control", "bbr", check=False).returncode == 0:
            assert named() == []
