"""Tells Schemathesis that packs and archives are plain bytes, and keeps its URLs within HTTP's limits."""

from __future__ import annotations

from urllib.parse import urlencode

import schemathesis

schemathesis.serializer.alias("application/gzip", "application/octet-stream")
schemathesis.serializer.alias("application/x-tar", "application/octet-stream")

MAX_QUERY_BYTES = 8_000


def filter_query(_context: object, query: dict[str, object] | None) -> bool:
    """Node answers a longer request with 431, before the control API sees it."""
    return len(urlencode(query or {}, errors="replace")) <= MAX_QUERY_BYTES


schemathesis.hook(filter_query)
