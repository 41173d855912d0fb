"""The options of a mount, and how the `atoll` program receives them."""

from dataclasses import dataclass

from .exception import InvalidError

# Makes the program's messages name Python's keywords instead of its flags.
SYNTAX_VARIABLES = {"ATOLL_OPTION_SYNTAX": "python"}
_INTERVALS = ("commit_every", "reload_every")
_SWITCHES = ("exclusive", "take_over", "refuse_locks", "local_locks")


@dataclass(frozen=True)
class MountOptions:
    read_only: bool = False
    sub_path: str = "/"
    # A tag or a snapshot's name, until `Handle._pinned_options` replaces it with a number.
    version: int | str | None = None
    # True follows the newest version, and a string a tag.
    follow: bool | str = False
    # The rest is for volumes. Intervals are in seconds, and None is the program's default.
    commit_every: int | None = None
    reload_every: int | None = None
    exclusive: bool = False
    take_over: bool = False
    refuse_locks: bool = False
    local_locks: bool = False

    def __post_init__(self) -> None:
        for name in _INTERVALS:
            value = getattr(self, name)
            if value is not None and (type(value) is not int or not 0 <= value <= 3600):
                raise InvalidError(f"invalid {name} {value!r:.100}: expected 0 to 3600 whole seconds, as an int")
        for name in _SWITCHES:
            if not isinstance(value := getattr(self, name), bool):
                raise InvalidError(f"invalid {name} {value!r:.100}: expected True or False")
        if self.take_over and not self.exclusive:
            raise InvalidError("take_over=True requires exclusive=True")
        if self.refuse_locks and self.local_locks:
            raise InvalidError("refuse_locks and local_locks conflict; pass one of them")
        if self.exclusive and self.reload_every:
            raise InvalidError("reload_every and exclusive conflict: the only writer is always current; pass one of them")
        if self.read_only or self.version is not None:
            if self.exclusive:
                raise InvalidError("exclusive is for writable mounts; remove it, or remove read_only, at() and follow")
            if self.reload_every:
                raise InvalidError("reload_every is for writable mounts; to keep a read-only mount current, use mount(path, follow=True)")

    @property
    def for_volumes(self) -> list[str]:
        """The names of the given options that only a volume has."""
        return [name for name in _INTERVALS if getattr(self, name) is not None] + [name for name in _SWITCHES if getattr(self, name)]

    def volume_words(self) -> list[str]:
        """Those options as the program's flags, without the dashes."""
        return [name.replace("_", "-") + (f"={getattr(self, name)}" if name in _INTERVALS else "") for name in self.for_volumes]
