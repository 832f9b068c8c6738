"""Generates models.pyi from the control API's OpenAPI document. Needs Node 24 on the PATH.

With --check, it changes nothing and fails if the file is out of date.
"""

import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

PROJECT = Path(__file__).resolve().parents[1]
TARGET = PROJECT / "src/skep_swarm/models.pyi"

# The schemas that the bindings use. The rest of the document is mostly the protocol of the agents.
ROOTS = """
    AppliedSpec AuditEntry Cluster ClusterEvent ClusterFile Disk Download FaultView IssuedToken Redeployment
    RunEvent RunRecord RunSample SearchAnswer Token Torrent
""".split()

PRINT_DOCUMENT = """
    const { openApiDocument } = await import('./contract/src/openapi/document.ts');
    const { ClusterFile } = await import('./contract/src/scenario/cluster-file.ts');
    const document = openApiDocument('0');
    const file = JSON.stringify(ClusterFile.toJSONSchema({ io: 'input' }));
    const { $schema, $defs, ...schema } = JSON.parse(file.replaceAll('#/$defs/', '#/components/schemas/'));
    document.components.schemas = { ...$defs, ...document.components.schemas, ClusterFile: schema };
    console.log(JSON.stringify(document));
"""

OPTIONS = """
    --input-file-type openapi --output-model-type typing.TypedDict --target-python-version 3.10
    --enum-field-as-literal all --naming-strategy full-path --no-use-closed-typed-dict
    --use-field-description --use-schema-description --formatters builtin --disable-warnings
""".split()

HEADER = "# Generated from the OpenAPI document by scripts/generate_models.py. Do not edit."


def output_of(command: list[str], stdin: str = "") -> str:
    repository = PROJECT.parents[1]
    return subprocess.check_output(command, input=stdin, cwd=repository, encoding="utf-8")


def used_schemas(schemas: dict[str, Any]) -> dict[str, Any]:
    """Returns the roots and all schemas that they refer to."""
    used: dict[str, Any] = {}
    pending = list(ROOTS)
    while pending:
        name = pending.pop()
        if name not in used:
            used[name] = schemas[name]
            pending += re.findall(r"#/components/schemas/(\w+)", json.dumps(schemas[name]))
    return dict(sorted(used.items()))


def generate() -> str:
    document = json.loads(output_of(["node", "--input-type=module", "--eval", PRINT_DOCUMENT]))
    schemas = used_schemas(document["components"]["schemas"])
    document.update(paths={}, components={"schemas": schemas})
    generator = [sys.executable, "-m", "datamodel_code_generator", "--custom-file-header", HEADER]
    return output_of(generator + OPTIONS, json.dumps(document)).rstrip() + "\n"


if __name__ == "__main__":
    if "--check" not in sys.argv:
        TARGET.write_text(generate(), encoding="utf-8")
    elif TARGET.read_text(encoding="utf-8") != generate():
        sys.exit("models.pyi is out of date. Run: bindings/python/scripts/update-models")
