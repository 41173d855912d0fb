"""How the SDK and the command line find a cluster, and the cluster that the SDK starts when there is none."""

import json
import os
import re
import subprocess
import sys

import pytest

import atoll
from atoll.exception import AuthError, ExecutionError, InvalidError, ServiceError
from clusters import REGIONS, Cluster, running_cluster

PROGRAM = "import atoll; print(atoll.Volume.from_name('kept', create_if_missing=True).hydrate().object_id); atoll.Client().regions"


@pytest.fixture
def user_cluster(tmp_path, monkeypatch):
    """Nothing names a cluster, and the user has none yet."""
    monkeypatch.delenv("ATOLL_CLUSTER")
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data home"))
    monkeypatch.chdir(tmp_path)
    cluster = Cluster(tmp_path / "data home/atoll/cluster")
    yield cluster
    cluster.cli("down", check=False)


def cli(*arguments, check=True):
    result = subprocess.run([os.environ["ATOLL_BINARY"], *arguments], capture_output=True, text=True, timeout=120)
    assert not check or result.returncode == 0, result.stderr
    return result


def run_at_once(count):
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    programs = [subprocess.Popen([sys.executable, "-c", PROGRAM], **options) for _ in range(count)]
    outputs, errors = zip(*(program.communicate(timeout=180) for program in programs), strict=True)
    assert [program.returncode for program in programs] == [0] * count, errors
    return set(outputs), "".join(errors)


@pytest.mark.long
def test_the_users_cluster_from_start_to_restart(user_cluster, tmp_path):
    [volume], notice = run_at_once(2)
    [stop] = re.fullmatch(r"atoll: started a local cluster, .*`(.*)`\n", notice).groups()
    assert run_at_once(1) == ({volume}, "")
    assert "kept" in cli("volume", "list").stdout
    assert not (tmp_path / "atoll-data").exists()

    subprocess.run(stop, shell=True, check=True, capture_output=True, timeout=120)
    assert not any(node["pid"] for node in user_cluster.nodes)
    assert run_at_once(1) == ({volume}, notice)

    user_cluster.cli("down")
    assert re.search(r"`atoll up --data-dir .*/atoll/cluster", cli("volume", "list", check=False).stderr)


@pytest.mark.long
def test_the_order_is_that_of_the_command_line(user_cluster, cluster, tmp_path, monkeypatch):
    def regions():
        found = atoll.Client().regions
        assert {node["region"] for node in json.loads(cli("status", "--json").stdout)["nodes"]} == set(found)
        return found

    with running_cluster(user_cluster.directory, regions=["user"]):
        assert regions() == ["user"]
        try:
            cli("up", "--detach", "--regions", "here", "--map", "none")
            assert (tmp_path / "atoll-data/cluster.json").exists()
            assert regions() == ["here"]
        finally:
            Cluster(tmp_path / "atoll-data").cli("down", check=False)
        with pytest.raises(ServiceError, match=r"atoll-data is not running; start it with `.*atoll up --detach --data-dir /"):
            regions()

        monkeypatch.setenv("ATOLL_CLUSTER", str(cluster.directory))
        assert regions() == REGIONS
        monkeypatch.setenv("ATOLL_ENDPOINT", "http://" + user_cluster.nodes[0]["endpoints"]["http"])
        monkeypatch.setenv("ATOLL_TOKEN", user_cluster.token)
        assert regions() == ["user"]
        monkeypatch.setenv("ATOLL_TOKEN", "wrong")
        monkeypatch.setenv("ATOLL_TOKEN_FILE", str(user_cluster.directory / "admin-token"))
        assert regions() == ["user"]
        assert cluster.client().regions == REGIONS


def test_a_named_directory_without_a_cluster_starts_none(user_cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("ATOLL_CLUSTER", "elsewhere")
    with pytest.raises(ServiceError, match=f"there is no cluster in {tmp_path}/elsewhere; create one with"):
        atoll.Volume.objects.list(client=atoll.Client())
    assert list(tmp_path.iterdir()) == []


def test_a_missing_or_broken_program(user_cluster, tmp_path, monkeypatch):
    def fails(message):
        with pytest.raises(ExecutionError, match=message):
            atoll.Volume.objects.list(client=atoll.Client())

    monkeypatch.setenv("ATOLL_BINARY", str(tmp_path / "missing"))
    fails("ATOLL_BINARY is .* not an executable file")
    monkeypatch.delenv("ATOLL_BINARY")
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sys, "executable", str(tmp_path / "python"))
    fails("the atoll program is not on PATH")
    assert list(tmp_path.iterdir()) == []
    (tmp_path / "atoll").write_bytes(b"built for another machine")
    (tmp_path / "atoll").chmod(0o755)
    fails("cannot execute .*atoll: Exec format error")


def test_a_data_directory_that_cannot_be_created(user_cluster, tmp_path):
    (tmp_path / "data home").write_text("a file")
    with pytest.raises(ServiceError, match="Not a directory; set XDG_DATA_HOME"):
        atoll.Volume.objects.list(client=atoll.Client())


def test_bad_endpoints_and_tokens(tmp_path, monkeypatch):
    for endpoint in ("localhost", "ftp://localhost:1", "localhost:0", "localhost:65536", "localhost:1/v1"):
        with pytest.raises(InvalidError, match="invalid endpoint"):
            atoll.Client(endpoint, "token")
    for token in (None, "two\nlines"):
        with pytest.raises(AuthError, match="no valid token"):
            atoll.Client("localhost:1", token)
    monkeypatch.setenv("ATOLL_TOKEN_FILE", str(tmp_path / "missing"))
    with pytest.raises(AuthError, match="cannot read the token file"):
        atoll.Client("localhost:1")
