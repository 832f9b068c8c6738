import json
from pathlib import Path

import pytest
from support import PROJECT, run_python

EXAMPLES = PROJECT / "examples"


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("relay.py", ["Carol got the same bytes"]),
        ("partition.py", ["'peer-3': 0.0}\nAfter", "'peer-3': 1.0}"]),
    ],
)
def test_script(script: str, expected: list[str]) -> None:
    """The repository's test/packages/python.test.ts runs kill_the_leader.py."""
    output = run_python(EXAMPLES / script)
    for text in expected:
        assert text in output


def test_the_notebook_has_no_outputs_and_draws_two_plots(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    notebook = json.loads((EXAMPLES / "seeders.ipynb").read_bytes())
    cells = [cell for cell in notebook["cells"] if cell["cell_type"] == "code"]
    assert not any(cell["outputs"] or cell["execution_count"] for cell in cells)

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("MPLBACKEND", "agg")
    # The cells are plain Python, so CI need not install Jupyter to run them.
    checks = """
assert len(plt.get_fignums()) == 2
assert runs.groupby("seeders")["seconds"].median().is_monotonic_decreasing
"""
    run_python("-c", "\n".join("".join(cell["source"]) for cell in cells) + checks)
