"""Reads the files at the top of a study's folder. Each function raises SkepError with the code "damaged" for a cut or changed one."""

from __future__ import annotations

import csv
import io
import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from ._errors import SkepError

# JSON has null for all these cells.
WITHOUT_JSON = ("", "Infinity", "-Infinity", "NaN")


@contextmanager
def _reading(path: Path) -> Iterator[Path]:
    try:
        yield path
    except (FileNotFoundError, ValueError, csv.Error):
        remedy = (
            f"Copy the study again, or write new tables with: skep study merge {path.parent} --out FOLDER"
        )
        raise SkepError(f"{path} is damaged or has been changed. {remedy}", "damaged") from None


def read_summary(folder: Path) -> Any:
    with _reading(folder / "summary.json") as path:
        return json.loads(path.read_bytes())


def read_rows(folder: Path, summary: dict[str, Any]) -> list[dict[str, Any]]:
    with _reading(folder / "runs.ndjson") as path:
        rows = [json.loads(line) for line in path.read_bytes().splitlines()]
        if len(rows) < summary["runs"]["planned"] - summary["runs"]["missing"]:
            raise ValueError
        return rows


def read_table(folder: Path, rows: list[dict[str, Any]]) -> bytes:
    """Returns runs.csv, without the apostrophes that keep a spreadsheet from computing a text."""
    originals = [list(rows[0]) if rows else ["run"], *(list(row.values()) for row in rows)]
    result = io.StringIO()
    writer = csv.writer(result)
    with _reading(folder / "runs.csv") as path, path.open(newline="", encoding="utf-8") as lines:
        for cells, values in zip(csv.reader(lines), originals, strict=True):
            writer.writerow(_original(cell, value) for cell, value in zip(cells, values, strict=True))
    return result.getvalue().encode(errors="replace")


def _original(cell: str, value: object) -> str:
    """Raises ValueError if the cell has another number than the row, as after a spreadsheet has rounded it."""
    if isinstance(value, str):
        return value
    if isinstance(value, bool):
        return json.dumps(value)
    is_same = cell in WITHOUT_JSON if value is None else float(cell) == value
    if not is_same:
        raise ValueError
    return cell
