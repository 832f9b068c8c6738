import os
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from skep_swarm import Node

PROJECT = Path(__file__).resolve().parents[1]

# In seconds. It is generous, because CI runs other tests at the same time.
TIMEOUT = 180


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, "Timed out"
        time.sleep(0.1)


def processes_using(folder: Path) -> list[int]:
    """Lists the other processes whose environment or arguments name a folder."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if bytes(folder) in (process / "environ").read_bytes() + (process / "cmdline").read_bytes():
                found.append(int(process.name))
    return [pid for pid in found if pid != os.getpid()]


def run_python(*arguments: str | Path) -> str:
    return subprocess.check_output([sys.executable, *arguments], encoding="utf-8", timeout=2 * TIMEOUT)


def local_node(folder: Path, *bootstrap: str) -> Node:
    return Node(folder, host="127.0.0.1", bootstrap=bootstrap, local_discovery=False)
