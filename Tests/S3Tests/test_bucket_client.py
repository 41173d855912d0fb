"""How commands and nodes find and address a bucket: checksums, AWS files, regions and proxies.

Commands that depend on a file or a host name for their endpoint run on a `Machine`, from which no request can leave.
"""

import base64
import json
import os
import re
import subprocess

import pytest

from bucket_nodes import MIB, Files, attach, wait_for_uploads
from clusters import wait_for
from deployments import atoll
from machines import Tunnel
from servers import Proxy

# An empty variable counts as unset.
USER_FILES = {"AWS_CONFIG_FILE": "~/.aws/config", "AWS_SHARED_CREDENTIALS_FILE": "~/.aws/credentials"}
KEYS = "aws_access_key_id = {access}\naws_secret_access_key = {secret}\n"
WRONG = "endpoint_url = http://127.0.0.1:9\nregion = wrong\naws_access_key_id = wrong\naws_secret_access_key = wrong\n"


@pytest.fixture(scope="module")
def url(single, minio):
    """A bucket with one backup."""
    url, files = f"s3://{minio.make_bucket()}", Files(single)
    files.put("/file", MIB)
    single.cli("backup", url, variables=minio.variables)
    files.cli("delete", "--yes")
    return url


def self_signed(directory, names):
    """A server's certificate and key, and the variable that makes a client trust them."""
    command = ["openssl", "req", "-x509", "-config", os.devnull, "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    command += ["-subj", "/CN=test", "-addext", f"subjectAltName={names}", "-keyout", "key.pem", "-out", "server.pem"]
    subprocess.run(command, cwd=directory, check=True, capture_output=True)
    return (directory / "server.pem", directory / "key.pem"), {"AWS_CA_BUNDLE": str(directory / "server.pem")}


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    return self_signed(tmp_path_factory.mktemp("certificates"), "DNS:bucket.test,IP:127.0.0.1")


def verify(run, url, variables, **options):
    assert json.loads(run("backup", url, "--verify", "--json", variables=variables, **options).stdout) == {"verified": [1]}


def signed_regions(proxy):
    return [re.search(r"Credential=\w+/\d+/([^/]+)/", request.headers["Authorization"])[1] for request in proxy.requests]


def test_every_upload_has_its_content_md5(deploy, minio, proxy):
    deployment = deploy()
    [node] = deployment.nodes
    attach(node, minio, endpoint=proxy.endpoint)
    Files(deployment.start()).put("/file", MIB)
    wait_for_uploads(node)
    deployment.cli("backup", f"s3://{minio.make_bucket()}", variables=proxy.variables)
    uploads = [request for request in proxy.requests if request.method == "PUT"]
    for request in uploads:
        assert request.headers["Content-MD5"] == base64.b64encode(request.body_md5).decode(), request.path
    for part in (".pack", "/owner/", "/objects/", "/backups/"):
        assert any(part in request.path for request in uploads), part


CONFIGURATIONS = {
    "default": ("[default]\nendpoint_url = {endpoint}\nregion = {region}\n" + KEYS + "[profile other]\n" + WRONG, {}),
    "profile": (
        "[default]\n"
        + WRONG
        + "[work]\n"
        + WRONG
        + "[profile  work]\n# comment\nendpoint_url={endpoint}\n; comment\nregion={region}\n"
        + KEYS,
        {"AWS_PROFILE": "work"},
    ),
    "services": (
        "[default]\nendpoint_url = http://127.0.0.1:9\nservices = local\nregion = {region}\ns3 =\n  region = wrong\n"
        + KEYS
        + "[services local]\ns3 =\n  endpoint_url = {endpoint}\nsqs =\n  endpoint_url = http://127.0.0.1:9\n",
        {},
    ),
    "windows": (
        ("\ufeff[profile work]\nendpoint_url = {endpoint}\nregion = {region}\n" + KEYS).replace("\n", "\r\n"),
        {"AWS_PROFILE": "work"},
    ),
    "endpoint-variable": ("[default]\nendpoint_url = http://127.0.0.1:9\nregion = {region}\n" + KEYS, {"AWS_ENDPOINT_URL": "{endpoint}"}),
    "all-variables": (
        "[default]\n" + WRONG,
        {"AWS_ENDPOINT_URL": "{endpoint}", "AWS_REGION": "{region}", "AWS_ACCESS_KEY_ID": "{access}", "AWS_SECRET_ACCESS_KEY": "{secret}"},
    ),
}


@pytest.mark.parametrize(("text", "variables"), CONFIGURATIONS.values(), ids=CONFIGURATIONS)
@pytest.mark.long
def test_settings_come_from_the_aws_config_file(url, minio, machine, tmp_path, text, variables):
    server = machine.serve(Proxy, minio)
    # MinIO's own region is the client's default. The client corrects another one after its first request.
    values = {"endpoint": server.endpoint, "region": "eu-north-1", "access": minio.access_key_id, "secret": minio.secret_access_key}
    (tmp_path / ".aws").mkdir()
    (tmp_path / ".aws/config").write_bytes(text.format(**values).encode())
    verify(machine.atoll, url, USER_FILES | {"HOME": str(tmp_path)} | {name: value.format(**values) for name, value in variables.items()})
    assert signed_regions(server)[0] == "eu-north-1"


def test_config_file_variable_and_credentials_file(url, minio, machine, certificates, tmp_path):
    tls, trust = certificates
    server, config, credentials = machine.serve(Proxy, minio, tls), tmp_path / "elsewhere", tmp_path / ".aws/credentials"
    variables = USER_FILES | {"HOME": str(tmp_path), "AWS_CONFIG_FILE": str(config), "AWS_PROFILE": "work"}
    config.write_text(f"[profile work]\nendpoint_url = {server.endpoint}\nca_bundle = {trust['AWS_CA_BUNDLE']}\n")
    assert "no credentials for the bucket" in machine.atoll("backup", url, "--list", variables=variables, check=False).stderr
    assert not server.requests

    config.write_text(config.read_text() + KEYS.format(access="wrong", secret="wrong"))
    credentials.parent.mkdir()
    credentials.write_text("[work]\n" + KEYS.format(access=minio.access_key_id, secret=minio.secret_access_key))
    verify(machine.atoll, url, variables)


def test_node_takes_only_keys_from_the_aws_config_file(deploy, minio, proxy, tmp_path, monkeypatch):
    deployment = deploy()
    [node] = deployment.nodes
    bucket = attach(node, minio)
    del node.config["object_store"]["credentials_file"]
    keys = KEYS.format(access=minio.access_key_id, secret=minio.secret_access_key)
    (tmp_path / "config").write_text(f"[default]\nendpoint_url = {proxy.endpoint}\n{keys}")
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    deployment.start()
    wait_for(lambda: minio.objects(bucket))
    assert not proxy.requests


@pytest.mark.parametrize("status", [None, 301, 307], ids=["minio", "301", "307"])
def test_region_that_the_server_names_is_used(url, minio, proxy, status):
    if status:
        moved = (status, [("x-amz-bucket-region", minio.region)], b"<Error><Code>PermanentRedirect</Code></Error>")
        proxy.answer = lambda request: None if f"/{minio.region}/" in request.headers["Authorization"] else moved
    verify(atoll, url, proxy.variables | {"AWS_REGION": "eu-north-1"})
    regions = signed_regions(proxy)
    assert (regions[0], regions[-1]) == ("eu-north-1", minio.region)
    assert regions.count("eu-north-1") <= 2


@pytest.mark.parametrize("regions", [["not/a region"], ["us-east-1"], ["one", "two"]], ids=["invalid", "same", "alternating"])
def test_useless_region_ends_in_an_error(url, proxy, regions):
    def redirect(request):
        region = regions[len(proxy.requests) % len(regions)]
        return 301, [("x-amz-bucket-region", region)], b"<Error><Code>PermanentRedirect</Code></Error>"

    proxy.answer = redirect
    result = atoll("backup", url, "--list", variables=proxy.variables, check=False)
    assert result.returncode == 1
    assert "301 PermanentRedirect" in result.stderr
    assert len(proxy.requests) <= (1 if len(regions) == 1 else 5)


@pytest.mark.parametrize(
    ("variable", "setting", "login"),
    [("HTTPS_PROXY", "http://{}", None), ("https_proxy", "{}", None), ("HTTPS_PROXY", "http://user:p%40ss@{}/", b"user:p@ss")],
)
def test_https_goes_through_the_proxy(url, minio, machine, certificates, variable, setting, login):
    tls, trust = certificates
    with Proxy(minio, tls) as server:
        tunnel = machine.serve(Tunnel, {"bucket.test:443": server.server_port})
        variables = {"AWS_ENDPOINT_URL": "https://bucket.test", variable: setting.format(tunnel.address), "NO_PROXY": "ket.test,other.test"}
        verify(machine.atoll, url, minio.variables | trust | variables)
    assert set(tunnel.requests) == {("bucket.test:443", login and f"Basic {base64.b64encode(login).decode()}")}


def test_proxy_failures_are_reported_without_its_password(url, minio, machine):
    tunnel = machine.serve(Tunnel, {})
    for scheme, message in [("socks5", "invalid HTTPS_PROXY"), ("http", "proxy")]:
        variables = {"AWS_ENDPOINT_URL": "https://bucket.test", "HTTPS_PROXY": f"{scheme}://user:hunter2@{tunnel.address}"}
        result = machine.atoll("backup", url, "--list", variables=minio.variables | variables, check=False)
        assert result.returncode != 0
        assert message in result.stderr
        assert "hunter2" not in result.stderr


def test_certificate_must_name_the_endpoint_behind_the_proxy(url, minio, machine, tmp_path):
    tls, trust = self_signed(tmp_path, "DNS:bucket.test")
    with Proxy(minio, tls) as server:
        tunnel = machine.serve(Tunnel, {"other.test:443": server.server_port})
        variables = {"AWS_ENDPOINT_URL": "https://other.test", "HTTPS_PROXY": tunnel.address}
        result = machine.atoll("backup", url, "--list", variables=minio.variables | trust | variables, check=False)
    assert "certificate is not trusted" in result.stderr
    assert not server.requests


@pytest.mark.long
def test_exempt_endpoints_bypass_the_proxy(url, minio, machine, certificates, tmp_path):
    tls, trust = certificates
    secure, plain, tunnel = machine.serve(Proxy, minio, tls), machine.serve(Proxy, minio), machine.serve(Tunnel, {})
    (tmp_path / "hosts").write_text("127.0.0.1 bucket.test\n")
    named = f"bucket.test:{secure.server_port}"
    for endpoint, exempt in [
        *((f"https://{named}", entry) for entry in ("bucket.test", "other.test, .TEST", named, "*")),
        (secure.endpoint, ""),
        (f"http://bucket.test:{plain.server_port}", ""),
    ]:
        variables = {"AWS_ENDPOINT_URL": endpoint, "HTTPS_PROXY": f"http://{tunnel.address}", "NO_PROXY": exempt}
        verify(machine.atoll, url, minio.variables | trust | variables, hosts=tmp_path / "hosts")
    assert not tunnel.requests
