import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from support import TIMEOUT, processes_using, wait_until

CLUSTER = """
with skep_swarm.Cluster.start(bootstrap=1, peers=0) as cluster:
    open("ready", "w").close()
    list(cluster.events(follow=True))
"""

STUDY = """
scenario = {
    "name": "long",
    "cluster": {"bootstrap": 1, "peers": 2},
    "content": [{"name": "file.bin", "bytes": "1 MiB"}],
    "expect": {"downloads": {"within": "1m"}},
}
skep_swarm.Study.run(scenario, repeats=1000, jobs=1)
"""


@pytest.mark.parametrize(
    ("script", "awaited_file", "signal_number"),
    [
        pytest.param(CLUSTER, "skep-python-*/admin-token", signal.SIGINT, id="Ctrl-C while a cluster starts"),
        pytest.param(CLUSTER, "ready", signal.SIGINT, id="Ctrl-C while a cluster runs"),
        pytest.param(CLUSTER, "ready", signal.SIGKILL, id="SIGKILL while a cluster runs"),
        pytest.param(STUDY, "runs/*/study.json", signal.SIGINT, id="Ctrl-C during a study"),
    ],
)
def test_nothing_is_left(script: str, awaited_file: str, signal_number: int, tmp_path: Path) -> None:
    # A test runner in the background passes on an ignored SIGINT.
    prelude = "import signal, skep_swarm; signal.signal(signal.SIGINT, signal.default_int_handler)"
    env = {**os.environ, "TMPDIR": str(tmp_path)}
    command = [sys.executable, "-c", prelude + script]
    with subprocess.Popen(command, cwd=tmp_path, env=env, start_new_session=True) as python:
        try:
            wait_until(lambda: any(tmp_path.glob(awaited_file)) or python.poll() is not None)
            assert len(processes_using(tmp_path)) > 1
            os.killpg(python.pid, signal_number)
            assert python.wait(TIMEOUT) == -signal_number
        finally:
            python.kill()
    wait_until(lambda: not processes_using(tmp_path))
    assert list(tmp_path.glob("skep-python-*")) == []
