"""A canonical form of keys. Pickles cannot serve: they depend on object identity, hash seeds and the type of a number."""

import hashlib
import json
import math
import uuid

from ..exception import InvalidError


def digest(key: object) -> str:
    """Equal for equal keys, in every process and version of Python."""
    return hashlib.sha256(_canonical(key).encode()).hexdigest()


def _canonical(key: object) -> str:
    # A subclass, such as a named tuple, qualifies only if it inherits its equality.
    equality: object = type(key).__eq__
    if key is None:
        return "none"
    if isinstance(key, int) and equality is int.__eq__:
        return hex(key)
    if isinstance(key, float) and equality is float.__eq__ and not math.isnan(key):
        return hex(int(key)) if key.is_integer() else key.hex()
    if isinstance(key, str) and equality is str.__eq__:
        return f"str:{key.encode(errors='surrogatepass').hex()}"
    if isinstance(key, bytes) and equality is bytes.__eq__:
        return f"bytes:{key.hex()}"
    if isinstance(key, uuid.UUID) and equality is uuid.UUID.__eq__:
        return f"uuid:{key.hex}"
    if isinstance(key, tuple) and equality is tuple.__eq__:
        return f"tuple:{json.dumps([digest(item) for item in key])}"
    if isinstance(key, frozenset) and equality is frozenset.__eq__:
        return f"set:{json.dumps(sorted(digest(item) for item in key))}"
    raise InvalidError(
        f"invalid key {key!r:.100}: this {type(key).__name__} cannot be compared between processes; "
        "use None, int, float (not NaN), str, bytes, UUID, or a tuple or frozenset of these"
    )
