"""Plays the part of the external provisioner and resizer, whose images these tests cannot pull.

It calls the controller's socket with an independent gRPC client, and the API server with the rights of the controller's service account.
"""

import base64
import json
import os
from pathlib import Path

from csi_client import MULTI_NODE_MULTI_WRITER, Client, entries
from kube import directory, on_machine

PREFIX = "csi.storage.k8s.io/"
DELETION_SECRET = "volume.kubernetes.io/provisioner-deletion-secret-"
UNITS = {"Mi": 1 << 20, "Gi": 1 << 30}


def size(quantity):
    return int(quantity[:-2]) * UNITS[quantity[-2:]]


class Sidecars:
    def __init__(self, driver):
        self.driver = driver

    def kubectl(self, *arguments, **options):
        return on_machine("kubectl", f"--as=system:serviceaccount:{self.driver.name}:atoll-csi-controller", *arguments, **options).stdout

    def get(self, *arguments):
        return json.loads(self.kubectl("get", *arguments, "--output=json"))

    def call(self, method, reference, **fields):
        token = base64.b64decode(self.get("secret", reference["name"], f"--namespace={reference['namespace']}")["data"]["token"]).decode()
        [name] = self.driver.pods("controller")
        uid = self.driver.get("pod", name)["metadata"]["uid"]
        # The socket's path is too long to connect to.
        folder = os.open(directory() / "state/lib/kubelet/pods" / uid / "volumes/kubernetes.io~empty-dir/socket", os.O_PATH)
        try:
            return Client(Path(f"/proc/self/fd/{folder}/csi.sock"))(method, secrets=entries({"token": token}), **fields)
        finally:
            os.close(folder)

    def secret(self, storage_class, purpose):
        parameters = self.get("storageclass", storage_class)["parameters"]
        return {field: parameters[f"{PREFIX}{purpose}-secret-{field}"] for field in ("name", "namespace")}

    def reconcile(self):
        """Handles every claim and volume once."""
        volumes = {volume["metadata"]["name"]: volume for volume in self.get("persistentvolumes")["items"]}
        for claim in self.get("persistentvolumeclaims", "--all-namespaces")["items"]:
            if claim["metadata"].get("annotations", {}).get("volume.kubernetes.io/storage-provisioner") != "csi.atoll.storage":
                continue
            name = f"pvc-{claim['metadata']['uid']}"
            if name not in volumes:
                self.provision(name, claim)
            elif size(volumes[name]["spec"]["capacity"]["storage"]) < size(claim["spec"]["resources"]["requests"]["storage"]):
                self.expand(volumes[name], claim)
        for name, volume in volumes.items():
            if name.startswith("pvc-") and (volume["status"]["phase"], volume["spec"]["persistentVolumeReclaimPolicy"]) == (
                "Released",
                "Delete",
            ):
                self.call(
                    "DeleteVolume",
                    {field: volume["metadata"]["annotations"][DELETION_SECRET + field] for field in ("name", "namespace")},
                    volume_id=volume["spec"]["csi"]["volumeHandle"],
                )
                self.kubectl("delete", "persistentvolume", name)

    def provision(self, name, claim):
        class_name, capacity = claim["spec"]["storageClassName"], claim["spec"]["resources"]["requests"]
        storage_class = self.get("storageclass", class_name)
        volume = self.call(
            "CreateVolume",
            self.secret(class_name, "provisioner"),
            name=name,
            capacity_range={"required_bytes": size(capacity["storage"])},
            volume_capabilities=[{"mount": {}, "access_mode": {"mode": MULTI_NODE_MULTI_WRITER}}],
            parameters=entries({key: value for key, value in storage_class["parameters"].items() if not key.startswith(PREFIX)}),
        ).volume
        source = {
            "driver": storage_class["provisioner"],
            "volumeHandle": volume.volume_id,
            "volumeAttributes": {
                "storage.kubernetes.io/csiProvisionerIdentity": "test",
                **{each.key: each.value for each in volume.volume_context},
            },
            "nodePublishSecretRef": self.secret(class_name, "node-publish"),
            "controllerExpandSecretRef": self.secret(class_name, "controller-expand"),
        }
        spec = {
            "accessModes": claim["spec"]["accessModes"],
            "capacity": capacity,
            "claimRef": {field: claim["metadata"][field] for field in ("name", "namespace", "uid")},
            "persistentVolumeReclaimPolicy": storage_class["reclaimPolicy"],
            "storageClassName": class_name,
            "csi": source,
        }
        # The provisioner deletes a volume with the Secret that created it, whatever its class names by then.
        annotations = {DELETION_SECRET + field: value for field, value in self.secret(class_name, "provisioner").items()}
        metadata = {"name": name, "annotations": {"pv.kubernetes.io/provisioned-by": storage_class["provisioner"], **annotations}}
        self.kubectl(
            "create", "--filename=-", input=json.dumps({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec})
        )

    def expand(self, volume, claim):
        source, capacity = volume["spec"]["csi"], claim["spec"]["resources"]["requests"]
        wanted = {"required_bytes": size(capacity["storage"])}
        reply = self.call(
            "ControllerExpandVolume", source["controllerExpandSecretRef"], volume_id=source["volumeHandle"], capacity_range=wanted
        )
        assert not reply.node_expansion_required
        self.kubectl("patch", "persistentvolume", volume["metadata"]["name"], "--patch", json.dumps({"spec": {"capacity": capacity}}))
        # `kubectl patch` would read the subresource first, which the resizer does not.
        metadata = {field: claim["metadata"][field] for field in ("name", "namespace")}
        status = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "status": {"capacity": capacity}}
        self.kubectl("apply", "--server-side", "--force-conflicts", "--subresource=status", "--filename=-", input=json.dumps(status))
