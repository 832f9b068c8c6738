from __future__ import annotations

import importlib
import io
import json
import os
import re
import tempfile
import warnings
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, SupportsIndex, overload

from . import models
from ._checksums import intact_file
from ._command import StrPath, options, run
from ._errors import SkepError
from ._json import to_json
from ._study_files import read_rows, read_summary, read_table

if TYPE_CHECKING:
    import pandas
    import polars

Library = Literal["pandas", "polars"]


@contextmanager
def scenario_file(scenario: StrPath | Mapping[str, object]) -> Iterator[str]:
    """Yields the absolute path of a scenario. A dict gets a temporary file."""
    if not isinstance(scenario, Mapping):
        yield os.path.abspath(scenario)
        return
    with tempfile.TemporaryDirectory(prefix="skep-python-") as scratch:
        # JSON is valid YAML.
        file = Path(scratch, "scenario.yaml")
        file.write_text(to_json(dict(scenario), indent=2, ensure_ascii=False), encoding="utf-8")
        yield str(file)


class Run:
    """The results of one run. `Run(path)` opens a bundle, and a `Study` yields its runs."""

    def __init__(self, path: StrPath) -> None:
        self.path = _result_folder(path, "run.json", "a bundle")
        self.record: models.RunRecord = json.loads(intact_file(self.path, "run.json").read_bytes())
        self.verdict = self.record["verdict"]
        self.metrics = self.record["metrics"]

    def __repr__(self) -> str:
        return f"<Run {self.path.name}: {self.verdict}>"

    def events(self) -> Iterator[models.RunEvent]:
        """Yields the events. `atMs` counts from the moment when the cluster became ready."""
        return _read_lines(intact_file(self.path, "events.ndjson"))

    @overload
    def samples(self, library: Literal["pandas"] = ...) -> pandas.DataFrame: ...
    @overload
    def samples(self, library: Literal["polars"]) -> polars.DataFrame: ...
    def samples(self, library: Library = "pandas") -> Any:
        """Returns one row per time, node and torrent. A node without torrents has empty torrent columns.

        Each metric of a program or a strategy has a column, such as `metrics.delayMs`.
        """
        module = _import(library)
        rows = []
        for sample in _read_lines(intact_file(self.path, "samples.ndjson")):
            sample |= {f"metrics.{name}": value for name, value in sample.pop("metrics", {}).items()}
            for torrent in sample.pop("torrents") or [{}]:
                torrent.pop("detail", None)
                # Nodes have a state too.
                renamed = {"torrentState" if key == "state" else key: value for key, value in torrent.items()}
                rows.append(sample | renamed)
        if library == "polars":
            return module.DataFrame(rows, infer_schema_length=None)
        return module.DataFrame(rows)

    @overload
    def observations(self, library: Literal["pandas"] = ...) -> pandas.DataFrame: ...
    @overload
    def observations(self, library: Literal["polars"]) -> polars.DataFrame: ...
    def observations(self, library: Library = "pandas") -> Any:
        """Returns one row per observation, with `atMs`, `node`, `name` and `value`.

        It warns if the table is incomplete, because the programs printed too fast.
        """
        module = _import(library)
        summary = self.record.get("observations")
        for gap in summary["gaps"] if summary else []:
            where = f"on {gap['node']} from {gap['fromMs']} to {gap['untilMs']} ms"
            warnings.warn(f"{self.path.name} lacks observations of {gap['name']} {where}.", stacklevel=2)
        has_rows = summary is not None and summary["rows"] > 0
        table = (
            intact_file(self.path, "observations.csv") if has_rows else io.BytesIO(b"atMs,node,name,value\n")
        )
        number, text = (module.Float64, module.String) if library == "polars" else (float, str)
        types = {"atMs": number, "node": text, "name": text, "value": number}
        if library == "polars":
            return module.read_csv(table, schema=types)
        return module.read_csv(table, dtype=types, keep_default_na=False)


class Study:
    """The results of a study. `Study.run` performs one, and `Study(path)` opens a study's folder."""

    def __init__(self, path: StrPath) -> None:
        self.path = _result_folder(path, "summary.json", "a finished study")
        self.summary: dict[str, Any] = read_summary(self.path)
        self.verdict: Literal["passed", "failed", "inconclusive"] = self.summary["verdict"]
        self.report = self.path / "report.html"
        self._rows = read_rows(self.path, self.summary)
        self._bundles: list[str] = [row["bundle"] for row in self._rows]

    @classmethod
    def run(
        cls,
        scenario: StrPath | Mapping[str, object],
        *,
        vary: Mapping[str, Iterable[object]] | None = None,
        repeats: int | None = None,
        seed: int | None = None,
        runner: Literal["sim", "process", "docker", "kubernetes", "aws"] | None = None,
        out: StrPath | None = None,
        jobs: int | None = None,
        fresh: bool = False,
        progress: bool = False,
    ) -> Study:
        """Runs a scenario, given as a file or a dict. The keywords are the options of `skep run`.

        A missed expectation is a result and raises no error, so check `verdict`. After Ctrl-C, the same call
        continues the study, unless it has programs, images or other clients.
        With `progress`, Skep's messages go to standard error.
        """
        flags = options(
            json=True,
            # With a shard, even a single run gets a study's folder and table.
            shard="1/1",
            vary=to_json({field: list(values) for field, values in vary.items()}) if vary else None,
            repeats=repeats,
            seed=seed,
            runner=runner,
            out=out and os.fspath(out),
            jobs=jobs,
            fresh=fresh,
        )
        with scenario_file(scenario) as file:
            return cls(run("run", *flags, file, progress=progress)["folder"])

    def __repr__(self) -> str:
        return f"<Study {self.path.name}: {len(self)} runs, {self.verdict}>"

    def __len__(self) -> int:
        return len(self._bundles)

    @overload
    def __getitem__(self, index: SupportsIndex) -> Run: ...
    @overload
    def __getitem__(self, index: slice) -> list[Run]: ...
    def __getitem__(self, index: SupportsIndex | slice) -> Run | list[Run]:
        """Returns the run in this row of `runs()`."""
        if isinstance(index, slice):
            return [Run(self.path / bundle) for bundle in self._bundles[index]]
        return Run(self.path / self._bundles[index])

    def __iter__(self) -> Iterator[Run]:
        return (Run(self.path / bundle) for bundle in self._bundles)

    @overload
    def runs(self, library: Literal["pandas"] = ...) -> pandas.DataFrame: ...
    @overload
    def runs(self, library: Literal["polars"]) -> polars.DataFrame: ...
    def runs(self, library: Library = "pandas") -> Any:
        """Returns one row per run, and one column per parameter and metric.

        Times are in milliseconds. A download that did not finish has an infinite time.
        `study[row]` opens the run in a row.
        """
        module = _import(library)
        rows = self._rows
        table = read_table(self.path, rows)
        # Without this, a parameter such as "007" or "NA" would become a number.
        texts = {name for row in rows for name, cell in row.items() if isinstance(cell, str)} - {"seed"}
        if library == "pandas":
            types = dict.fromkeys(texts, str)
            return module.read_csv(io.BytesIO(table), dtype=types, keep_default_na=False, na_values=[""])
        # Polars takes a column with "Infinity" for text, but one with "inf" for numbers.
        data = re.sub(rb"(?<=,)Infinity(?=,)", b"inf", table)
        overrides = dict.fromkeys(texts, module.String)
        return module.read_csv(data, infer_schema_length=None, schema_overrides=overrides)

    @overload
    def observations(self, library: Literal["pandas"] = ...) -> pandas.DataFrame: ...
    @overload
    def observations(self, library: Literal["polars"]) -> polars.DataFrame: ...
    def observations(self, library: Library = "pandas") -> Any:
        """Returns the observations of all runs, as `Run.observations` does.

        The columns `run` and `variant` are those of `runs()`. So is `verdict`, because an inconclusive run
        may have ended early.
        """
        module = _import(library)
        tables: list[Any] = []
        for row, each in zip(self._rows, self, strict=True):
            columns = {name: row[name] for name in ("run", "variant", "verdict")}
            if library == "polars":
                literals = {name: module.lit(value) for name, value in columns.items()}
                tables.append(each.observations("polars").with_columns(**literals))
            else:
                tables.append(each.observations().assign(**columns))
        return module.concat(tables) if library == "polars" else module.concat(tables, ignore_index=True)


def _result_folder(path: StrPath, marker: str, kind: str) -> Path:
    folder = Path(path).absolute()
    if not (folder / marker).is_file():
        raise SkepError(
            f"{folder} is not {kind}, because it has no {marker}. Use a folder that `skep run` has written.",
            "not-found",
        )
    return folder


def _read_lines(path: Path) -> Iterator[Any]:
    with path.open("rb") as lines:
        yield from map(json.loads, lines)


def _import(library: Library) -> Any:
    if library not in ("pandas", "polars"):
        raise ValueError(f'{library!r} is not supported. Use "pandas" or "polars".')
    try:
        return importlib.import_module(library)
    except ImportError as error:
        raise ImportError(f"{library} cannot be imported. Install it with: pip install {library}") from error
