"""The watch route and `atoll volume watch`."""

import itertools
import json
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from mounts import LOCAL, LOCAL_NODE, assert_refused


@pytest.fixture
def watch(cluster):
    """Starts `atoll volume watch --json`."""
    processes = []

    def start(volume, *options):
        arguments = ["volume", "watch", volume.name, "--region", LOCAL, "--json", *map(str, options)]
        # A shell starts background jobs, such as this suite, with SIGINT ignored.
        command = ["env", "--default-signal=INT", cluster.program, *arguments]
        processes.append(subprocess.Popen(command, env=cluster.variables, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        return processes[-1]

    yield start
    for process in processes:
        with process:
            process.kill()


def event(process):
    line = process.stdout.readline()
    assert line, process.stderr.read()
    return json.loads(line)


def remaining_versions(process):
    versions = [json.loads(line)["version"] for line in process.stdout]
    assert process.wait() == 0, process.stderr.read()
    return versions


def query(node, volume, **parameters):
    reply = node("GET", f"{volume.url}/watch", **parameters).json()
    return [row["version"] for row in reply["versions"]], reply["cursor"]


def test_a_cursor_resumes_on_any_node(nodes, volume):
    assert query(volume.api, volume) == ([0], 0)
    assert query(volume.api, volume, after=0, wait_ms=50) == ([], 0)
    total, seen, cursor, turns = 8, [], 0, itertools.cycle(nodes.values())
    with ThreadPoolExecutor(1) as pool:
        commits = pool.map(volume.put, [{"file": b"%d" % number} for number in range(total)])
        while cursor < total:
            versions, cursor = query(next(turns), volume, after=cursor)
            assert versions
            seen += versions
        assert seen == list(commits)
    for parameters in [{"after": "x"}, {"after": -1}, {"wait_ms": "x"}, {"tag": "a b"}]:
        volume.api("GET", f"{volume.url}/watch", expect=400, **parameters)


def test_a_tag_is_awaited_and_only_its_latest_position_is_reported(volume):
    api, first, second = volume.api, volume.put({"file": b"1"}), volume.put({"file": b"2"})
    api("GET", f"{volume.url}/watch", tag="prod", expect=404)
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(query, api, volume, tag="prod", after=0)
        volume.tag("other", first)
        volume.tag("prod", second)
        versions, cursor = waiting.result()
    assert (versions, cursor) == ([second], api("GET", f"{volume.url}/tags/prod").json()["revision"])
    volume.tag("other", volume.put({"file": b"3"}))
    assert query(api, volume, tag="prod", after=cursor, wait_ms=50) == ([], cursor)
    volume.tag("prod", 0)
    volume.tag("prod", first)
    versions, cursor = query(api, volume, tag="prod", after=cursor)
    assert versions == [first]
    api("DELETE", f"{volume.url}/tags/prod")
    volume.tag("prod", second)
    assert query(api, volume, tag="prod", after=cursor)[0] == [second]


def test_the_command_resumes_and_warns_of_a_gap(volume, watch):
    for number in range(4):
        volume.put({"file": b"%d" % number})
    complete = watch(volume, "--after", 1, "--count", 2)
    assert (remaining_versions(complete), complete.stderr.read()) == ([2, 3], "")
    volume.api("POST", f"{volume.url}/prune", json={"keep": 1})
    # Once the region has this version, it has applied the prune.
    volume.put({"file": b"last"})
    late = watch(volume, "--after", 1, "--count", 2)
    assert remaining_versions(late) == [4, 5]
    [warning] = late.stderr.readlines()
    assert "warning" in warning


def test_the_command_reports_each_version_once_when_its_node_is_killed(volume, watch, faults):
    volume.tag("prod")
    every, tagged = watch(volume, "--count", 4), watch(volume, "--tag", "prod", "--count", 2)
    assert event(every)["version"] == event(tagged)["version"] == 0
    faults.kill_node()
    for name in "ab":
        volume.api("PUT", f"{volume.url}/files/{name}", content=b"")
    volume.tag("prod", 1)
    faults.clear()
    volume.put({"c": b""})
    assert (remaining_versions(every), remaining_versions(tagged)) == ([1, 2, 3], [1])


def test_the_command_ends_on_ctrl_c_a_closed_pipe_or_a_deleted_volume(cluster, volume, watch):
    interrupted, piped, orphaned = processes = [watch(volume) for _ in range(3)]
    assert [event(process)["cursor"] for process in processes] == [0, 0, 0]
    interrupted.send_signal(signal.SIGINT)
    piped.stdout.close()
    volume.put({"file": b""})
    for process, number in [(interrupted, signal.SIGINT), (piped, signal.SIGPIPE)]:
        assert process.wait(timeout=60) in (0, -number, 128 + number)
        assert process.stderr.read() == ""
    volume.nodes[LOCAL_NODE]("DELETE", volume.url)
    assert orphaned.wait(timeout=60) == 1
    assert_refused(cluster.cli("volume", "watch", volume.name, check=False), volume.name)
