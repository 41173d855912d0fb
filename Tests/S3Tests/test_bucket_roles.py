"""Temporary keys of AWS roles. Every service is a mock on loopback, and so is the bucket."""

import http.server
import json
import os
import re
import subprocess
import sys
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

    def reply(self, body, status=200):
        self.send_response(status if body else 403)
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
        if self.server.errors:
            return self.reply(f"<ErrorResponse><Error><Code>{self.server.errors.pop()}</Code></Error></ErrorResponse>", 400)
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
        server.errors = []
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
    variables = {name: value.format(url=url, file=issuer.token_file) for name, value in (SOURCES.get(source, {}) | keys).items()}
    result = atoll("backup", "s3://bucket", "--list", variables=proxy.variables | variables, check=False)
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


@pytest.mark.parametrize("code", ["Throttling", "IDPCommunicationError"])
def test_a_transient_error_of_sts_is_retried(issuer, proxy, code):
    issuer.errors = [code]
    assert list_backups(issuer, proxy, "web-identity")[1] == ["ROLE1", "ROLE1"]


def test_the_containers_token_goes_to_no_other_host_in_clear_text(issuer, proxy):
    error, used = list_backups(
        issuer, proxy, "container", NO_KEYS | {"AWS_CONTAINER_CREDENTIALS_FULL_URI": "http://127.0.0.1.invalid/task"}
    )
    assert "AWS_CONTAINER_CREDENTIALS_FULL_URI must use HTTPS" in error and used == []


def stored(name):
    return f"aws_access_key_id = {name}\naws_secret_access_key = secret\n"


ROLE = "role_arn = arn:aws:iam::1:role/backup\n"
PROCESS = """credential_process = echo '{"Version": 1, "AccessKeyId": "PROCESS", "SecretAccessKey": "secret"}'\n"""
#: The configuration file, the credentials file, the variables, and the key that signs or the setting that is refused.
IDENTITIES = {
    "variables-before-role": (f"[default]\n{ROLE}", "", {"AWS_ACCESS_KEY_ID": "ENV", "AWS_SECRET_ACCESS_KEY": "secret"}, "ENV"),
    "half-of-variables": ("", f"[default]\n{stored('SHARED')}", {"AWS_ACCESS_KEY_ID": "ENV"}, "AWS_SECRET_ACCESS_KEY"),
    "role-before-keys": (f"[default]\n{ROLE}source_profile = default\n", f"[default]\n{stored('SHARED')}", {}, "role_arn"),
    "role-with-colon": ("", f"[default]\n{ROLE.replace(' =', ':')}{stored('SHARED')}", {}, "role_arn"),
    "web-identity-before-keys": ("", f"[default]\n{stored('SHARED')}", SOURCES["web-identity"], "ROLE1"),
    "web-identity-of-profile": (
        f"[profile a]\n{ROLE}web_identity_token_file = TOKEN_FILE\n",
        f"[a]\n{stored('SHARED')}",
        {"AWS_PROFILE": "a", "AWS_ENDPOINT_URL_STS": "{url}"},
        "ROLE1",
    ),
    "sso-before-keys": ("[default]\nsso_account_id = 1\n", f"[default]\n{stored('SHARED')}", {}, "sso_account_id"),
    "keys-before-process": (f"[default]\n{PROCESS}", f"[default]\n{stored('SHARED')}", {}, "SHARED"),
    "process-before-config": (f"[default]\n{PROCESS}{stored('CONFIG')}", "", {}, "credential_process"),
    "process-before-container": (f"[default]\n{PROCESS}", "", SOURCES["container"], "credential_process"),
    "default-profile-variable": ("", f"[default]\n{stored('SHARED')}[a]\n{stored('A')}", {"AWS_DEFAULT_PROFILE": "a"}, "A"),
    "two-profile-variables": ("", f"[a]\n{stored('A')}", {"AWS_PROFILE": "a", "AWS_DEFAULT_PROFILE": "b"}, "AWS_DEFAULT_PROFILE"),
    "later-default": (f"[profile default]\n{stored('FIRST')}[default]\n{stored('LATER')}", "", {}, "LATER"),
    "name-with-spaces": (f"[default]\n{stored('CONFIG')}", f"[ default ]\n{stored('SHARED')}", {}, "CONFIG"),
    "variable-in-path": (f"[default]\n{stored('CONFIG')}", "", {"AWS_SHARED_CREDENTIALS_FILE": "$HOME/a"}, "AWS_SHARED_CREDENTIALS_FILE"),
    "profile-without-keys": ("[profile a]\nregion = us-east-1\n", "", SOURCES["container"] | {"AWS_PROFILE": "a"}, "ROLE1"),
    "missing-profile": ("", "", SOURCES["container"] | {"AWS_PROFILE": "a"}, "AWS_PROFILE"),
    "boto-file": (f"[Credentials]\n{stored('BOTO')}", "", SOURCES["container"] | {"BOTO_CONFIG": "{file}.config"}, "aws_access_key_id"),
}


@pytest.fixture(params=IDENTITIES)
def identity(request, issuer):
    """Returns the variables of a case, and what is expected."""
    config, credentials, variables, expected = IDENTITIES[request.param]
    for suffix, text in ((".config", config), (".credentials", credentials)):
        issuer.token_file.with_suffix(suffix).write_text(text.replace("TOKEN_FILE", str(issuer.token_file)))
    return NO_KEYS | {"AWS_CONFIG_FILE": "{file}.config", "AWS_SHARED_CREDENTIALS_FILE": "{file}.credentials"} | variables, expected


def test_the_identity_is_that_of_the_aws_cli_or_is_refused(issuer, proxy, identity):
    variables, expected = identity
    error, used = list_backups(issuer, proxy, None, variables)
    assert used == [expected] * 2 if "_" not in expected else used == [] and expected in error, error


@pytest.mark.long
@pytest.mark.parametrize("identity", [name for name, case in IDENTITIES.items() if "_" not in case[3]], indirect=True)
def test_botocore_chooses_the_same_identity(issuer, identity):
    variables, expected = identity
    url, base = f"http://127.0.0.1:{issuer.server_port}", {"PATH": os.environ["PATH"], "AWS_EC2_METADATA_DISABLED": "true"}
    variables = {name: value.format(url=url, file=issuer.token_file) for name, value in variables.items()}
    issuer.token_file.write_text(TOKEN)
    script = "import botocore.session; print(botocore.session.Session().get_credentials().access_key)"
    assert subprocess.check_output([sys.executable, "-c", script], env=base | variables, text=True).strip() == expected
