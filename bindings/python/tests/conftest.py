import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from support import PROJECT, processes_using, wait_until


@pytest.fixture(scope="session", autouse=True)
def environment() -> Iterator[None]:
    """Keeps the tests offline and away from the user's state. Fails if they leave a process behind."""
    with tempfile.TemporaryDirectory(prefix="skep-pytest-") as scratch, pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(PROJECT.parents[1] / "node_modules/.bin"), prepend=os.pathsep)
        patch.setenv("PYTHONPATH", os.pathsep.join(str(PROJECT / name) for name in ("src", "examples")))
        patch.setenv("SKEP_OFFLINE", "1")
        patch.setenv("SKEP_STATE", f"{scratch}/state")
        patch.setenv("TMPDIR", scratch)
        patch.setattr(tempfile, "tempdir", scratch)
        yield
        wait_until(lambda: not processes_using(Path(scratch)))
        assert list(Path(scratch).glob("skep-python-*")) == []
