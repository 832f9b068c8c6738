from __future__ import annotations

import math
import os
import re
import socket
from base64 import b64encode
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Literal, TypedDict, cast

from . import models
from ._api import Api
from ._command import Daemon, StrPath, options, run
from ._errors import SkepError
from ._waiting import poll


class FoundTorrent(TypedDict):
    """A result of `Node.search`. The magnet link names a peer that has the torrent."""

    infoHash: str
    name: str
    lengthBytes: int
    fileCount: int
    magnet: str


@dataclass(frozen=True)
class NodeEvent:
    """A change of one torrent, with its new state (such as "seeding") and its progress from 0 to 1."""

    kind: Literal["added", "state", "progress", "removed"]
    info_hash: str
    state: str
    progress: float


class Transfer:
    """A torrent that a `Node` seeds or downloads."""

    def __init__(self, api: Api, download: models.Download) -> None:
        self._api = api
        self.info_hash = download["infoHash"]
        self.magnet = download["magnet"]

    def __repr__(self) -> str:
        # The magnet link may contain a tracker's passkey.
        return f"<Transfer {self.info_hash}>"

    def status(self) -> models.Download:
        """Returns the state, byte counts and rates."""
        downloads: list[models.Download] = self._api.request("GET", "/v1/downloads")
        for download in downloads:
            if download["infoHash"] == self.info_hash:
                return download
        raise SkepError(f"The torrent {self.info_hash} was removed. Add it to the node again.", "not-found")

    def wait(self, *, timeout: float | None = None) -> Path:
        """Waits until the node has verified all of the content, and returns its path."""
        for _ in poll(timeout, f"the torrent {self.info_hash}"):
            status = self.status()
            if status["state"] == "error":
                raise SkepError(status.get("message", "The torrent failed. Remove it and add it again."))
            if status["state"] == "seeding":
                break
        return Path(status["path"])

    def remove(self) -> None:
        """Stops the transfer. The content stays on disk."""
        self._api.request("DELETE", f"/v1/downloads/{self.info_hash}")


class Node:
    """A BitTorrent node on this computer, with the engine of `skep ui`. Timeouts are in seconds."""

    def __init__(
        self,
        folder: StrPath = ".",
        *,
        host: str = "0.0.0.0",
        port: int | None = None,
        bootstrap: Sequence[str] | None = None,
        local_discovery: bool = True,
        upload_limit: int | None = None,
        download_limit: int | None = None,
    ) -> None:
        """Starts a node that downloads into `folder`. The limits are in bytes per second.

        `bootstrap` lists the DHT nodes to join, as "HOST:PORT". By default, the node joins the public DHT.
        With an empty list, it starts a new DHT, which other nodes can join through its `address`.
        """
        bootstrap = [bootstrap] if isinstance(bootstrap, str) else bootstrap
        port = port or _free_port(host)
        own_host = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(host, host)
        self.address = f"[{own_host}]:{port}" if ":" in own_host else f"{own_host}:{port}"
        self._bootstrap = None if bootstrap is None else list(bootstrap) or [self.address]
        flags = options(
            json=True,
            no_open=True,
            folder=os.path.abspath(folder),
            host=host,
            port=port,
            dht_bootstrap=self._bootstrap,
            no_lsd=not local_discovery,
            upload_limit=upload_limit,
            download_limit=download_limit,
        )
        self._daemon = Daemon(["ui", *flags], ["ui", "--stop"], subfolder="ui")
        self.api = self._daemon.api

    def close(self) -> None:
        """Stops the node. The downloaded files stay."""
        self._daemon.close()

    def __enter__(self) -> Node:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<Node {self.address}>"

    @staticmethod
    def create(path: StrPath, output: StrPath | None = None, *, force: bool = False) -> Path:
        """Writes a .torrent file for a file or folder, and returns its path. It needs no running node.

        `force` overwrites an existing .torrent file.
        """
        flags = options(json=True, output=output and os.fspath(output), force=force)
        return Path(run("torrent", "create", *flags, os.path.abspath(path))["file"])

    def seed(self, path: StrPath) -> Transfer:
        """Shares a file or folder from its current place. Returns when other nodes can download it."""
        if os.fspath(path).lower().endswith(".torrent") and os.path.isfile(path):
            raise SkepError(f"{path} is a .torrent file. Seed its content, or call `download`.", "usage")
        transfer = self._add({"kind": "path", "path": os.path.abspath(path)})
        transfer.wait()
        return transfer

    def download(self, torrent: StrPath) -> Transfer:
        """Starts to download a magnet link, an infohash or a .torrent file. Call `wait` on the result."""
        if isinstance(torrent, str) and re.fullmatch(r"[0-9a-fA-F]{40}", torrent):
            torrent = f"magnet:?xt=urn:btih:{torrent}"
        if isinstance(torrent, str) and torrent.startswith("magnet:"):
            return self._add({"kind": "magnet", "magnet": torrent})
        return self._add({"kind": "metainfo", "metainfo": b64encode(Path(torrent).read_bytes()).decode()})

    def torrents(self) -> list[models.Download]:
        """Lists the state of all torrents, oldest first."""
        return cast("list[models.Download]", self.api.request("GET", "/v1/downloads"))

    def lookup(self, info_hash: str, *, timeout: float = 30) -> list[str]:
        """Asks the node's DHT for the peers of a torrent, and returns them as "HOST:PORT"."""
        if not re.fullmatch(r"[0-9a-fA-F]{40}", info_hash):
            raise SkepError(
                "The infohash is not valid. Use 40 hex digits, as in `Transfer.info_hash`.", "usage"
            )
        result = run("torrent", "dht", "lookup", *self._dht_flags(timeout), info_hash)
        return cast("list[str]", result["peers"])

    def search(self, words: str, *, timeout: float = 30) -> list[FoundTorrent]:
        """Crawls the node's DHT for torrents with these words in their names or file names."""
        answer = run("torrent", "search", "--dht", *self._dht_flags(timeout), "--", words)
        return cast("list[FoundTorrent]", answer["results"])

    def events(self, *, timeout: float | None = None) -> Iterator[NodeEvent]:
        """Yields an "added" event for each torrent, then the changes. Raises `SkepTimeout` after `timeout`.

        The events come from polling, so they can skip a state that lasts only a moment.
        """
        known: dict[str, NodeEvent] = {}
        for _ in poll(timeout, "more events"):
            before = known
            known = {}
            for torrent in self.torrents():
                progress = torrent["haveBytes"] / (torrent["lengthBytes"] or 1)
                now = NodeEvent("added", torrent["infoHash"], torrent["state"], progress)
                known[now.info_hash] = now
                old = before.pop(now.info_hash, None)
                if old is None:
                    yield now
                elif old != now:
                    yield replace(now, kind="progress" if old.state == now.state else "state")
            yield from (replace(old, kind="removed") for old in before.values())

    def _add(self, source: dict[str, str]) -> Transfer:
        # The node hashes shared content before it responds, which can take minutes.
        return Transfer(self.api, self.api.request("POST", "/v1/downloads", source, timeout=None))

    def _dht_flags(self, timeout: float) -> list[str]:
        return options(json=True, timeout=math.ceil(timeout), dht_bootstrap=self._bootstrap)


def _free_port(host: str) -> int:
    """Returns a free port for TCP and UDP. With port 0, `skep ui` would not report its choice."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    while True:
        with socket.socket(family) as tcp, socket.socket(family, socket.SOCK_DGRAM) as udp:
            try:
                tcp.bind((host, 0))
            except OSError as error:
                message = f"Cannot listen on {host} ({error}). Use an IP address of this computer as `host`."
                raise SkepError(message, "usage") from None
            port: int = tcp.getsockname()[1]
            with suppress(OSError):
                udp.bind((host, port))
                return port
