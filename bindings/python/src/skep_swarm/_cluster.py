from __future__ import annotations

import json
import os
import re
import warnings
from collections.abc import Iterator, Mapping, Sequence
from difflib import get_close_matches
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

from . import models
from ._access import Tokens, read_audit
from ._api import Api
from ._command import Daemon, StrPath, options, run
from ._errors import SkepError, SkepTimeout
from ._json import to_json
from ._study import Run, scenario_file
from ._waiting import poll

if TYPE_CHECKING:
    from typing_extensions import Unpack

Selector = str | Mapping[str, object] | Sequence[str | Mapping[str, object]]


class Cluster:
    """A running cluster. Get one from `Cluster.start` or `Cluster.connect`. Timeouts are in seconds."""

    def __init__(self, api: Api, name: str, daemon: Daemon | None = None) -> None:
        self.api = api
        self.name = name
        self.tokens = Tokens(api)
        self._daemon = daemon
        self._returned: set[int] = set()

    @classmethod
    def start(cls, *, timeout: int = 120, **spec: Unpack[models.ClusterFile]) -> Cluster:
        """Starts a cluster of local processes, and waits until all nodes are serving.

        The keywords are the fields of a cluster file, such as `peers=3` or `grace="9s"`. The cluster has its
        own control API, so it does not affect the clusters of `skep up`. It is temporary, like the cluster of a
        run: `close` deletes it with the disks of its programs. For data that must stay, use `skep up`.
        """
        down = ["down", "--delete-disks", "--yes"]
        daemon = Daemon(["up", *options(json=True, timeout=timeout)], down, spec=spec)
        return cls(daemon.api, daemon.result["cluster"]["name"], daemon)

    @classmethod
    def connect(
        cls, name: str | None = None, *, url: str | None = None, token_file: StrPath | None = None
    ) -> Cluster:
        """Connects to an existing cluster. `close` leaves it running.

        Without `url`, it finds the control API of `skep up`, `skep demo` or `skep aws connect`. With `url`, the
        token comes from `token_file` or SKEP_TOKEN. `name` is optional if there is only one cluster.
        """
        if url is None:
            url = run("status", "--json")["api"]
            token_file = token_file or _find_token_file(url)
        api = Api(url, _read_token(token_file) if token_file else os.environ.get("SKEP_TOKEN", ""))
        names = [cluster["name"] for cluster in api.request("GET", "/v1/clusters")]
        if name is None and len(names) == 1:
            name = names[0]
        if name is None or name not in names:
            advice = (
                f"Pass one of these names: {', '.join(names)}." if names else "Create one with `skep up`."
            )
            raise SkepError(f"No single cluster at {api.url} matches. {advice}", "not-found")
        return cls(api, name)

    def close(self) -> None:
        """Stops a cluster from `start` and deletes its data."""
        if self._daemon is not None:
            self._daemon.close()

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<Cluster {self.name} at {self.api.url}>"

    def status(self) -> models.Cluster:
        """Returns the spec, the lease and the nodes."""
        return cast(models.Cluster, self._request("GET", ""))

    def delete(self, *, delete_disks: bool = False, timeout: float | None = 300) -> None:
        """Stops all nodes, and waits until the cluster is gone. Its disks stay, unless you set `delete_disks`."""
        if not isinstance(delete_disks, bool):
            raise SkepError("delete_disks must be True or False.", "usage")
        self._request("DELETE", "", deleteDisks=to_json(delete_disks))
        for _ in poll(timeout, f"the end of {self.name}"):
            if all(cluster["name"] != self.name for cluster in self.api.request("GET", "/v1/clusters")):
                return

    def disks(self) -> list[models.Disk]:
        """Lists the disks with this cluster's name, also those of removed nodes and after `delete`."""
        return cast("list[models.Disk]", self.api.request("GET", "/v1/disks", cluster=self.name))

    def delete_disk(self, disk: models.Disk) -> None:
        """Deletes an unused disk from `disks`, with its data."""
        self.api.request("DELETE", f"/v1/disks/{disk['id']}")

    def apply(
        self, *, dry_run: bool = False, timeout: float | None = None, **spec: Unpack[models.ClusterFile]
    ) -> models.ClusterPlan:
        """Makes the cluster meet a spec, waits for the rolling update, and returns the plan.

        The keywords are the whole spec, as in `start`. A field that you leave out returns to its default.
        It removes nodes without asking. With `dry_run`, it only returns the plan.
        """
        # The `skep` command has filled these in from files, which the control API cannot read.
        stored = self.status()["spec"].items()
        kept = {name: value for name, value in stored if name in ("directory", "packs", "builds", "sources")}
        answer: models.AppliedSpec = self._request("PUT", "", {**kept, **spec}, dryRun=to_json(dry_run))
        if "update" in answer:
            self._wait_for_update(answer["update"]["id"], timeout)
        return answer["plan"]

    def _wait_for_update(self, number: int, timeout: float | None) -> None:
        for _ in poll(timeout, f"rolling update {number}"):
            update: models.Update = self._request("GET", "/update")
            if update["id"] != number:
                raise SkepError(f"Rolling update {update['id']} has taken over.", "update-replaced")
            if update["state"] == "complete":
                if killed := ", ".join(update["killed"]):
                    warnings.warn(f"Skep had to kill {killed}. Increase stopGracePeriod.", stacklevel=3)
                return
            if update["state"] in ("failed", "cancelled"):
                reason = f"{update.get('message', 'It was cancelled.')}\n{update.get('log', '')}".strip()
                raise SkepError(f"Rolling update {number} has stopped. {reason}", "update-stopped")

    def nodes(self, role: models.Role | None = None) -> list[models.Node]:
        """Lists all nodes, or those with one role."""
        if role not in (None, "bootstrap", "index", "peer", "program"):
            raise SkepError(
                f'{role!r} is not a role. Use "bootstrap", "index", "peer" or "program".', "usage"
            )
        return [node for node in self.status()["nodes"] if role in (None, node["role"])]

    def metrics(self, group: str | None = None) -> dict[str, dict[str, float | str]]:
        """Returns the latest metrics of the programs and strategies, by slot and then by name."""
        return {
            node["slot"]: recorded["metrics"]
            for node in self.nodes()
            if group in (None, node["group"]) and (recorded := node.get("program") or node.get("strategy"))
        }

    def leader(self, *, timeout: float | None = 60) -> models.Node:
        """Returns the ring's leader. Waits during an election."""
        for _ in poll(timeout, "a leader"):
            status = self.status()
            if not any(node["role"] == "bootstrap" for node in status["nodes"]):
                raise SkepError(
                    f"{self.name} has no ring. Find your program's leader with `metrics()`.", "usage"
                )
            lease = status["lease"]
            for node in status["nodes"]:
                machine = f"{node['slot']}@{node['generation']}"
                if lease["held"] and lease.get("holder") == machine and node["state"] == "serving":
                    return node
        raise AssertionError("unreachable")

    def add_node(self, group: str = "others") -> models.Node:
        """Adds a slot to a group, or brings a missing one back. It starts in the background.

        The group is `"bootstrap"`, `"index"`, one of the spec, or `"others"` for a plain BitTorrent peer.
        """
        return cast(models.Node, self._request("POST", "/nodes", {"group": group}))

    def remove_node(self, slot: str, *, max_unavailable: int | str | None = None) -> None:
        """Stops a node gracefully in the background, then removes its slot. A member first leaves its group.

        It fails if too many programs would be down. `max_unavailable` replaces the limit of their group.
        """
        self._request("DELETE", _node_path(slot), maxUnavailable=max_unavailable)

    def restart_nodes(
        self, nodes: Selector, *, max_unavailable: int | str | None = None, timeout: float | None = None
    ) -> None:
        """Restarts programs in turn on their machines, with the leader last. Returns when all are healthy."""
        limit = {} if max_unavailable is None else {"maxUnavailable": max_unavailable}
        update: models.Update = self._request("POST", "/restart", {"nodes": nodes, **limit})
        self._wait_for_update(update["id"], timeout)

    def stop_node(self, slot: str) -> models.Node:
        """Stops a program gracefully, until `start_node`. Returns when it is down. Its machine keeps running."""
        return self._change_node("stop", slot)

    def start_node(self, slot: str) -> models.Node:
        """Starts a stopped program with the current version. Returns when it is ready."""
        return self._change_node("start", slot)

    def _change_node(self, verb: str, slot: str) -> models.Node:
        flags = options(json=True, api=self.api.url, cluster=self.name)
        return cast(models.Node, run("nodes", verb, *flags, "--", slot, token=self.api.token))

    def kill(self, nodes: Selector) -> list[models.Node]:
        """Kills nodes and returns them. The cluster must detect the failure itself.

        Select them as in a scenario: `"peer-1"`, `"leader"`, `{"some": "30%", "of": "leech"}` or
        `{"highest": "store.leader"}`.
        """
        flags = options(json=True, api=self.api.url, cluster=self.name)
        return cast("list[models.Node]", run("kill", *flags, to_json(nodes), token=self.api.token))

    def inject(
        self, fault: Mapping[str, object], *, empty_disk: bool = False, timeout: float | None = 30
    ) -> models.FaultView:
        """Injects a fault, written as in a scenario: `{"kind": "partition", "nodes": "leader", "for": "3s"}`.

        Returns it with the chosen nodes. Waits while no node has the selected role, as during an election.
        A fault with `"disk": "lose"` deletes the data of a program, so that also needs `empty_disk`.
        """
        query = {"emptyDisk": to_json(empty_disk)}
        for _ in poll(timeout, f"a node that the fault {to_json(dict(fault))} selects"):
            try:
                return cast(models.FaultView, self._request("POST", "/faults", dict(fault), **query))
            except SkepError as error:
                if error.code != "role-vacant":
                    raise
        raise AssertionError("unreachable")

    def end_fault(self, fault: models.FaultView) -> None:
        """Ends a fault before it expires."""
        self._request("DELETE", f"/faults/{fault['id']}")

    def run(
        self,
        scenario: StrPath | Mapping[str, object],
        *,
        await_update: bool = False,
        seed: int | None = None,
        out: StrPath | None = None,
        progress: bool = False,
    ) -> Run:
        """Performs one run on this cluster, as `skep run --cluster --yes` does. It does not ask first.

        The scenario is a file or a dict, and needs no `cluster`. A missed expectation raises no error, so check
        `verdict`. With `await_update`, another thread or program must start a rolling update.
        """
        flags = options(json=True, yes=True, cluster=self.name, api=self.api.url, await_update=await_update)
        flags += options(seed=seed, out=out and os.fspath(out))
        with scenario_file(scenario) as file:
            return Run(run("run", *flags, file, token=self.api.token, progress=progress)["bundle"])

    def redeployments(self) -> list[models.Redeployment]:
        """Lists the replacements of machines, newest first."""
        return cast("list[models.Redeployment]", self._request("GET", "/redeployments"))

    def share(self, path: StrPath) -> models.Torrent:
        """Makes all peers download a file or folder. The path must be on the control API's computer."""
        source = {"kind": "path", "path": os.path.abspath(path)}
        return cast(models.Torrent, self._request("POST", "/imports", source, timeout=None))

    def progress(self, torrent: models.Torrent) -> dict[str, float]:
        """Returns each peer's verified part of a torrent, from 0 to 1, by slot."""
        progress = {}
        for node in self.nodes("peer"):
            have = sum(
                held["haveBytes"] for held in node["torrents"] if held["infoHash"] == torrent["infoHash"]
            )
            progress[node["slot"]] = have / (torrent["lengthBytes"] or 1)
        return progress

    def wait_for_downloads(
        self, torrent: models.Torrent, slots: Sequence[str] | None = None, *, timeout: float | None = 300
    ) -> None:
        """Waits until all peers, or the peers in `slots`, have the whole torrent."""
        slots = [slots] if isinstance(slots, str) else slots
        for _ in poll(timeout, f"the downloads of {torrent['name']}"):
            progress = self.progress(torrent)
            if unknown := set(slots or []) - set(progress):
                raise SkepError(f"{self.name} has no peer {min(unknown)}. See `nodes()`.", "node-not-found")
            if all(progress.get(slot) == 1 for slot in (progress if slots is None else slots)):
                return

    def search(self, words: str) -> Iterator[models.SearchResult]:
        """Yields the matching torrents, newest first. The cluster needs an index node."""
        page = None
        while True:
            answer: models.SearchAnswer = self._request("GET", "/search", q=words, page=page)
            yield from answer["results"]
            if (page := answer.get("nextPage")) is None:
                return

    def events(
        self, *, after: int = 0, follow: bool = False, timeout: float | None = None
    ) -> Iterator[models.ClusterEvent]:
        """Yields the events after a sequence number, oldest first.

        With `follow`, it also waits for new events. It raises `SkepTimeout` when `timeout` has passed.
        If the cluster does not have that position, it warns and starts again with the oldest event.
        """
        for _ in poll(timeout, "more events"):
            while events := self._events_after(after):
                after = events[-1]["sequence"]
                yield from events
            if not follow:
                return

    def _events_after(self, after: int) -> Any:
        try:
            return self._request("GET", "/events", after=after)
        except SkepError as error:
            if error.code != "position-gone":
                raise
        warnings.warn(f"{self.name} cannot continue after event {after}. Starting again.", stacklevel=3)
        self._returned.clear()
        return self._request("GET", "/events")

    def last_sequence(self) -> int:
        """Returns the newest event's sequence number. Pass it as `after` to skip the events so far."""
        return max((event["sequence"] for event in self.events()), default=0)

    def wait_for(
        self, kind: str, *, slot: str | None = None, after: int = 0, timeout: float | None = 120
    ) -> models.ClusterEvent:
        """Returns the first event of a kind after a sequence number. Waits if there is none yet.

        It never returns an event twice, so the same call after a second fault waits for the second event.
        """
        kinds: set[str] = set()
        try:
            for _ in poll(timeout, f"the event {kind}"):
                for event in self.events(after=after):
                    after = event["sequence"]
                    kinds.add(event["kind"])
                    is_match = event["kind"] == kind and slot in (None, event.get("slot"))
                    if is_match and after not in self._returned:
                        self._returned.add(after)
                        return event
        except SkepTimeout as error:
            similar = [] if kind in kinds else get_close_matches(kind, kinds, n=1, cutoff=0.85)
            raise SkepTimeout(f"{error} Did you mean {similar[0]}?") if similar else error from None
        raise AssertionError("unreachable")

    def audit(
        self, *, by: str | None = None, refused: bool | None = None, limit: int = 200
    ) -> list[models.AuditEntry]:
        """Returns the latest entries of the control API's audit record, oldest first. `by` is the name of a token."""
        return read_audit(self.api, by, refused, limit)

    def dashboard_url(self) -> str:
        """Returns a link to the dashboard. The link contains the read-only viewer token."""
        is_viewer = self.api.request("GET", "/v1/session")["role"] == "viewer"
        token = self.api.token if is_viewer else self.api.request("GET", "/v1/viewer-token").get("token")
        if token is None:
            raise SkepError(
                'The token viewer is revoked. Call tokens.create("viewer", role="viewer").', "not-found"
            )
        return f"{self.api.url}/#token={token}&cluster={self.name}"

    def _request(self, method: str, path: str, body: object = None, **keywords: Any) -> Any:
        return self.api.request(method, f"/v1/clusters/{self.name}{path}", body, **keywords)


def _node_path(slot: str) -> str:
    if not re.fullmatch(r"[\w-]+", slot):
        raise SkepError(f'{slot!r} is not the name of a slot. Use one such as "peer-1".', "usage")
    return f"/nodes/{slot}"


def _read_token(path: StrPath) -> str:
    try:
        return Path(path).read_text()
    except OSError as error:
        # The message omits the path, because that may be the token itself.
        raise SkepError(
            f"token_file must name a file with the token ({error.strerror}).", "not-found"
        ) from None


def _find_token_file(url: str) -> Path | None:
    """Finds the token that the command line saved for a control API. See cli/src/basics/state-directory.ts."""
    home = Path(os.environ.get("XDG_STATE_HOME", ""))
    default = (home if home.is_absolute() else Path.home() / ".local/state") / "skep"
    state = Path(os.environ.get("SKEP_STATE") or default)
    for owner, token in [
        ("control-api", "admin-token"),
        ("demo", "demo-token"),
        ("connect", "connect-token"),
    ]:
        record = state / f"{owner}.json"
        if record.exists() and json.loads(record.read_text())["url"] == url:
            return state / token
    return None
