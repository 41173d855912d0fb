"""Buckets of external object stores, as directories of a function."""

import re
from dataclasses import KW_ONLY, dataclass

from . import _unsupported
from .exception import InvalidError
from .secret import Secret


@dataclass(frozen=True)
class CloudBucketMount:
    """An S3-compatible bucket, for `volumes={"/path": ...}`. Each worker mounts it with rclone.

    The default endpoint is AWS. Without `secret`, requests are anonymous.
    A call returns only after the files that it wrote are in the bucket.
    """

    bucket_name: str
    bucket_endpoint_url: str | None = None
    key_prefix: str | None = None
    secret: Secret | None = None
    _: KW_ONLY
    oidc_auth_role_arn: str | None = None
    read_only: bool = False
    requester_pays: bool = False
    force_path_style: bool = False

    def __post_init__(self) -> None:
        if self.oidc_auth_role_arn is not None:
            _unsupported.refuse("argument 'oidc_auth_role_arn' of CloudBucketMount", "oidc_auth_role_arn")
        if not _matches(r"[A-Za-z0-9][A-Za-z0-9._-]{0,254}", self.bucket_name):
            raise InvalidError(f"invalid bucket_name {self.bucket_name!r}: expected a name without s3:// or a path")
        # The message omits the URL, which may contain a password.
        if self.bucket_endpoint_url is not None and not _matches(r"https?://[\w.:\[\]-]+(/[\w./-]*)?", self.bucket_endpoint_url):
            raise InvalidError("invalid bucket_endpoint_url: expected http://HOST[:PORT] or https://HOST[:PORT], without credentials")
        if self.key_prefix and not _matches(r"((?!\.\.?/)[^/\0]+/)+", self.key_prefix):
            raise InvalidError(f"invalid key_prefix {self.key_prefix!r}: expected a relative path that ends in '/', without '.' or '..'")
        if not isinstance(self.secret, Secret | None):
            raise InvalidError(f"invalid secret: expected a Secret, not a {type(self.secret).__name__}; use Secret.from_dict()")
        if self.requester_pays and self.secret is None:
            raise InvalidError("requester_pays needs credentials; pass secret=")


def _matches(pattern: str, value: object) -> bool:
    return isinstance(value, str) and re.fullmatch(pattern, value) is not None
