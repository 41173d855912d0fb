"""The audit log, and what `atoll doctor` calls unsafe."""

import json

import boto3
import botocore.config
import botocore.exceptions
import httpx
import pytest

from clusters import PLAIN_HTTP, wait_for


def events(node, **fields):
    lines = [json.loads(line) for line in (node.directory / "data/audit/audit.log").read_text().splitlines()]
    return [line for line in lines if fields.items() <= line.items()]


def request(node, method, path, token, source="127.0.0.1", **options):
    headers = {"authorization": f"Bearer {token}", **options.pop("headers", {})}
    with httpx.Client(transport=httpx.HTTPTransport(local_address=source, verify=PLAIN_HTTP["verify"]), trust_env=False) as client:
        return client.request(method, f"http://{node.address}/v1{path}", headers=headers, timeout=60, **options)


def test_changes_and_refusals_name_the_token_the_address_and_the_object(deploy):
    deployment = deploy().start()
    [node] = deployment.nodes
    writer, reader = (deployment.json("token", "create", *words)["token"] for words in (["ci", "--write"], ["viewer"]))

    def as_writer(*arguments, **options):
        return deployment.cli(*arguments, variables={"ATOLL_TOKEN": writer}, **options)

    as_writer("volume", "create", "data")
    for _ in range(2):
        as_writer("volume", "put", "data", "-", "/file", "--force", input="content")
    as_writer("volume", "tag", "data", "production")
    as_writer("volume", "rollback", "data", 1, "--yes")
    as_writer("volume", "rename", "data", "old", "--yes")
    path = f"/filesystems/{deployment.json('volume', 'list')['filesystems'][0]['id']}"
    assert request(node, "DELETE", path, reader, "127.0.0.7").status_code == 403
    # No header hides a change or forges its address.
    forged = {"atoll-hops": "2", "atoll-peer": "10.9.9.9"}
    assert request(node, "DELETE", path, writer, "127.0.0.8", headers=forged).is_success
    deployment.cli("token", "revoke", "viewer")
    assert request(node, "GET", "/status", reader, "127.0.0.9").status_code == 401
    request(node, "DELETE", f"/tokens/{writer}", deployment.token)

    assert [(each["action"], each["token"], each.get("object"), each.get("detail")) for each in events(node, event="change")[2:8]] == [
        ("createFilesystem", "ci", "volume main/data", None),
        ("setTag", "ci", "volume main/data", "production"),
        ("performOperation", "ci", "volume main/data", "rollback to version 1"),
        ("renameFilesystem", "ci", "volume main/data", "old"),
        ("deleteFilesystem", "ci", "volume main/old", None),
        ("revokeToken", "admin", "token viewer", None),
    ]
    assert events(node, action="createToken", object="token ci", token="admin", status=201)
    assert events(node, event="change", action="deleteFilesystem", address="127.0.0.8")
    assert events(node, event="refusal", token="viewer", object="volume main/old", address="127.0.0.7", status=403)
    wait_for(lambda: events(node, event="refusal", token="viewer", address="127.0.0.9", status=401))
    wait_for(lambda: events(node, action="revokeToken", status=400))
    assert not any(secret in json.dumps(events(node)) for secret in (writer, reader, deployment.token))


def test_a_forwarded_change_is_recorded_once_with_its_client(deploy):
    deployment = deploy(2).start()
    first, second = deployment.nodes
    wait_for(lambda: all(member["status"] == "alive" for member in deployment.get(first, "/v1/members").json()["members"]))
    identity = deployment.json("volume", "create", "data")["id"]
    wait_for(lambda: request(second, "GET", f"/filesystems/{identity}", deployment.token).is_success)
    options = {"headers": {"atoll-node": "2"}, "json": {"quota_bytes": 1 << 30}}
    request(first, "PATCH", f"/filesystems/{identity}/quota", deployment.token, "127.0.0.7", **options).raise_for_status()
    [event] = events(first, action="configureQuota") + events(second, action="configureQuota")
    assert (event["forwarded_for"], event["object"]) == ("127.0.0.7", "volume main/data")


def test_refusals_are_limited_by_address_and_counted(deploy):
    deployment = deploy().start()
    [node] = deployment.nodes
    for _ in range(100):
        request(node, "GET", "/status", "wrong", "127.0.0.7")
    request(node, "GET", "/status", "wrong", "127.0.0.8")
    node.process.terminate()
    node.process.wait()
    logged = len(events(node, event="refusal", address="127.0.0.7"))
    assert logged <= 60 and logged + sum(each["count"] for each in events(node, event="suppressed", address="127.0.0.7")) == 100
    assert events(node, event="refusal", address="127.0.0.8")


def test_the_s3_api_is_audited(deploy):
    deployment = deploy()
    [node] = deployment.nodes
    node.config["s3"] = {}
    keys = deployment.start().json("token", "create", "uploader", "--s3", "--write")

    def client(secret):
        config = botocore.config.Config(s3={"addressing_style": "path"}, proxies={})
        return boto3.Session(keys["access_key_id"], secret).client(
            "s3", "us-east-1", endpoint_url=f"http://{node.host}:7490", config=config
        )

    client(keys["secret_access_key"]).create_bucket(Bucket="photos")
    with pytest.raises(botocore.exceptions.ClientError):
        client("wrong").get_object(Bucket="photos", Key="cat")
    client(keys["secret_access_key"]).delete_bucket(Bucket="photos")
    assert [(each["action"], each["object"], each["token"], each.get("error")) for each in events(node, interface="s3")] == [
        ("createBucket", "volume main/photos", "uploader", None),
        ("GET", "bucket photos", "uploader", "SignatureDoesNotMatch"),
        ("deleteBucket", "volume main/photos", "uploader", None),
    ]


def test_a_failure_to_write_is_reported_and_fails_no_request(deploy, tmp_path):
    deployment = deploy()
    [node] = deployment.nodes
    file = tmp_path / "audit.log"
    file.symlink_to("/dev/full")
    node.config["audit_file"] = str(file)

    def grades():
        return [each["grade"] for each in deployment.json("doctor", check=False)["findings"] if each["what"] == "audit log of node-1"]

    deployment.start().cli("volume", "create", "lost")
    assert grades() == ["wrong"]
    wait_for(lambda: any("cannot write the audit log" in line and "main/lost" in line for line in node.log.splitlines()))
    file.unlink()
    deployment.cli("volume", "create", "kept")
    assert json.loads(file.read_text())["object"] == "volume main/kept"
    assert grades() == ["doubtful"]


def test_doctor_names_tokens_that_never_expire(deploy):
    deployment = deploy()

    def warnings():
        return {each["what"]: each["text"] for each in deployment.json("doctor")["findings"] if each["grade"] == "doubtful"}

    deployment.start().cli("token", "create", "brief", "--expires", "1d")
    assert not {"tokens", "HTTP port of node-1"} & warnings().keys()
    deployment.cli("token", "create", "eternal")
    assert "eternal" in warnings()["tokens"] and "brief" not in warnings()["tokens"]
