import json
import os
from typing import Any


def to_json(value: object, *, indent: int | None = None, ensure_ascii: bool = True) -> str:
    """Like `json.dumps`, but also accepts paths and NumPy's numbers and arrays."""
    return json.dumps(value, indent=indent, ensure_ascii=ensure_ascii, default=_plain)


def _plain(value: Any) -> object:
    if isinstance(value, os.PathLike):
        return os.fspath(value)
    if hasattr(value, "tolist"):
        return value.tolist()
    raise TypeError(f"Skep cannot use a {type(value).__name__}. Pass numbers, strings, lists and dicts.")
