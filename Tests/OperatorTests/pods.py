"""Stands in for the kubelet: starts the pods that the Helm chart renders, with their volumes, commands and probes."""

import json
import os

import yaml

from sandboxes import ROOT, USER, Host, image_entrypoint, tool, url_host

CHART = ROOT / "deploy/helm/atoll"
ROLE_MOUNT = "/eks/serviceaccount"


def helm_template(release, values, chart=CHART, **options):
    values = {"image": {"repository": "atoll"}, **values}
    return tool("helm", "template", release, chart, "--namespace", "storage", "--values", "-", input=json.dumps(values), **options)


def group_directory(path):
    """A volume after the kubelet has applied fsGroup."""
    path.mkdir(parents=True, exist_ok=True)
    os.chown(path, 0, USER)
    path.chmod(0o2770)
    return path


def project(directory, files, mode):
    """Writes a Secret or ConfigMap as the kubelet does: a new directory, and a swap of the link `..data`."""
    generation = group_directory(directory / f"..{len(list(group_directory(directory).iterdir()))}")
    for name, text in files.items():
        (generation / name).write_text(text)
        (generation / name).chmod(mode)
        if not (directory / name).is_symlink():
            (directory / name).symlink_to(f"..data/{name}")
    (directory / "..new").symlink_to(generation.name)
    (directory / "..new").rename(directory / "..data")


class Release:
    def __init__(self, network, name, values):
        self.network, self.name, self.directory = network, name, network.directory / name
        self.upgrade(values)

    def upgrade(self, values):
        # There is no Kubernetes API here. Tests/Kubernetes covers the lookup and the updater.
        values = {**values, "zoneLookup": False}
        objects = {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(helm_template(self.name, values).stdout)}
        stateful_set = objects["StatefulSet", self.name]["spec"]
        self.template = stateful_set["template"]
        self.spec = self.template["spec"]
        account = objects.get(("ServiceAccount", self.spec.get("serviceAccountName")), {"metadata": {}})
        self.role = account["metadata"].get("annotations", {}).get("eks.amazonaws.com/role-arn")
        self.volumes = {volume["name"]: volume for volume in self.spec["volumes"]}
        self.claim = stateful_set["volumeClaimTemplates"][0]["metadata"]["name"]
        self.domain = f"{stateful_set['serviceName']}.storage.svc.cluster.local"
        assert objects["Service", stateful_set["serviceName"]]["spec"]["publishNotReadyAddresses"]
        project(self.directory / "config", objects["ConfigMap", self.volumes["config"]["configMap"]["name"]]["data"], 0o644)

    def set_secret(self, source):
        files = {path.name: path.read_text() for path in source.iterdir()}
        project(self.directory / "secret", files, self.volumes["secret"]["secret"]["defaultMode"])

    def set_role_token(self, token):
        project(self.directory / "role", {"token": token}, 0o640)

    def start_pod(self, ordinal):
        pod = f"{self.name}-{ordinal}"
        host = Host(self.network, f"{pod}.{self.domain}")
        sources = {name: self.directory / name for name in self.volumes}
        sources[self.claim] = group_directory(self.directory / f"{self.claim}-{pod}")
        for name, volume in self.volumes.items():
            if "emptyDir" in volume:
                sources[name] = group_directory(self.directory / f"{name}-{host.address}")
        for launch, containers in [(host.run, self.spec["initContainers"]), (host.start, self.spec["containers"])]:
            for container in containers:
                assert container["env"][0] == {"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}
                words = [*container.get("command", image_entrypoint()), *container.get("args", [])]
                mounts = [(sources[mount["name"]], mount["mountPath"], mount.get("readOnly")) for mount in container["volumeMounts"]]
                variables = {variable["name"]: variable["value"] for variable in container["env"] if "value" in variable}
                if self.role:
                    # What the pod identity webhook of EKS adds to every container.
                    mounts.append((self.directory / "role", ROLE_MOUNT, True))
                    variables |= {"AWS_ROLE_ARN": self.role, "AWS_WEB_IDENTITY_TOKEN_FILE": f"{ROLE_MOUNT}/token"}
                user = self.spec["securityContext"]["runAsUser"]
                launch([word.replace("$(POD_NAME)", pod) for word in words], mounts=mounts, variables=variables, user=user)
        return host

    def wait_until_ready(self, *hosts):
        node = self.spec["containers"][0]
        ports = {port["name"]: port["containerPort"] for port in node["ports"]}
        for host in hosts:
            for probe in ["startupProbe", "livenessProbe", "readinessProbe"]:
                request = node[probe]["httpGet"]
                url = f"{request['scheme']}://{url_host(host.address)}:{ports[request['port']]}{request['path']}"
                # The kubelet does not verify certificates either.
                host.wait_until_succeeds(["curl", "--fail", "--insecure", "--max-time", "20", url])
