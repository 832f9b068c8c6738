"""Tells Schemathesis that packs and archives are plain bytes."""

import schemathesis

schemathesis.serializer.alias("application/gzip", "application/octet-stream")
schemathesis.serializer.alias("application/x-tar", "application/octet-stream")
