"""Configures rclone for one bucket, and translates its errors."""

import os
import re
import shutil
import subprocess
from urllib.parse import urlsplit

from ..cloud_bucket_mount import CloudBucketMount
from ..exception import AuthError, Error, ExecutionError, InvalidError, NotFoundError, PermissionDeniedError, ServiceError

# The first version with the vfs/queue command.
_VERSION_MIN = (1, 68)
_PROVIDERS = {"amazonaws.com": "AWS", "r2.cloudflarestorage.com": "Cloudflare", "storage.googleapis.com": "GCS"}
# The first pattern that matches rclone's message applies.
_FAILURES: list[tuple[str, type[Error], str]] = [
    ("InvalidAccessKeyId|SignatureDoesNotMatch|ExpiredToken|InvalidToken", AuthError, "the key was rejected; check the secret"),
    ("AuthorizationHeaderMalformed|PermanentRedirect", InvalidError, "the region is wrong; set AWS_REGION in the secret"),
    ("StatusCode: 40[13]", PermissionDeniedError, "access was denied; check the secret and the bucket's policy"),
    ("NoSuchBucket|directory not found", NotFoundError, "the bucket does not exist; check bucket_name"),
    ("request send failed", ServiceError, "the endpoint is unreachable; check bucket_endpoint_url and force_path_style"),
]


class Rclone:
    """`subject` completes "cannot ..." in error messages."""

    def __init__(self, bucket: CloudBucketMount, subject: str) -> None:
        self.remote = f":s3:{bucket.bucket_name}/{bucket.key_prefix or ''}"
        self._options = _backend_options(bucket, subject)
        # Credentials go in the environment because every user can read a command line.
        self.variables = {
            **{name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "RCLONE_"))},
            **{f"RCLONE_S3_{name.upper()}": value for name, value in self._options.items()},
            "AWS_EC2_METADATA_DISABLED": "true",
        }
        if bucket.secret is not None and (bundle := bucket.secret._values().get("AWS_CA_BUNDLE")):
            self.variables["RCLONE_CA_CERT"] = os.path.abspath(bundle)
        self._check_version(subject)
        # `rclone mount` succeeds without contacting the store, and shows a missing bucket as empty.
        listing = self._run("lsf", "--retries=1", "--dirs-only", self.remote)
        if listing.returncode != 0:
            raise self.error(subject, listing.stderr)

    def command(self, *arguments: str) -> list[str]:
        """The process is killed when the thread that started it ends."""
        options = [f"--config={os.devnull}", "--contimeout=10s", "--timeout=60s", "--low-level-retries=3", "--use-server-modtime"]
        return ["setpriv", "--pdeathsig=KILL", "--", "rclone", *options, *arguments]

    def error(self, subject: str, log: str) -> Error:
        """Translates the last line of `log`."""
        detail = re.sub(r"^[\d/]+ [\d:]+ \w+ *: ", "", log.strip().rpartition("\n")[2]) or "no message"
        matches = ((kind, reason) for pattern, kind, reason in _FAILURES if re.search(pattern, detail))
        kind, reason = next(matches, (ExecutionError, "rclone failed"))
        # Some stores quote the key in their response.
        for name in ("session_token", "secret_access_key", "access_key_id"):
            if value := self._options.get(name):
                detail = detail.replace(value, "***")
        return kind(f"cannot {subject}: {reason} ({detail})")

    def _check_version(self, subject: str) -> None:
        advice = "install rclone {}.{} or later".format(*_VERSION_MIN)
        if shutil.which("rclone") is None:
            raise ExecutionError(f"cannot {subject}: rclone is not on PATH; {advice}")
        found = re.match(r"rclone v?(\d+)\.(\d+)", self._run("version").stdout)
        if found and (int(found[1]), int(found[2])) < _VERSION_MIN:
            raise ExecutionError(f"cannot {subject}: {found[0]} is too old; {advice}")

    def _run(self, *arguments: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run(self.command(*arguments), env=self.variables, cwd="/", capture_output=True, errors="replace")


def _backend_options(bucket: CloudBucketMount, subject: str) -> dict[str, str]:
    host = urlsplit(bucket.bucket_endpoint_url or "").hostname or "amazonaws.com"
    provider = next((name for domain, name in _PROVIDERS.items() if f".{host}".endswith(f".{domain}")), "Other")
    options = {
        # rclone ignores force_path_style for AWS.
        "provider": "Other" if provider == "AWS" and bucket.force_path_style else provider,
        "endpoint": bucket.bucket_endpoint_url or "",
        "force_path_style": str(bool(bucket.force_path_style)),
        "requester_pays": str(bool(bucket.requester_pays)),
        # No fallback to profiles or instance metadata.
        "env_auth": "false",
        # Never create the bucket.
        "no_check_bucket": "true",
        # Without it, GCS decompresses a gzip-encoded object and ignores Range, but still lists the compressed size.
        "use_accept_encoding_gzip": "true",
    }
    if bucket.secret is None:
        return options
    values = bucket.secret._values()
    if provider == "GCS":
        names = {"access_key_id": "GOOGLE_ACCESS_KEY_ID", "secret_access_key": "GOOGLE_ACCESS_KEY_SECRET"}
    else:
        names = {"access_key_id": "AWS_ACCESS_KEY_ID", "secret_access_key": "AWS_SECRET_ACCESS_KEY"}
        options["session_token"] = values.get("AWS_SESSION_TOKEN", "")
        options["region"] = values.get("AWS_REGION") or values.get("AWS_DEFAULT_REGION", "")
    if missing := [name for name in names.values() if not values.get(name)]:
        place = "dict" if bucket.secret._name is None else "environment"
        raise InvalidError(f"cannot {subject}: {bucket.secret!r} is incomplete; set {' and '.join(missing)} in the {place}")
    return options | {option: values[name] for option, name in names.items()}
