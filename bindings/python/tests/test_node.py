import os
from pathlib import Path

import pytest
from support import TIMEOUT, local_node, wait_until

from skep_swarm import Node, SkepError, SkepTimeout


def test_a_folder_travels_between_two_nodes(tmp_path: Path) -> None:
    files = {"worker.bin": os.urandom(300_000), "königin.txt": b"queen"}
    (tmp_path / "hive photos").mkdir()
    for name, data in files.items():
        (tmp_path / "hive photos" / name).write_bytes(data)
    torrent_file = Node.create(tmp_path / "hive photos", tmp_path / "hive.torrent")

    with local_node(tmp_path / "a") as seeder, local_node(tmp_path / "b", seeder.address) as leech:
        shared = seeder.seed(tmp_path / "hive photos")
        wait_until(lambda: leech.lookup(shared.info_hash) == [seeder.address])
        assert [found["infoHash"] for found in leech.search("hive")] == [shared.info_hash]

        transfer = leech.download(torrent_file)
        events = leech.events(timeout=TIMEOUT)
        event = next(events)
        assert (event.kind, event.info_hash) == ("added", shared.info_hash)
        while event.state != "seeding":
            event = next(events)
        assert event.progress == 1
        copy = transfer.wait(timeout=TIMEOUT)
        transfer.remove()
        assert next(events).kind == "removed"

        assert seeder.download(shared.magnet).info_hash == shared.info_hash
        assert len(seeder.torrents()) == 1
        with pytest.raises(SkepTimeout, match="increase `timeout`"):
            leech.download("magnet:?xt=urn:btih:" + "ab" * 20).wait(timeout=0)

    assert copy == tmp_path / "b/hive photos"
    assert {file.name: file.read_bytes() for file in copy.iterdir()} == files
    with pytest.raises(SkepError, match="`with` block"):
        leech.torrents()
    leech.close()


def test_a_missing_command_is_explained(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(SkepError, match="npm ci"):
        Node()
