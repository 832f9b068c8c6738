"""Finds the files of a bundle that were cut or changed. docs/reference/bundle.md has the rule."""

from __future__ import annotations

import hashlib
import json
import os
from pathlib import Path

from ._errors import SkepError

CHUNK_BYTES = 2**20


def intact_file(bundle: Path, name: str) -> Path:
    """Returns the path of a file. Raises SkepError with the code "damaged" if the run has written another one."""
    path = bundle / name
    checksums = bundle / "checksums.json"
    if not path.exists():
        raise _damaged(path, "it is missing")
    if not checksums.exists():
        if path.suffix != ".json" and _is_last_line_cut(path):
            raise _damaged(path, "its last line is cut off")
        return path
    try:
        written = json.loads(checksums.read_bytes()).get(name)
    except ValueError:
        raise _damaged(checksums, "it is not JSON") from None
    if written is not None and written.get("sha256") != _sha256(path):
        raise _damaged(path, "it has changed since the run")
    return path


def _sha256(path: Path) -> str:
    digest = hashlib.sha256()
    with path.open("rb") as file:
        while chunk := file.read(CHUNK_BYTES):
            digest.update(chunk)
    return digest.hexdigest()


def _is_last_line_cut(path: Path) -> bool:
    if path.stat().st_size == 0:
        return False
    with path.open("rb") as file:
        file.seek(-1, os.SEEK_END)
        return file.read() != b"\n"


def _damaged(path: Path, reason: str) -> SkepError:
    return SkepError(f"{path} is damaged ({reason}). Copy the bundle again.", "damaged")
