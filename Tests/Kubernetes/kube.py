"""Runs commands on the one-node Kubernetes of cluster/up.sh."""

import json
import os
import subprocess
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def run(*command, check=True, timeout=700, input="", **options):
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=timeout, input=input, **options)
    assert not check or result.returncode == 0, result.stdout + result.stderr
    return result


def directory():
    """Holds the cluster's programs, state and logs."""
    return Path(os.environ["KUBERNETES_DIRECTORY"]).resolve()


def on_machine(*command, **options):
    return run(directory() / "enter", *command, **options)


def wait_for(condition, timeout=300):
    """Returns the condition's first true value. Polls slowly, because most conditions start kubectl."""
    deadline = time.monotonic() + timeout
    while not (value := condition()):
        assert time.monotonic() < deadline, f"still false after {timeout} s: {condition}"
        time.sleep(1)
    return value


class Namespace:
    def __init__(self, name, security="restricted"):
        """`security` is the Pod Security Standard that the API server enforces."""
        self.name = name
        self.kubectl("create", "namespace", name)
        self.kubectl("label", "namespace", name, f"pod-security.kubernetes.io/enforce={security}")
        self.wait("serviceaccount/default", "create")

    def kubectl(self, *arguments, **options):
        return on_machine("kubectl", "--namespace", self.name, *arguments, **options)

    def helm(self, *arguments, values=None):
        source = ["--values", "-"] if values else []
        return on_machine("helm", "--namespace", self.name, "--timeout=600s", *arguments, *source, input=json.dumps(values))

    def create(self, kind, name, api="v1", **fields):
        self.kubectl("create", "--filename=-", input=json.dumps({"apiVersion": api, "kind": kind, "metadata": {"name": name}, **fields}))

    def get(self, *arguments):
        return json.loads(self.kubectl("get", *arguments, "--output=json").stdout)

    def wait(self, resource, condition):
        self.kubectl("wait", resource, f"--for={condition}", "--timeout=300s")

    def wait_for_rollout(self, resource):
        self.kubectl("rollout", "status", resource, "--timeout=600s")

    def logs(self, resource):
        return self.kubectl("logs", resource, check=False).stdout

    def shell(self, pod, script, **options):
        return self.kubectl("exec", pod, "--", "sh", "-ec", script, **options)

    def events(self, pod, reason):
        return [event["message"] for event in self.get("events", f"--field-selector=involvedObject.name={pod},reason={reason}")["items"]]

    def containers(self, *selection):
        """The ids of the running containers, by pod. They change with any restart. Pods that are being deleted are left out."""
        pods = [pod for pod in self.get("pods", *selection)["items"] if "deletionTimestamp" not in pod["metadata"]]
        statuses = {pod["metadata"]["name"]: pod["status"].get("containerStatuses", []) for pod in pods}
        return {name: [item["containerID"] for item in items if "running" in item["state"]] for name, items in statuses.items()}
