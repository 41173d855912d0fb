"""The content of a shard file: a header line with the format and a checksum, then JSON."""

import hashlib
import json
from dataclasses import dataclass, field
from typing import NamedTuple

from ..exception import DataLossError

WRITERS_MAX = 256
_FORMAT = b"atoll-collection 1"


class Row(NamedTuple):
    """`value` is a reference that `Store.load` resolves. A Dict uses `key`, and a Queue uses `position` and `expires_at`."""

    value: str
    key: str = ""
    position: int = 0
    expires_at: float = 0


@dataclass
class Shard:
    """`rows` has one row for each key of a Dict, or the items of each partition of a Queue.

    `writers` has the last revision that each recent writer made, oldest first. A writer whose reply was lost finds its outcome there,
    however many changes have followed. `forgotten` is the newest revision that was evicted from it.
    """

    revision: int = 0
    forgotten: int = 0
    writers: dict[str, int] = field(default_factory=dict)
    rows: dict[str, list[Row]] = field(default_factory=dict)

    @property
    def size(self) -> int:
        """An estimate of the encoded rows, in bytes."""
        return sum(len(name) + sum(len(row.value) + len(row.key) + 32 for row in rows) for name, rows in self.rows.items())

    def successor(self, writer: str) -> "Shard":
        """A copy at the next revision."""
        writers = {name: revision for name, revision in self.writers.items() if name != writer} | {writer: self.revision + 1}
        forgotten = writers.pop(next(iter(writers))) if len(writers) > WRITERS_MAX else self.forgotten
        return Shard(self.revision + 1, forgotten, writers, {name: list(rows) for name, rows in self.rows.items()})

    def references(self) -> set[str]:
        return {row.value for rows in self.rows.values() for row in rows}

    def encode(self) -> bytes:
        body = json.dumps([self.revision, self.forgotten, self.writers, self.rows], separators=(",", ":")).encode()
        return _header(body) + b"\n" + body

    @staticmethod
    def decode(content: bytes, what: str) -> "Shard":
        header, _, body = content.partition(b"\n")
        if header != _header(body):
            raise DataLossError(f"cannot read {what}: another program or a newer SDK wrote it; restore the file, or upgrade the SDK")
        revision, forgotten, writers, rows = json.loads(body)
        return Shard(revision, forgotten, writers, {name: [Row(*row) for row in each] for name, each in rows.items()})


def _header(body: bytes) -> bytes:
    return _FORMAT + b" " + hashlib.sha256(body).hexdigest().encode()
