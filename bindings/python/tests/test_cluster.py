import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from support import TIMEOUT, local_node, wait_until

from skep_swarm import Api, Cluster, SkepError, SkepTimeout

CLICK_KILL = """
import time
from skep_swarm import Cluster
from watch import Window

window = Window(Cluster.connect())

def wait_for_name(name):
    while not window.table.exists("peer-1") or window.table.set("peer-1", "Node") != name:
        window.update()
        time.sleep(0.05)

wait_for_name("peer-1@1")
window.table.selection_set("peer-1")
window.kill_button.invoke()
wait_for_name("peer-1@2")
print(window.log.get(0, "end"))
"""


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    """A cluster of `skep up`. The example scripts test `Cluster.start`."""
    try:
        subprocess.run(["skep", "up", "--bootstrap=1", "--index=1", "--peers=1"], check=True)
        with Cluster.connect() as connected:
            yield connected
    finally:
        # This also fails if the `with` block has stopped a cluster that it does not own.
        subprocess.run(["skep", "down"], check=True)


def test_the_window_shows_nodes_and_kills_one(cluster: Cluster) -> None:
    command = ["xvfb-run", "--auto-servernum", "timeout", str(TIMEOUT), sys.executable, "-c", CLICK_KILL]
    assert "node-killed" in subprocess.check_output(command, text=True)
    cluster.wait_for("redeployment-complete", slot="peer-1", timeout=TIMEOUT)
    assert "peer-1@2" in [redeployment["id"] for redeployment in cluster.redeployments()]


def test_a_node_downloads_a_file_that_it_finds_in_the_index(cluster: Cluster, tmp_path: Path) -> None:
    content = os.urandom(500_000)
    (tmp_path / "honey.bin").write_bytes(content)
    torrent = cluster.share(tmp_path / "honey.bin")
    cluster.wait_for_downloads(torrent, timeout=TIMEOUT)
    assert cluster.progress(torrent) == {"peer-1": 1}
    with pytest.raises(SkepError, match="has no peer peer-9"):
        cluster.wait_for_downloads(torrent, "peer-9")

    def is_indexed() -> bool:
        try:
            return any(result["seeds"] for result in cluster.search("honey"))
        except SkepError as error:
            assert error.code == "index-unavailable"
            return False

    wait_until(is_indexed)
    [found] = cluster.search("honey")
    with local_node(tmp_path / "copy") as node:
        assert node.download(found["magnet"]).wait(timeout=TIMEOUT).read_bytes() == content


def test_a_node_cannot_join_an_unknown_group(cluster: Cluster) -> None:
    with pytest.raises(SkepError, match="no group store"):
        cluster.add_node(group="store")


def test_events_report_changes_in_order(cluster: Cluster) -> None:
    before = cluster.last_sequence()
    slot = cluster.add_node()["slot"]
    cluster.remove_node(slot)
    removed = cluster.wait_for("node-removed", slot=slot, after=before, timeout=TIMEOUT)
    assert removed["sequence"] > before
    with pytest.raises(SkepTimeout):
        cluster.wait_for("node-removed", slot=slot, after=before, timeout=0)
    with pytest.raises(SkepTimeout, match="Did you mean node-removed"):
        cluster.wait_for("node-remove", timeout=0)
    sequences = [event["sequence"] for event in cluster.events()]
    assert sequences == list(range(1, len(sequences) + 1))
    with pytest.warns(UserWarning, match="Starting again"):
        assert next(cluster.events(after=1_000_000))["sequence"] == 1
    with pytest.raises(SkepTimeout):
        list(cluster.events(follow=True, timeout=0))


def test_errors_have_codes(cluster: Cluster) -> None:
    with pytest.raises(SkepError, match="peer-9") as raised:
        cluster.kill("peer-9")
    assert raised.value.code == "node-not-found"
    with pytest.raises(SkepError, match="name a node such as peer-1"):
        cluster.kill("../x")
    with pytest.raises(SkepError, match="not the name of a slot"):
        cluster.remove_node("../x")
    with pytest.raises(SkepError, match="not a role"):
        cluster.nodes("peers")  # type: ignore[arg-type]
    with pytest.raises(SkepError, match="Pass one of these names: skep"):
        Cluster.connect(
            "other", url=cluster.api.url, token_file=Path(os.environ["SKEP_STATE"], "admin-token")
        )
    with pytest.raises(SkepError, match="peers"):
        Cluster.start(peers=-1)


def test_tokens_stay_out_of_reprs_and_errors(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    token = Path(os.environ["SKEP_STATE"], "admin-token").read_text().strip()
    monkeypatch.setenv("SKEP_TOKEN", token)
    again = Cluster.connect(url=f"{cluster.api.url}/#token={token}")
    with pytest.raises(SkepError) as raised:
        Api(cluster.api.url, f"{token}\nmore")
    assert token not in f"{again!r} {again.api!r} {raised.value!r} {again.dashboard_url()}"

    viewer = Cluster(Api(cluster.api.url, again.dashboard_url().split("token=")[1].split("&")[0]), "skep")
    assert viewer.leader(timeout=TIMEOUT)["slot"] == "bootstrap-1"


def test_named_tokens_and_the_audit_record(cluster: Cluster) -> None:
    issued = cluster.tokens.create("alice", role="operator", expires_in="1h")
    assert issued["expiresAtMs"] - issued["createdAtMs"] == 3_600_000
    alice = Cluster(Api(cluster.api.url, issued["token"]), cluster.name)
    with pytest.raises(SkepError, match="needs the role admin"):
        alice.delete()
    assert [entry["action"] for entry in alice.audit(by="alice", refused=True)] == ["deleteCluster"]

    assert cluster.tokens.rotate("alice")["expiresAtMs"] == issued["expiresAtMs"]
    with pytest.raises(SkepError, match="has a new secret"):
        alice.status()
    cluster.tokens.revoke("alice")
    cluster.tokens.rotate("admin")
    assert [token["name"] for token in cluster.tokens.list()] == ["admin", "viewer"]
