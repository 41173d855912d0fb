"""Runs `atoll volume import`. It has no HTTP route, because nodes take no bucket credentials from clients."""

import json
from collections.abc import Mapping

from . import _program
from ._api import catalog
from .client import Client
from .exception import ExecutionError
from .records import ImportResult
from .secret import Secret

# An interrupted import takes up to 30 s to commit its checkpoint.
_STOP_TIMEOUT_S = 40
# If a secret has one variable of a group, the caller's others must not outrank it. Keys would also outrank a profile.
_PROFILE = {"AWS_PROFILE", "AWS_DEFAULT_PROFILE"}
_KEYS = {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN"}
_REGION = {"AWS_REGION", "AWS_DEFAULT_REGION"}
_ENDPOINT = {"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"}


def run(
    client: Client, record: catalog.Record, url: str, path: str, message: str, secret: Secret | None, flags: Mapping[str, bool]
) -> ImportResult:
    subject = f"import {url} into {record.label}"
    region = client._transport.nodes.home if record.restricted_to else client._region
    variables = client._child_variables(region)
    if secret is not None:
        found = secret._values()
        values = {name: found[name] for name in secret._required_keys or found if name.startswith("AWS_")}
        for group, others in ((_KEYS, _PROFILE), (_PROFILE, set()), (_REGION, set()), (_ENDPOINT, set())):
            if values.keys() & (group | others):
                variables = {name: value for name, value in variables.items() if name not in group}
        variables.update(values)
    options = [f"--{name}={value}" for name, value in (("region", region), ("message", message)) if value]
    arguments = ["volume", "import", record.id, url, path, "--json", *options, *(flag for flag, is_set in flags.items() if is_set)]
    result = _program.run_interruptibly(subject, arguments, env=variables, stop_timeout=_STOP_TIMEOUT_S)
    if result.returncode != 0:
        raise ExecutionError(f"cannot {subject}: {_program.complaint(result.stderr)}")
    report = json.loads(result.stdout)
    archived = report.get("archived", 0), tuple(report.get("archived_objects", ()))
    return ImportResult(report["version"], report["files"], report["unchanged"], report["copied_bytes"], *archived)
