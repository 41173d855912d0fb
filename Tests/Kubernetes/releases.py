"""Installs the charts as docs/guides/kubernetes.md does."""

import json
import os
import re

from kube import ROOT, Namespace, on_machine, run

CHARTS = ROOT / "deploy/helm"
IMAGE = {"repository": "localhost/atoll", "tag": "first", "pullPolicy": "Never"}
#: The same image under another tag, for upgrades.
NEXT_IMAGE = {**IMAGE, "tag": "next"}


class Nodes(Namespace):
    """Three nodes, in a namespace of their own."""

    def __init__(self, name, directory, chart=CHARTS / "atoll"):
        super().__init__(name)
        self.authority, self.secret = directory / "authority", directory / "secret"
        self.endpoint = f"https://atoll.{name}.svc:7443"
        self.program = os.path.abspath(os.environ["ATOLL_BINARY"])
        cluster = re.search(r"cluster (\w{22})\b", run(self.program, "ca", "init", self.authority).stdout)[1]
        (directory / "atoll").symlink_to(self.program)
        issue = [CHARTS / "issue-secret.sh", "-n", f"atoll.{name}.svc", self.authority, self.secret]
        variables = {"PATH": f"{directory}:{os.environ['PATH']}"}
        run(*issue, f"atoll-nodes.{name}.svc.cluster.local", "atoll-0=1", "atoll-1=2", "atoll-2=3", env=variables)
        self.set_secret()
        # The default requests do not fit on a small machine.
        resources = {"requests": {"cpu": "100m", "memory": "600Mi"}}
        self.helm("install", "atoll", chart, "--wait", values={"image": IMAGE, "cluster": {"id": cluster}, "resources": resources})

    def set_secret(self):
        secret = self.kubectl("create", "secret", "generic", "atoll", f"--from-file={self.secret}", "--dry-run=client", "--output=json")
        self.kubectl("apply", "--filename=-", input=secret.stdout)

    def upgrade(self, values, *options):
        self.helm("upgrade", "atoll", CHARTS / "atoll", "--reset-then-reuse-values", *options, values=values)

    def pods(self):
        return self.containers("--selector=app.kubernetes.io/name=atoll")

    def cli(self, *arguments, **options):
        access = [f"--endpoint={self.endpoint}", f"--ca-file={self.authority}/ca.pem", f"--token-file={self.authority}/admin-token"]
        return on_machine(self.program, *arguments, *access, **options)

    def token(self, name, *options):
        return json.loads(self.cli("token", "create", name, *options, "--json").stdout)["token"]

    def read(self, name, path, kind="volume"):
        """Empty if the file does not exist."""
        return self.cli(kind, "get", name, path, "-", check=False).stdout


class Driver(Namespace):
    def __init__(self, nodes):
        super().__init__("atoll-csi", security="privileged")
        # Of the machine's directories, only /var/lib is private to the cluster.
        values = {"image": IMAGE, "endpoint": nodes.endpoint, "cache": {"dir": "/var/lib/atoll-cache"}}
        values["claims"] = {"secret": "claims", "images": dict.fromkeys(["provisioner", "resizer"], "localhost/sidecar:1")}
        self.create("Secret", "claims", stringData={"token": nodes.token("claims", "--write")})
        self.helm("install", "atoll-csi", CHARTS / "atoll-csi", "--wait", f"--set-file=ca={nodes.authority}/ca.pem", values=values)

    def upgrade(self, values):
        self.helm("upgrade", "atoll-csi", CHARTS / "atoll-csi", "--reset-then-reuse-values", values=values)
        for component in ("driver", "mounter"):
            self.wait_for_rollout(f"daemonset/atoll-csi-{component}")

    def pods(self, component):
        return self.containers(f"--selector=app.kubernetes.io/component={component}")
