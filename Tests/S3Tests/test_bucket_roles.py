"""Temporary keys of AWS roles. Every service is a mock on loopback, and so is the bucket."""

import http.server
import json
import re
import threading
import urllib.parse

import pytest

from deployments import atoll

ROLES = "/latest/meta-data/iam/security-credentials/"
TOKEN = "a+b/c=d"
NO_KEYS = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}
SOURCES = {
    "web-identity": {
        "AWS_ENDPOINT_URL_STS": "{url}",
        "AWS_ROLE_ARN": "arn:aws:iam::1:role/backup",
        "AWS_WEB_IDENTITY_TOKEN_FILE": "{file}",
    },
    "container": {"AWS_CONTAINER_CREDENTIALS_FULL_URI": "{url}/task", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": "{file}"},
    "instance": {"AWS_EC2_METADATA_SERVICE_ENDPOINT": "{url}/", "AWS_EC2_METADATA_DISABLED": ""},
}


class Issuer(http.server.BaseHTTPRequestHandler):
    """Issues numbered keys to requests that carry the right token."""

    def log_message(self, *arguments):
        pass

    def keys(self):
        self.server.issued += 1
        return {"AccessKeyId": f"ROLE{self.server.issued}", "SecretAccessKey": "secret", "Expiration": self.server.expiration}

    def reply(self, body):
        self.send_response(200 if body else 403)
        body = (body or "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>").encode()
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        if (form["Action"], form["RoleArn"], form["WebIdentityToken"]) != (
            "AssumeRoleWithWebIdentity",
            "arn:aws:iam::1:role/backup",
            TOKEN,
        ):
            return self.reply(None)
        fields = "".join(f"<{name}>{value}</{name}>" for name, value in (self.keys() | {"SessionToken": "session"}).items())
        result = f"<AssumeRoleWithWebIdentityResult><Credentials>{fields}</Credentials></AssumeRoleWithWebIdentityResult>"
        namespace = "https://sts.amazonaws.com/doc/2011-06-15/"
        return self.reply(f'<AssumeRoleWithWebIdentityResponse xmlns="{namespace}">{result}</AssumeRoleWithWebIdentityResponse>')

    def do_PUT(self):
        self.reply(TOKEN if self.path == "/latest/api/token" and self.headers["x-aws-ec2-metadata-token-ttl-seconds"] else None)

    def do_GET(self):
        if self.headers["Authorization" if self.path == "/task" else "x-aws-ec2-metadata-token"] != TOKEN:
            return self.reply(None)
        if self.path == ROLES:
            return self.reply("backup\n")
        return self.reply(json.dumps(self.keys() | {"Token": "session"}) if self.path in ("/task", ROLES + "backup") else None)


@pytest.fixture
def issuer(tmp_path):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Issuer) as server:
        server.issued, server.expiration, server.token_file = 0, "2099-01-01T00:00:00.000Z", tmp_path / "token"
        server.token_file.write_text(TOKEN + "\n")
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        yield server
        server.shutdown()


def list_backups(issuer, proxy, source, keys=NO_KEYS):
    """The bucket throttles the first request, and has no backup. Returns the error and the key of each request."""
    errors = [(503, "SlowDown"), (404, "NoSuchKey")]

    def answer(request):
        status, code = errors.pop(0)
        return status, [], f"<Error><Code>{code}</Code></Error>".encode()

    proxy.answer = answer
    url = f"http://127.0.0.1:{issuer.server_port}"
    variables = {name: value.format(url=url, file=issuer.token_file) for name, value in SOURCES[source].items()}
    result = atoll("backup", "s3://bucket", "--list", variables=proxy.variables | keys | variables, check=False)
    return result.stderr, [re.search(r"Credential=(\w+)/", request.headers["Authorization"])[1] for request in proxy.requests]


@pytest.mark.parametrize("source", SOURCES)
def test_keys_of_a_role_sign_requests_and_are_reused(issuer, proxy, source):
    error, used = list_backups(issuer, proxy, source)
    assert "it is not an Atoll backup" in error
    assert used == ["ROLE1", "ROLE1"]
    assert {request.headers["x-amz-security-token"] for request in proxy.requests} == {"session"}


def test_expired_keys_are_renewed(issuer, proxy):
    issuer.expiration = "2020-01-01T00:00:00Z"
    assert list_backups(issuer, proxy, "container")[1] == ["ROLE1", "ROLE2"]


def test_stored_keys_come_before_a_role(issuer, proxy):
    keys = {"AWS_ACCESS_KEY_ID": "STORED", "AWS_SECRET_ACCESS_KEY": "secret"}
    assert list_backups(issuer, proxy, "instance", keys)[1] == ["STORED", "STORED"]
    assert issuer.issued == 0


def test_a_refused_token_is_reported(issuer, proxy):
    issuer.token_file.write_text("wrong")
    error, used = list_backups(issuer, proxy, "web-identity")
    assert "cannot get the role's keys from STS" in error
    assert "403 AccessDenied" in error
    assert used == []
