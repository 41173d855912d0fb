"""Network file systems and volumes of an Atoll cluster, and functions that mount them."""

from typing import TYPE_CHECKING

from . import exception
from ._declarations import missing as _missing
from ._declarations.classes import Cls, parameter
from ._declarations.decorators import (
    asgi_app,
    batched,
    concurrent,
    enter,
    exit,
    fastapi_endpoint,
    method,
    web_endpoint,
    web_server,
    wsgi_app,
)
from ._image.image import Image
from ._image.mount import Mount
from ._image.patterns import FilePatternMatcher
from ._output import enable_output
from ._process import is_local
from ._serving.schedule import Cron, Period
from ._watch import Watch
from .app import App, Stub
from .client import Client
from .cloud_bucket_mount import CloudBucketMount
from .dict import Dict
from .exception import Error
from .functions import Function, FunctionCall
from .network_file_system import NetworkFileSystem, SharedVolume
from .queue import Queue
from .records import (
    Change,
    Conflict,
    DeletedFileSystem,
    FileEntry,
    FileEntryType,
    Follower,
    Followers,
    ImportResult,
    PathEvent,
    PathState,
    Receipt,
    RegionInfo,
    RestoreResult,
    Snapshot,
    TagMove,
    Version,
    VolumeInfo,
    VolumeRegions,
    WarmResult,
)
from .retries import Retries
from .secret import Secret
from .volume import Volume
from .volume_mount import VolumeMount

__version__ = "0.2.0"

__all__ = [
    "App",
    "Change",
    "Client",
    "CloudBucketMount",
    "Cls",
    "Conflict",
    "Cron",
    "DeletedFileSystem",
    "Dict",
    "Error",
    "FileEntry",
    "FileEntryType",
    "FilePatternMatcher",
    "Follower",
    "Followers",
    "Function",
    "FunctionCall",
    "Image",
    "ImportResult",
    "Mount",
    "NetworkFileSystem",
    "PathEvent",
    "PathState",
    "Period",
    "Queue",
    "Receipt",
    "RegionInfo",
    "RestoreResult",
    "Retries",
    "Secret",
    "SharedVolume",
    "Snapshot",
    "Stub",
    "TagMove",
    "Version",
    "Volume",
    "VolumeInfo",
    "VolumeMount",
    "VolumeRegions",
    "WarmResult",
    "Watch",
    "asgi_app",
    "batched",
    "concurrent",
    "enable_output",
    "enter",
    "exception",
    "exit",
    "fastapi_endpoint",
    "is_local",
    "method",
    "parameter",
    "web_endpoint",
    "web_server",
    "wsgi_app",
]

# Type checkers should go on reporting unknown names.
if not TYPE_CHECKING:
    __getattr__ = _missing.install()
