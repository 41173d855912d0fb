"""Unprivileged pods that mount Atoll on /data."""

from kube import Namespace, wait_for
from releases import IMAGE

IDLE = "trap exit TERM; sleep 86400 & wait"
GROUP = 2000


def inline(name, secret="atoll", **attributes):
    attributes = {"name": name, **attributes}
    return {"csi": {"driver": "csi.atoll.storage", "volumeAttributes": attributes, "nodePublishSecretRef": {"name": secret}}}


def pod_spec(volume, script=IDLE, *, image=None, user=1000, group=GROUP, propagation="None", restart="Never", probe=None, **mount):
    container = {
        "name": "main",
        "image": image or f"{IMAGE['repository']}:{IMAGE['tag']}",
        "imagePullPolicy": "Never",
        "command": ["sh", "-ec", script],
        "livenessProbe": probe,
        "securityContext": {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}},
        "volumeMounts": [{"name": "data", "mountPath": "/data", "mountPropagation": propagation, **mount}],
    }
    identity = {"runAsNonRoot": True, "runAsUser": user, "runAsGroup": user, "fsGroup": group}
    return {
        "restartPolicy": restart,
        "automountServiceAccountToken": False,
        "securityContext": {**identity, "seccompProfile": {"type": "RuntimeDefault"}},
        "containers": [container],
        "volumes": [{"name": "data", **volume}],
    }


class Workloads(Namespace):
    def add_token(self, secret, token):
        # A token that comes from a file ends with a newline.
        self.create("Secret", secret, stringData={"token": f"{token}\n"})

    def start(self, name, volume, script=IDLE, **options):
        self.create("Pod", name, spec=pod_spec(volume, script, **options))
        self.wait(f"pod/{name}", "condition=Ready")

    def run_job(self, name, volume, script):
        self.create("Job", name, "batch/v1", spec={"backoffLimit": 0, "template": {"spec": pod_spec(volume, script)}})
        outcome = wait_for(lambda: self.get("job", name)["status"].keys() & {"succeeded", "failed"})
        assert outcome == {"succeeded"}, self.logs(f"job/{name}")

    def claim(self, name, **attributes):
        """Creates a PersistentVolume and its ReadWriteMany claim."""
        source = {**inline(name, **attributes)["csi"], "volumeHandle": name}
        source["nodePublishSecretRef"]["namespace"] = self.name
        common, size = {"accessModes": ["ReadWriteMany"], "storageClassName": ""}, {"storage": "1Gi"}
        reference = {"namespace": self.name, "name": name}
        self.create("PersistentVolume", name, spec={**common, "capacity": size, "claimRef": reference, "csi": source})
        self.create("PersistentVolumeClaim", name, spec={**common, "resources": {"requests": size}})
        return {"persistentVolumeClaim": {"claimName": name}}
