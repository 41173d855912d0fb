"""`atoll token`: scoped tokens, and replacing the admin token."""

import json
import socket
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest

from clusters import PLAIN_HTTP, running_cluster, wait_for
from deployments import HTTP_PORT, Deployment, atoll

CSRF = {"atoll-csrf": "1"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    deployment = Deployment(tmp_path_factory.mktemp("tokens"), 1)
    try:
        deployment.start()
        deployment.cli("environment", "create", "staging")
        for arguments in [("volume", "create", "data"), ("nfs", "create", "share"), ("volume", "create", "other", "-e", "staging")]:
            deployment.cli(*arguments)
        yield deployment
    finally:
        deployment.kill()


def request(node, method, path, **options):
    return httpx.request(method, f"http://{node.address}{path}", timeout=60, **PLAIN_HTTP, **options)


def accepts(node, token):
    status = request(node, "GET", "/v1/login", headers={"authorization": f"Bearer {token}"}).status_code
    assert status in (200, 401)
    return status == 200


def create(cluster, *arguments):
    return cluster.cli("token", "create", *arguments).stdout.strip()


def allows(cluster, token, *arguments):
    return cluster.cli(*arguments, check=False, variables={"ATOLL_TOKEN": token}).returncode == 0


def listed(cluster, name, *options):
    return [token for token in cluster.json("token", "list", *options)["tokens"] if token["name"] == name]


def install(node, text, mode=0o600):
    new = node.directory / "admin-token.new"
    new.write_text(text)
    new.chmod(mode)
    new.replace(node.directory / "admin-token")


def test_a_bare_token_reads_the_current_environment(cluster):
    result = cluster.cli("token", "create", "bare", variables={"ATOLL_ENVIRONMENT": "staging"})
    [secret] = result.stdout.splitlines()
    assert "read access to environment 'staging'" in result.stderr and secret not in result.stderr
    assert allows(cluster, secret, "volume", "ls", "other", "-e", "staging")
    assert not allows(cluster, secret, "volume", "put", "other", __file__, "/file", "-e", "staging")
    assert not allows(cluster, secret, "volume", "ls", "data")
    assert not allows(cluster, secret, "token", "list")


def test_scopes_are_given_and_listed_by_name(cluster):
    created = cluster.json("token", "create", "ci", "--volume", "data", "--nfs", "share", "--write", "--expires", "30d")
    assert allows(cluster, created["token"], "volume", "put", "data", __file__, "/file")
    assert allows(cluster, created["token"], "nfs", "put", "share", __file__, "/file")
    assert not allows(cluster, created["token"], "volume", "ls", "other", "-e", "staging")
    [row] = listed(cluster, "ci")
    assert row["id"] == created["id"] and row["expires_at"] > row["created_at"]
    assert row["scopes"] == ["volume main/data:write", "nfs main/share:write"]
    assert created["token"] not in cluster.cli("token", "list").stdout

    create(cluster, "both", "--environment", "main", "--environment", "staging")
    assert listed(cluster, "both")[0]["scopes"] == ["environment main:read", "environment staging:read"]
    assert allows(cluster, create(cluster, "operator", "--admin"), "token", "list")


def test_revoking_ends_access_and_frees_the_name(cluster):
    secret = create(cluster, "laptop")
    taken = cluster.cli("token", "create", "laptop", check=False)
    assert (taken.returncode, taken.stdout) == (2, "") and "already has this name" in taken.stderr
    cluster.cli("token", "revoke", "laptop")
    wait_for(lambda: not accepts(cluster.nodes[0], secret))
    assert "already revoked" in cluster.cli("token", "revoke", "laptop").stdout
    cluster.cli("token", "revoke", cluster.json("token", "create", "laptop")["id"])
    assert listed(cluster, "laptop") == []
    assert [row["state"] for row in listed(cluster, "laptop", "--all")] == ["revoked", "revoked"]


def test_a_token_expires(cluster):
    secret = create(cluster, "brief", "--expires", "1s")
    wait_for(lambda: not accepts(cluster.nodes[0], secret))
    assert [row["state"] for row in listed(cluster, "brief", "--all")] == ["expired"]


def test_one_of_several_concurrent_commands_gets_the_name(cluster):
    with ThreadPoolExecutor() as pool:
        results = list(pool.map(lambda _: cluster.cli("token", "create", "raced", check=False), range(4)))
    assert sorted(result.returncode for result in results) == [0, 2, 2, 2]
    assert len(listed(cluster, "raced")) == 1
    assert accepts(cluster.nodes[0], "".join(result.stdout for result in results).strip())


def test_a_name_that_the_api_gave_twice_is_not_revoked(cluster):
    body = {"description": "twin", "scopes": [{"cluster": "admin"}]}
    for _ in range(2):
        request(cluster.nodes[0], "POST", "/v1/tokens", json=body, headers={"authorization": f"Bearer {cluster.token}"}).raise_for_status()
    assert "give an id" in cluster.cli("token", "revoke", "twin", check=False).stderr
    assert len(listed(cluster, "twin")) == 2


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        (["create", "12"], 2, "looks like a token id"),
        (["create", "a b"], 2, "invalid name"),
        (["create", "x", "--expires", "30"], 2, "invalid duration"),
        (["create", "x", "--expires", "0s"], 2, "at least 1s"),
        (["create", "x", "--admin", "--volume", "data"], 2, "--admin"),
        (["create", "x", "--volume", "data", "--volume", "missing"], 1, "missing"),
        (["create", "x", "--environment", "missing"], 1, "missing"),
        (["revoke", "missing"], 1, "no such token"),
        (["rotate-admin"], 2, "--authority"),
    ],
)
def test_a_mistake_gets_one_line_and_changes_nothing(cluster, arguments, code, message):
    before = len(cluster.json("token", "list", "--all")["tokens"])
    result = cluster.cli("token", *arguments, check=False)
    assert (result.returncode, result.stdout, result.stderr.count("\n")) == (code, "", 1) and message in result.stderr
    assert len(cluster.json("token", "list", "--all")["tokens"]) == before


@pytest.mark.long
def test_the_admin_token_is_replaced_in_three_steps(deploy):
    deployment = deploy().start()
    [node], old, file = deployment.nodes, deployment.token, deployment.authority / "admin-token"
    scoped = create(deployment, "scoped")

    def step(number):
        assert f"Step {number} of 3" in atoll("token", "rotate-admin", "--authority", deployment.authority).stdout
        install(node, file.read_text())
        wait_for(lambda: node.log.count("reloaded the admin token file") == number)
        deployment.cli("token", "list", "--token-file", file)
        return file.read_text().split()

    def log_in(token):
        response = request(node, "POST", "/v1/login", json={"token": token}, headers=CSRF)
        return {"cookie": response.headers["set-cookie"].split(";")[0]}

    def is_logged_in(cookie):
        return request(node, "GET", "/v1/login", headers=cookie).status_code == 200

    old_login = log_in(old)
    first, new = step(1)
    assert first == old and accepts(node, old) and accepts(node, new)
    assert step(2) == [new, old] and accepts(node, old) and is_logged_in(old_login)
    new_login = log_in(new)
    assert len(request(node, "DELETE", "/v1/login", headers=CSRF).headers.get_list("set-cookie")) == 2

    with socket.create_connection((node.host, HTTP_PORT), timeout=90) as connection, connection.makefile("rb") as stream:
        upgrade = "Connection: upgrade\r\nUpgrade: atoll-operations/1"
        connection.sendall(f"GET /v1/operations HTTP/1.1\r\nHost: node\r\nAuthorization: Bearer {old}\r\n{upgrade}\r\n\r\n".encode())
        assert b" 101 " in stream.readline()
        assert step(3) == [new]
        assert not accepts(node, old) and not is_logged_in(old_login)
        assert accepts(node, new) and is_logged_in(new_login) and accepts(node, scoped)
        assert b"the token is no longer valid" in stream.read()
    assert old not in node.log and new not in node.log and file.stat().st_mode & 0o777 == 0o600


@pytest.mark.long
def test_an_invalid_admin_token_file_is_logged_once_and_changes_nothing(cluster):
    [node], other = cluster.nodes, "another-token-of-enough-length"
    cases = [(f"{other}\nshort\n", 0o600, "16 to 256"), (other, 0o644, "other users"), (f"{other}\n" * 5, 0o600, "more than 4")]
    for text, mode, cause in cases:
        install(node, text, mode)
        wait_for(lambda cause=cause: cause in node.log)
        assert accepts(node, cluster.token) and not accepts(node, other)
    install(node, f"\n{cluster.token}\r\n{other}\r\n")
    wait_for(lambda: accepts(node, other))
    assert accepts(node, cluster.token) and node.log.count("cannot reload the admin token file") == len(cases)


@pytest.mark.long
def test_a_local_cluster_rotates_in_one_command_and_resumes_an_interrupted_rotation(tmp_path):
    with running_cluster(tmp_path / "cluster", regions=["east"]) as local:
        address = json.loads((local.directory / "cluster.json").read_text())["nodes"][0]["http"]
        seen = [local.token]
        for is_interrupted in (False, True):
            if is_interrupted:
                local.cli("token", "rotate-admin", "--authority", local.directory)
                local.cli("volume", "create", "during")
                program = "import atoll; atoll.Volume.from_name('during').listdir('/')"
                assert local.python("-c", program).returncode == 0
            local.cli("token", "rotate-admin")
            assert local.token not in seen and len(local.token.split()) == 1
            refused = atoll("token", "list", "--endpoint", address, check=False, variables={"ATOLL_TOKEN": seen[-1]})
            assert "the token is not valid here" in refused.stderr
            local.cli("token", "list")
            seen.append(local.token)
