"""A client of the CSI driver on grpcio and protobuf, which shares no code with the driver.

The field numbers are those of the CSI specification (csi.v1) and of the kubelet's plugin registration API (v1).
"""

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

MULTI_NODE_READER_ONLY, MULTI_NODE_MULTI_WRITER, SINGLE_NODE_SINGLE_WRITER = 3, 5, 6
GET_VOLUME_STATS, VOLUME_CONDITION, NODE_ACCESS_MODES, VOLUME_MOUNT_GROUP = 2, 4, 5, 6
BYTES, INODES = 1, 2
CREATE_DELETE_VOLUME, EXPAND_VOLUME, CONTROLLER_ACCESS_MODES = 1, 9, 13

# On the wire, an enumeration is an int32 and a map is a repeated entry.
MESSAGES = {
    "Empty": {},
    "Entry": {1: "string key", 2: "string value"},
    "BoolValue": {1: "bool value"},
    "Registration": {1: "string type", 2: "string name", 3: "string endpoint", 4: "repeated string supported_versions"},
    "RegistrationStatus": {1: "bool plugin_registered", 2: "string error"},
    "PluginInfo": {1: "string name", 2: "string vendor_version"},
    "Readiness": {1: "BoolValue ready"},
    "NodeInfo": {1: "string node_id", 2: "int64 max_volumes_per_node"},
    "Capabilities": {1: "repeated Capability capabilities"},
    "Capability": {1: "RPC rpc"},
    "RPC": {1: "int32 type"},
    "VolumeCapability": {1: "Empty block", 2: "MountVolume mount", 3: "AccessMode access_mode"},
    "MountVolume": {1: "string fs_type", 2: "repeated string mount_flags", 3: "string volume_mount_group"},
    "AccessMode": {1: "int32 mode"},
    "Publish": {
        1: "string volume_id",
        4: "string target_path",
        5: "VolumeCapability volume_capability",
        6: "bool readonly",
        7: "repeated Entry secrets",
        8: "repeated Entry volume_context",
    },
    "Unpublish": {1: "string volume_id", 2: "string target_path"},
    "GetStats": {1: "string volume_id", 2: "string volume_path"},
    "Stats": {1: "repeated Usage usage", 2: "Condition volume_condition"},
    "Usage": {1: "int64 available", 2: "int64 total", 3: "int64 used", 4: "int32 unit"},
    "PluginCapabilities": {1: "repeated PluginCapability capabilities"},
    "PluginCapability": {1: "RPC service", 2: "RPC volume_expansion"},
    "CapacityRange": {1: "int64 required_bytes", 2: "int64 limit_bytes"},
    "Create": {
        1: "string name",
        2: "CapacityRange capacity_range",
        3: "repeated VolumeCapability volume_capabilities",
        4: "repeated Entry parameters",
        5: "repeated Entry secrets",
        6: "Empty volume_content_source",
    },
    "Created": {1: "Volume volume"},
    "Volume": {1: "int64 capacity_bytes", 2: "string volume_id", 3: "repeated Entry volume_context"},
    "Delete": {1: "string volume_id", 2: "repeated Entry secrets"},
    "Expand": {1: "string volume_id", 2: "CapacityRange capacity_range", 3: "repeated Entry secrets"},
    "Expanded": {1: "int64 capacity_bytes", 2: "bool node_expansion_required"},
    "Validate": {1: "string volume_id", 3: "repeated VolumeCapability volume_capabilities", 5: "repeated Entry secrets"},
    "Validated": {1: "Confirmed confirmed", 2: "string message"},
    "Confirmed": {2: "repeated VolumeCapability volume_capabilities"},
    "Condition": {1: "bool abnormal", 2: "string message"},
}

#: The service, request and response of each method.
METHODS = {
    "GetInfo": ("pluginregistration.Registration", "Empty", "Registration"),
    "NotifyRegistrationStatus": ("pluginregistration.Registration", "RegistrationStatus", "Empty"),
    "GetPluginInfo": ("csi.v1.Identity", "Empty", "PluginInfo"),
    "GetPluginCapabilities": ("csi.v1.Identity", "Empty", "PluginCapabilities"),
    "Probe": ("csi.v1.Identity", "Empty", "Readiness"),
    "ControllerGetCapabilities": ("csi.v1.Controller", "Empty", "Capabilities"),
    "CreateVolume": ("csi.v1.Controller", "Create", "Created"),
    "DeleteVolume": ("csi.v1.Controller", "Delete", "Empty"),
    "ControllerExpandVolume": ("csi.v1.Controller", "Expand", "Expanded"),
    "ValidateVolumeCapabilities": ("csi.v1.Controller", "Validate", "Validated"),
    "NodeGetInfo": ("csi.v1.Node", "Empty", "NodeInfo"),
    "NodeGetCapabilities": ("csi.v1.Node", "Empty", "Capabilities"),
    "NodePublishVolume": ("csi.v1.Node", "Publish", "Empty"),
    "NodeUnpublishVolume": ("csi.v1.Node", "Unpublish", "Empty"),
    "NodeGetVolumeStats": ("csi.v1.Node", "GetStats", "Stats"),
}


def _message_classes():
    file, pool = descriptor_pb2.FileDescriptorProto(name="csi", syntax="proto3"), descriptor_pool.DescriptorPool()
    for message, fields in MESSAGES.items():
        descriptor = file.message_type.add(name=message)
        for number, declaration in fields.items():
            *repeated, kind, name = declaration.split()
            typed = {"type": "TYPE_MESSAGE", "type_name": f".{kind}"} if kind in MESSAGES else {"type": f"TYPE_{kind.upper()}"}
            descriptor.field.add(name=name, number=number, label="LABEL_REPEATED" if repeated else "LABEL_OPTIONAL", **typed)
    pool.Add(file)
    return {name: message_factory.GetMessageClass(pool.FindMessageTypeByName(name)) for name in MESSAGES}


CLASSES = _message_classes()


def entries(mapping):
    """The value of a map field, without the keys whose value is None."""
    return [{"key": key, "value": str(value)} for key, value in mapping.items() if value is not None]


def encode(message, **fields):
    return CLASSES[message](**fields).SerializeToString()


class Client:
    """Makes a new connection for each call, as the kubelet does."""

    def __init__(self, socket):
        self.socket = socket

    def connect(self):
        options = {"grpc.default_authority": "localhost", "grpc.use_local_subchannel_pool": 1}
        return grpc.insecure_channel(f"unix:{self.socket}", list(options.items()))

    def send(self, path, body, timeout=200):
        with self.connect() as channel:
            return channel.unary_unary(path)(body, timeout=timeout)

    def __call__(self, method, **fields):
        service, request, response = METHODS[method]
        return CLASSES[response].FromString(self.send(f"/{service}/{method}", encode(request, **fields)))
