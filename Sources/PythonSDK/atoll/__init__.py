"""Network file systems and volumes of an Atoll cluster, and functions that mount them."""

from typing import TYPE_CHECKING

from . import exception
from ._output import enable_output
from ._process import is_local
from ._watch import Watch
from .app import App, Stub
from .client import Client
from .cloud_bucket_mount import CloudBucketMount
from .exception import Error
from .functions import Function, FunctionCall
from .network_file_system import NetworkFileSystem, SharedVolume
from .records import (
    Change,
    Conflict,
    FileEntry,
    FileEntryType,
    ImportResult,
    Receipt,
    RegionInfo,
    Version,
    VolumeInfo,
    VolumeRegions,
    WarmResult,
)
from .retries import Retries
from .secret import Secret
from .volume import Volume
from .volume_mount import VolumeMount

__version__ = "0.1.0"

__all__ = [
    "App",
    "Change",
    "Client",
    "CloudBucketMount",
    "Conflict",
    "Error",
    "FileEntry",
    "FileEntryType",
    "Function",
    "FunctionCall",
    "ImportResult",
    "NetworkFileSystem",
    "Receipt",
    "RegionInfo",
    "Retries",
    "Secret",
    "SharedVolume",
    "Stub",
    "Version",
    "Volume",
    "VolumeInfo",
    "VolumeMount",
    "VolumeRegions",
    "WarmResult",
    "Watch",
    "enable_output",
    "exception",
    "is_local",
]

# Type checkers should go on reporting unknown names.
if not TYPE_CHECKING:
    from ._unsupported import module_attribute as __getattr__  # noqa: F401
