"""HTTPS: addresses, trusted authorities, and the reasons for a refused handshake."""

import contextlib
import functools
import ssl
import tempfile
import threading
import time
from collections.abc import Mapping
from pathlib import Path
from typing import IO

from ..exception import InvalidError
from .errors import NotSentError

SCHEME = "https://"
_REREAD_S = 1
_USE_CA = "set ca_file or ATOLL_CA_FILE to the cluster's ca.pem"
# By OpenSSL's X509_V_ERR_* code.
_ADVICE = {
    9: "check the clock of this machine",
    10: "renew the node's certificate",
    62: "use a name in the certificate",
    64: "use a name in the certificate",
}


class HandshakeError(NotSentError):
    """A retry on the same node would fail in the same way."""


class Trust:
    """The system's authorities and those in `ca_file`. They are slow to load, so that waits for the first HTTPS request.

    Authorities that are added to the file later are trusted too, so a client outlives a rotation of the CA's key.
    """

    def __init__(self, ca_file: str | None) -> None:
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._ca_file = ca_file
        self._is_loaded = False
        self._next_check = 0.0
        self._added = ""
        self._lock = threading.Lock()

    def load(self, learned: str | None) -> None:
        """`learned` is the cluster's CA, as the node at a plain address has given it. It counts only without a file."""
        with self._lock:
            if not self._is_loaded:
                self._load_first()
            elif self._ca_file is not None and time.monotonic() >= self._next_check:
                self._next_check = time.monotonic() + _REREAD_S
                # A file that is missing or half written changes nothing.
                with contextlib.suppress(OSError, ValueError):
                    self._add(Path(self._ca_file).read_text(encoding="ascii", errors="ignore"))
            if self._ca_file is None and learned:
                with contextlib.suppress(OSError, ValueError, TypeError):
                    self._add(learned)

    def _add(self, pem: str) -> None:
        if pem != self._added:
            self.context.load_verify_locations(cadata=pem)
            self._added = pem

    def _load_first(self) -> None:
        if self._ca_file is not None:
            try:
                self.context.load_verify_locations(self._ca_file)
            except OSError as error:
                reason = "it contains no certificate in PEM format" if isinstance(error, ssl.SSLError) else error.strerror
                raise InvalidError(f"cannot use the CA file {self._ca_file}: {reason}; {_USE_CA}") from None
        self.context.load_default_certs()
        self._is_loaded = True


@functools.cache
def temporary_file(pem: str) -> IO[str]:
    """A CA file for child processes. It is removed when this process ends."""
    file = tempfile.NamedTemporaryFile("w", prefix="atoll-ca-", suffix=".pem")  # noqa: SIM115
    file.write(pem)
    file.flush()
    return file


def choose_address(endpoints: Mapping[str, str], needs_tls: bool) -> str | None:
    """A member's address. Plain HTTP is only for a node without HTTPS, and never for a client that was given HTTPS."""
    if "https" in endpoints:
        return SCHEME + endpoints["https"]
    return None if needs_tls else endpoints.get("http")


def refusal(error: BaseException, subject: str, node: str) -> HandshakeError | None:
    """None unless `error` comes from a rejected certificate or a port without TLS."""
    prefix = f"cannot {subject}: TLS handshake with {node.removeprefix(SCHEME)} failed"
    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, ssl.SSLCertVerificationError):
            return HandshakeError(f"{prefix}: {cause.verify_message.rstrip('.')}; {_ADVICE.get(cause.verify_code, _USE_CA)}")
        if isinstance(cause, ssl.SSLError) and cause.reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
            return HandshakeError(f"{prefix}: the port does not serve HTTPS; use the node's listen.https port, or http:// with this one")
        cause = cause.__cause__ or cause.__context__
    return None
