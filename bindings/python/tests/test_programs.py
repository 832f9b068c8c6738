import time
from pathlib import Path

import pytest

from skep_swarm import Cluster, Run, SkepError, Study

COMMAND = """echo '{"metrics":{"delayMs":1'$SKEP_INDEX'}}'; exec sleep 600"""


def test_the_metrics_of_programs_select_a_node() -> None:
    with Cluster.start(reportInterval="250ms", groups={"app": {"count": 2, "command": COMMAND}}) as cluster:
        end = time.monotonic() + 60
        while not all(cluster.metrics().values()) and time.monotonic() < end:
            time.sleep(0.2)
        assert cluster.metrics("app") == {"app-1": {"delayMs": 10}, "app-2": {"delayMs": 11}}
        assert cluster.metrics("others") == {}
        with pytest.raises(SkepError, match="no ring"):
            cluster.leader()
        assert [node["slot"] for node in cluster.kill({"highest": "app.delayMs"})] == ["app-2"]


def test_a_cluster_follows_a_new_spec() -> None:
    with Cluster.start(groups={"app": {"command": COMMAND}}) as cluster:
        plan = cluster.apply(dry_run=True, groups={"app": {"count": 2, "command": COMMAND}})
        assert (plan["add"], plan["replace"], len(cluster.nodes())) == (["app-2"], [], 1)
        assert cluster.apply(groups={"app": {"count": 2, "command": COMMAND}}) == plan
        assert [node["state"] for node in cluster.nodes()] == ["serving", "serving"]


def test_each_recorded_metric_is_a_column_of_the_samples(tmp_path: Path) -> None:
    (tmp_path / "run.json").write_text('{"verdict": "passed", "metrics": {}}')
    (tmp_path / "samples.ndjson").write_text(
        '{"slot": "bootstrap-1", "torrents": []}\n{"slot": "peer-1", "metrics": {"open": 7}, "torrents": []}\n'
    )
    assert Run(tmp_path).samples("polars")["metrics.open"].to_list() == [None, 7]


def test_a_study_has_the_observations_of_all_its_runs(tmp_path: Path) -> None:
    command = """echo '{"observe":{"delayMs":1'$SKEP_INDEX'}}'; exec sleep 600"""
    scenario = {"name": "observed", "cluster": {"groups": {"app": {"count": 2, "command": command}}}}
    study = Study.run({**scenario, "for": "2s"}, repeats=2, runner="process", out=tmp_path)
    assert study.observations().groupby("run").value.sum().to_dict() == {1: 21, 2: 21}
    assert sorted(study.observations("polars")["node"]) == ["app-1", "app-1", "app-2", "app-2"]


def test_a_scenario_runs_on_a_lasting_cluster(tmp_path: Path) -> None:
    crash = {"at": "0s", "fault": {"kind": "crash", "nodes": "app-1", "for": "1s"}}
    with Cluster.start(groups={"app": {"count": 2, "command": COMMAND}}) as cluster:
        for script, verdict in [("false", "failed"), ("true", "passed")]:
            scenario = {"name": "lasting", "timeline": [crash, {"at": "end", "script": script}]}
            assert cluster.run(scenario, out=tmp_path).verdict == verdict
        assert [node["program"]["starts"] for node in cluster.nodes()] == [3, 1]


def test_only_a_request_deletes_a_disk() -> None:
    with Cluster.start(groups={"app": {"count": 2, "command": COMMAND}}) as cluster:
        with pytest.raises(SkepError, match="delete the data of app-1"):
            cluster.inject({"kind": "restart", "nodes": "app-1", "disk": "lose"})
        with pytest.raises(SkepError, match="still uses its disk"):
            cluster.delete_disk(cluster.disks()[0])
        cluster.delete()
        cluster.delete_disk(cluster.disks()[0])
        assert [disk["slot"] for disk in cluster.disks()] == ["app-2"]


def test_a_program_stops_until_it_is_started_and_restarts() -> None:
    with Cluster.start(groups={"app": {"count": 2, "command": COMMAND}}) as cluster:
        stopped = cluster.stop_node("app-2")
        assert (stopped["health"], stopped.get("stop")) == ("stopped", "complete")
        started = cluster.start_node("app-2")
        assert (started["health"], started.get("stop")) == ("healthy", None)
        cluster.restart_nodes("app-2")
        assert [(node["generation"], node["program"]["starts"]) for node in cluster.nodes()] == [
            (1, 1),
            (1, 3),
        ]
