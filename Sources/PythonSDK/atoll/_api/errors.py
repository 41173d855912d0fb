"""Turns the API's error responses into exceptions."""

import errno
import os

import httpx

from .. import exception


class RefusedError(exception.ServiceError):
    """The node is overloaded, or has discarded an upload in a change of leader."""


class TooLargeError(exception.InvalidError):
    """A limit of the node was exceeded. A recursive removal has then removed a part of the tree."""


_BY_CODE: dict[str, type[exception.Error]] = {
    "not_found": exception.NotFoundError,
    "stale": exception.NotFoundError,
    "already_exists": exception.AlreadyExistsError,
    "conflict": exception.ConflictError,
    "busy": exception.ConflictError,
    "permission_denied": exception.PermissionDeniedError,
    "not_permitted": exception.PermissionDeniedError,
    "read_only": exception.PermissionDeniedError,
    "no_space": exception.ResourceExhaustedError,
    "quota_exceeded": exception.ResourceExhaustedError,
    "too_large": TooLargeError,
    "corrupt": exception.DataLossError,
    "io_error": exception.ExecutionError,
    "unavailable": exception.ServiceError,
    "overloaded": RefusedError,
    # The session ended with its node's restart; the caller starts over.
    "bad_handle": exception.ServiceError,
    "timed_out": exception.TimeoutError,
}
_ABOUT_PATH: dict[str, tuple[type[exception.Error], int]] = {
    "not_found": (exception.PathNotFoundError, errno.ENOENT),
    "already_exists": (exception.PathExistsError, errno.EEXIST),
    "is_a_directory": (exception.PathIsDirectoryError, errno.EISDIR),
    "not_a_directory": (exception.PathNotDirectoryError, errno.ENOTDIR),
    "not_empty": (exception.DirectoryNotEmptyError, errno.ENOTEMPTY),
}
_ADVICE = {errno.EEXIST: "pass force=True to replace it", errno.ENOTEMPTY: "pass recursive=True"}


class NotSentError(exception.ServiceError):
    """No connection was made, so the request had no effect."""


class NoResponseError(exception.ServiceError):
    """The connection broke, or a proxy gave up. The node may still be executing the request."""


class OutcomeUnknownError(exception.TimeoutError):
    """The change may have been made, so it is never retried."""


class ExpiredError(exception.ExecutionError):
    """The request arrived after its `atoll-expiry-ns`. `clock_ns` is the node's time."""

    clock_ns = 0


class RangeError(exception.InvalidError):
    """The range starts at or after the end of the file."""


class MissingEnvironmentError(exception.NotFoundError):
    """The environment does not exist, so nothing can be found or created in it."""


class InvalidIdError(exception.InvalidError):
    """The text has the shape of a file system's id, but encodes none."""


def is_lost(error: Exception) -> bool:
    """Whether the request was sent, and no node reported its result."""
    return isinstance(error, (NoResponseError, exception.TimeoutError))


def outcome_unknown(cause: Exception | str) -> OutcomeUnknownError:
    if isinstance(cause, OutcomeUnknownError):
        return cause
    return OutcomeUnknownError(f"{cause}; the outcome is unknown, so check before retrying")


def about_path(code: str, path: str, advice: str | None = None) -> exception.Error:
    kind, number = _ABOUT_PATH[code]
    advice = advice or _ADVICE.get(number)
    return kind(number, os.strerror(number) + (f"; {advice}" if advice else ""), path)


def from_response(response: httpx.Response, subject: str, path: str | None) -> exception.Error:
    """`subject` says what was attempted, and `path` is the file that the request was about.

    Callers decide by the class of the result.
    """
    address = response.url.netloc.decode()
    try:
        error = response.json()["error"]
        code, target, cause, hint = (str(error[field]) for field in ("code", "object", "cause", "hint"))
        reason = error.get("reason")
    except (ValueError, KeyError, TypeError):
        kind = NoResponseError if response.is_server_error else exception.ExecutionError
        return kind(f"cannot {subject}: {address} returned HTTP status {response.status_code}, which is not a response of Atoll's API")
    if response.status_code == 401:
        return exception.AuthError(f"cannot {subject}: {address} does not accept the token; check ATOLL_TOKEN or ATOLL_TOKEN_FILE")
    if "atoll-clock-ns" in response.headers and "atoll-expiry-ns" in response.request.headers:
        expired = ExpiredError(f"cannot {subject}: {cause}")
        expired.clock_ns = int(response.headers["atoll-clock-ns"])
        return expired
    if code == "unavailable" and reason == "writes_lost":
        return RefusedError(f"cannot {subject}: {cause}; {hint}")
    if response.status_code == 416:
        return RangeError(f"cannot {subject}: {cause}")
    if path is not None and code in _ABOUT_PATH and not _is_about_filesystem(str(error.get("operation")), target, response.url.path):
        return about_path(code, path)
    if reason == "invalid_name":
        return exception.InvalidError(f"{cause}; {hint}")
    if reason == "missing_environment":
        return MissingEnvironmentError(f"cannot {subject}: {target} does not exist; create it with `atoll environment create`")
    if error.get("operation") == "decode":
        # The target is a field of the request.
        return exception.InvalidError(f"cannot {subject}: invalid {target}: {cause}")
    if reason == "invalid_id":
        return InvalidIdError(f"cannot {subject}: {cause}; {hint}")
    if reason == "unknown_region":
        code = "invalid"
    hint = hint.replace("--exclusive --take-over", "with_mount_options(exclusive=True, take_over=True)")
    return _BY_CODE.get(code, exception.InvalidError)(f"cannot {subject}: {cause}" + (f"; {hint}" if hint else ""))


def _is_about_filesystem(operation: str, target: str, url: str) -> bool:
    """Whether the file system or its version is missing, rather than a path in it."""
    if operation in ("open session", "commit"):
        return True
    return url.startswith("/v1/filesystems/") and not target.startswith("/") and url.split("/")[3] in target
