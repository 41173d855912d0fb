"""HTTPS: addresses, trusted authorities, and the reasons for a refused handshake."""

import ssl
import threading
from collections.abc import Mapping

from ..exception import InvalidError
from .errors import NotSentError

SCHEME = "https://"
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
    """The system's authorities and those in `ca_file`. They are slow to load, so that waits for the first HTTPS request."""

    def __init__(self, ca_file: str | None) -> None:
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._ca_file = ca_file
        self._is_loaded = False
        self._lock = threading.Lock()

    def load(self) -> None:
        with self._lock:
            if self._is_loaded:
                return
            if self._ca_file is not None:
                try:
                    self.context.load_verify_locations(self._ca_file)
                except OSError as error:
                    reason = "it contains no certificate in PEM format" if isinstance(error, ssl.SSLError) else error.strerror
                    raise InvalidError(f"cannot use the CA file {self._ca_file}: {reason}; {_USE_CA}") from None
            self.context.load_default_certs()
            self._is_loaded = True


def choose_address(endpoints: Mapping[str, str], needs_tls: bool) -> str | None:
    """A member's address. A client that was given HTTPS never falls back to plain HTTP."""
    if "http" in endpoints and not needs_tls:
        return endpoints["http"]
    return SCHEME + endpoints["https"] if "https" in endpoints else None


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
