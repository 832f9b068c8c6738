import math
import re
import shutil
from collections.abc import Iterable
from pathlib import Path

import numpy
import pytest

from skep_swarm import Run, SkepError, Study

SCENARIO = {
    "name": "small",
    "cluster": {"bootstrap": 1, "peers": 2},
    "network": {"links": {"default": {"up": "10 Mbit/s"}}},
    "content": [{"name": "file.bin", "bytes": "1 MiB"}],
    "expect": {"downloads": {"within": "10s"}},
}


@pytest.fixture(scope="module")
def study(tmp_path_factory: pytest.TempPathFactory) -> Study:
    """The link of the second variant is too slow for the download to finish."""
    vary = {"network.links.default.up": ["10 Mbit/s", "100 kbit/s"]}
    return Study.run(SCENARIO, vary=vary, seed=7, jobs=1, out=tmp_path_factory.mktemp("runs"))


def test_a_missed_expectation_is_a_result(study: Study) -> None:
    assert study.verdict == "failed"
    assert [run.verdict for run in Study(study.path)] == ["passed", "failed"]
    assert study.report.is_file()


@pytest.mark.parametrize("has_checksums", [True, False])
def test_a_cut_file_is_an_error(study: Study, tmp_path: Path, has_checksums: bool) -> None:
    bundle = Path(shutil.copytree(study[0].path, tmp_path / "copy"))
    if not has_checksums:
        (bundle / "checksums.json").unlink()
    samples = bundle / "samples.ndjson"
    samples.write_bytes(samples.read_bytes()[:-1])
    assert list(Run(bundle).events()) == list(study[0].events())
    with pytest.raises(SkepError, match=r"samples\.ndjson is damaged"):
        Run(bundle).samples()


@pytest.mark.parametrize(
    ("name", "pattern"),
    [
        ("runs.csv", r"[^\n]*\n\Z"),
        ("runs.csv", r"(?<=\.\d)\d+"),
        ("runs.ndjson", r"[^\n]*\n\Z"),
        ("summary.json", r"."),
    ],
)
def test_a_changed_table_is_an_error(study: Study, tmp_path: Path, name: str, pattern: str) -> None:
    folder = Path(shutil.copytree(study.path, tmp_path / "copy"))
    (folder / name).write_text(re.sub(pattern, "", (folder / name).read_text()))
    with pytest.raises(SkepError, match=f"{name} is damaged"):
        Study(folder).runs()


def test_pandas_and_polars_have_the_same_runs(study: Study) -> None:
    expected = [pytest.approx(study[0].metrics["downloadMedian"]), math.inf]
    assert study.runs()["downloadMedian"].to_list() == expected
    assert study.runs("polars")["downloadMedian"].to_list() == expected


def test_parameters_keep_their_types(tmp_path: Path) -> None:
    names = ["007", "NA"]
    vary: dict[str, Iterable[object]] = {"content.0.name": names, "cluster.peers": numpy.arange(2, 3)}
    study = Study.run(SCENARIO, vary=vary, jobs=1, out=tmp_path)
    assert study.runs()["content.0.name"].to_list() == names
    assert study.runs("polars")["content.0.name"].to_list() == names
    assert study.runs()["cluster.peers"].to_list() == [2, 2]
    assert [run.verdict for run in study[1:]] == ["passed"]


def test_texts_that_begin_like_formulas_keep_their_spelling(tmp_path: Path) -> None:
    texts = ["=1+1", "'=1+1"]
    study = Study.run(SCENARIO, vary={"description": texts}, jobs=1, out=tmp_path)
    assert ",'=1+1," in (study.path / "runs.csv").read_text()
    assert study.runs()["description"].to_list() == texts
    assert study.runs("polars")["description"].to_list() == texts


def test_samples_and_events_describe_the_download(study: Study) -> None:
    run = study[0]
    samples = run.samples()
    assert samples.shape == run.samples("polars").shape
    assert set(samples["slot"]) == {"bootstrap-1", "peer-1", "peer-2"}
    last = samples[samples["slot"] == "peer-2"].iloc[-1]
    assert (last["state"], last["torrentState"], last["haveBytes"]) == ("serving", "seeding", 2**20)
    assert "torrent-added" in [event["kind"] for event in run.events()]


def test_a_single_run_from_a_file_repeats_byte_for_byte(study: Study, tmp_path: Path) -> None:
    [again] = Study.run(study[0].path / "scenario.yaml", seed=7, out=tmp_path)
    for name in ("samples.ndjson", "events.ndjson"):
        assert (again.path / name).read_bytes() == (study[0].path / name).read_bytes()


def test_errors_name_the_mistake(tmp_path: Path) -> None:
    with pytest.raises(SkepError, match="pears") as raised:
        Study.run({**SCENARIO, "cluster": {"pears": 2}}, out=tmp_path)
    assert raised.value.code == "bad-scenario"
    with pytest.raises(SkepError, match="has no run.json"):
        Run(tmp_path)
