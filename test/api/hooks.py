"""Tells Schemathesis that the body of a pack is plain bytes."""

import schemathesis

schemathesis.serializer.alias("application/gzip", "application/octet-stream")
