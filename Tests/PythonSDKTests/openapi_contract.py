"""A strict comparison of HTTP requests and replies with an OpenAPI document."""

import json
import re

from jsonschema import Draft202012Validator

JSON = "application/json"


def media_type(message):
    return message.headers.get("content-type", "").partition(";")[0]


class Contract:
    """Collects the `mismatches` of the exchanges that it checks, and tracks which parts of the document they cover.

    It is stricter than OpenAPI: every field needs a description, and the response `default` covers only error statuses.
    """

    def __init__(self, document):
        self.components = document["components"]
        self.operations = [
            (method.upper(), path, operation) for path, methods in document["paths"].items() for method, operation in methods.items()
        ]
        self.mismatches = set()
        self.seen_responses, self.seen_fields = set(), set()

    def check(self, response):
        request, status = response.request, response.status_code
        operation = self._operation(request)
        name = operation["operationId"]
        key = "default" if status >= 400 and str(status) not in operation["responses"] else str(status)
        if key not in operation["responses"]:
            self.mismatches.add(f"{name}: undocumented status {status}")
            return
        content, kind = operation["responses"][key].get("content", {}), media_type(response)
        self.seen_responses.add(f"{name} {key} {kind if content else ''}".strip())
        if content or (request.method != "HEAD" and status != 101 and (response.read() or kind)):
            if kind not in content:
                self.mismatches.add(f"{name}: undocumented content type '{kind}' for status {status}")
            elif length := response.headers.get("atoll-document-bytes"):
                self.check_value(name, json.loads(response.read()[: int(length)]), content[JSON]["schema"], self.seen_fields)
            elif kind == JSON and request.method != "HEAD":
                self.check_value(name, json.loads(response.read()), content[kind]["schema"], self.seen_fields)
        if response.is_success:
            self._check_request(request, operation)

    def check_value(self, name, value, schema, seen):
        validator = Draft202012Validator({**schema, "components": self.components}, format_checker=Draft202012Validator.FORMAT_CHECKER)
        self.mismatches.update(f"{name}: {error.json_path}: {error.message}" for error in validator.iter_errors(value))
        self.mismatches.update(f"{name}: {path}: undocumented field" for path in self._undocumented(value, [("", schema)], "$", seen))

    def unseen_responses(self):
        """Each as `OPERATION STATUS CONTENT-TYPE`."""
        documented = {
            f"{operation['operationId']} {status} {kind}".strip()
            for _, _, operation in self.operations
            for status, response in operation["responses"].items()
            for kind in response.get("content", [""])
        }
        return documented - self.seen_responses

    def unseen_fields(self):
        """The documented fields that no reply had, each as `SCHEMA.FIELD`. The fields inside them are left out."""
        pending = [
            ("", response["content"][JSON]["schema"])
            for _, _, operation in self.operations
            for response in operation["responses"].values()
            if JSON in response.get("content", {})
        ]
        unseen = set()
        while pending:
            for label, part in self._parts([pending.pop()]):
                pending += [(label, part["items"])] if "items" in part else []
                for name, schema in part.get("properties", {}).items():
                    if f"{label}.{name}" in self.seen_fields:
                        pending.append((f"{label}.{name}", schema))
                    elif not schema.get("writeOnly"):
                        unseen.add(f"{label}.{name}")
        return unseen

    def _operation(self, request):
        for method, path, operation in self.operations:
            if method == request.method and re.fullmatch(re.sub(r"{\w+}", "[^/]+", path.replace("{path}", ".*")), request.url.path):
                return operation
        raise AssertionError(f"undocumented route {request.method} {request.url.path}")

    def _check_request(self, request, operation):
        """The document must allow a request that the node has accepted."""
        name = f"request of {operation['operationId']}"
        known = {parameter["name"] for parameter in operation["parameters"] if parameter["in"] == "query"}
        self.mismatches.update(f"{name}: undocumented parameter {key}" for key in request.url.params if key not in known)
        if media_type(request) == JSON:
            self.check_value(name, json.loads(request.content), operation["requestBody"]["content"][JSON]["schema"], set())

    def _parts(self, schemas):
        """Expands (label, schema) pairs with the schemas that they reference or combine."""
        for label, schema in schemas:
            yield label, schema
            if "$ref" in schema:
                name = schema["$ref"].rpartition("/")[2]
                yield from self._parts([(name, self.components["schemas"][name])])
            yield from self._parts((label, part) for part in schema.get("allOf", []) + schema.get("oneOf", []))

    def _undocumented(self, value, schemas, path, seen):
        """Yields the paths of the fields that no schema describes, and adds the labels of the others to `seen`."""
        parts = list(self._parts(schemas))
        if any(label == "Any" for label, _ in parts):
            return
        if isinstance(value, list):
            for item in value:
                yield from self._undocumented(item, [(label, part["items"]) for label, part in parts if "items" in part], f"{path}[]", seen)
        elif isinstance(value, dict):
            for name, field in value.items():
                found = [
                    (f"{label}.{name}", schema)
                    for label, part in parts
                    if (schema := part.get("properties", {}).get(name, part.get("additionalProperties")))
                ]
                seen.update(label for label, _ in found)
                yield from self._undocumented(field, found, f"{path}.{name}", seen) if found else [f"{path}.{name}"]
