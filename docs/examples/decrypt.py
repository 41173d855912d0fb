#!/usr/bin/env python3
"""Decrypts a pack or a backup's file without Atoll, as docs/formats/encryption.md describes. Needs `pip install cryptography`.

decrypt.py KEY_FILE pack PREFIX_DIRECTORY/NAME.pack > plain.pack
decrypt.py KEY_FILE backup DIRECTORY backups/1 > manifest
decrypt.py KEY_FILE backup DIRECTORY DIGEST > object
"""

import json
import sys
from pathlib import Path

from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDFExpand

SEGMENT = 16 + 65_536 + 16


def derive(key: bytes, label: str, context: bytes = b"") -> bytes:
    return HKDFExpand(SHA256(), 32, f"atoll {label}\0".encode() + context).derive(key)


def open_envelope(key: bytes, purpose: str, sealed: bytes) -> bytes:
    segments = [sealed[start : start + SEGMENT] for start in range(0, len(sealed), SEGMENT)]
    if len(sealed) % SEGMENT < 32 or any(segment[:16] != sealed[:16] for segment in segments):
        raise ValueError("the object is truncated or spliced")
    cipher = AESGCM(derive(key, "envelope", sealed[:16] + purpose.encode()))
    return b"".join(cipher.decrypt(index.to_bytes(12, "big"), segment[16:], None) for index, segment in enumerate(segments))


def unwrap(key: bytes, text: str) -> bytes:
    key_id, sealed = text.split("-")
    if key_id != derive(key, "key id")[:8].hex():
        raise ValueError(f"the data is encrypted with key {key_id}")
    return open_envelope(key, "data key", bytes.fromhex(sealed))


def read_pack(key: bytes, pack: Path) -> bytes:
    wrapped = pack.parent / "keys" / pack.name.split(".")[1]
    return open_envelope(unwrap(key, wrapped.read_text()), "pack", pack.read_bytes())


def read_backup(key: bytes, directory: Path, name: str) -> bytes:
    data_key = unwrap(key, json.loads((directory / "atoll-backup.json").read_text())["key"])
    if "/" not in name:
        concealed = derive(data_key, "object name", bytes.fromhex(name)).hex()
        name = f"objects/{concealed[:2]}/{concealed}"
    return open_envelope(data_key, name, (directory / name).read_bytes())


if __name__ == "__main__":
    match sys.argv[1:]:
        case [key_file, "pack", path]:
            sys.stdout.buffer.write(read_pack(Path(key_file).read_bytes(), Path(path)))
        case [key_file, "backup", path, wanted]:
            sys.stdout.buffer.write(read_backup(Path(key_file).read_bytes(), Path(path), wanted))
        case _:
            sys.exit(__doc__)
