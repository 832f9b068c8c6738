"""Answers the requests of agents. `HelperRequest` in ../target.ts describes them.

Each request and each answer is a line of JSON. An answer has the field `error` if the request failed. Each connection
has its own thread, which can enter the network of one node. So no node waits for another.
"""

from __future__ import annotations

import contextlib
import ctypes
import json
import os
import socket
import subprocess
import threading
from collections.abc import Sequence
from typing import Any

import folders
import netfilter
import netlink
import relay
from capture import Capture
from delay_queue import Delayer, QueueHandle
from start_folder import StartFolder

Json = dict[str, Any]

CLONE_NEWNET = 0x40000000
# The tools that an agent may run, each with the options that make it read commands from stdin.
TOOL_OPTIONS = {
    "ip": ["-batch", "-"],
    "tc": ["-batch", "-"],
    "nft": ["-f", "-"],
    "iptables-restore": ["--noflush"],
}

libc = ctypes.CDLL(None, use_errno=True)


def run_tool(tool: str, commands: str, prefix: Sequence[str] = ()) -> str:
    """Returns the tool's output. Raises OSError with its message, on one line, if it fails."""
    line = [*prefix, tool, *TOOL_OPTIONS[tool]]
    done = subprocess.run(line, input=commands, text=True, capture_output=True, check=False)
    if done.returncode != 0:
        raise OSError(" ".join([f"{tool}:", *done.stderr.split()]))
    return done.stdout


def reset_connections(hosts: Sequence[str]) -> Json:
    """Resets the TCP connections with these hosts. The kernel then tells both the program and the other end."""

    def connections(*options: str) -> set[tuple[str, ...]]:
        line = ["ss", "--tcp", "--numeric", "--no-header", *options, "--filter", "-", "state", "established"]
        selection = " or ".join(f"dst {host}" for host in hosts)
        done = subprocess.run(line, input=selection, text=True, capture_output=True, check=False)
        if done.returncode != 0:
            raise OSError(" ".join(["ss:", *done.stderr.split()]))
        return {tuple(row.split()[-2:]) for row in done.stdout.splitlines()}

    # An empty filter would select all connections.
    before = connections() if hosts else set()
    if not before:
        return {"reset": 0, "left": 0}
    # Without CONFIG_INET_DIAG_DESTROY, ss succeeds too, but the connections stay.
    connections("--kill")
    left = before & connections()
    return {"reset": len(before - left), "left": len(left)}


def parse_address(address: str | Json) -> relay.Address:
    return address if isinstance(address, str) else (address["host"], address["port"])


class Session:
    """The state of one connection. `resources` closes its sockets when the connection ends."""

    def __init__(self, delayer: Delayer, resources: contextlib.ExitStack) -> None:
        self._delayer = delayer
        self._resources = resources
        self._router_link: str | None = None
        self._netfilter: socket.socket | None = None
        self._queue: QueueHandle | None = None
        self._folders: folders.OwnFolders | None = None
        self._start_folder: StartFolder | None = None

    def handle(self, request: Json) -> Json:
        """Returns the answer. Raises OSError if the request fails."""
        if "tool" in request:
            return {"output": run_tool(request["tool"], request["input"])}
        if "counters" in request:
            return self._counters()
        if "reset" in request:
            return reset_connections(request["reset"])
        if "separate" in request:
            return self._separate(**request["separate"])
        if "startFolder" in request:
            return self._mount_start_folder(**request["startFolder"])
        if "enter" in request:
            self._enter(request["enter"]["pid"], request["enter"]["link"])
        elif "emptyMemory" in request and self._folders is not None:
            self._folders.empty_memory()
        elif "refreshStartFolder" in request and self._start_folder is not None:
            self._start_folder.refresh()
        elif "reroute" in request:
            self._reroute(*request["reroute"])
        elif "forward" in request:
            source, target = map(parse_address, request["forward"])
            self._resources.callback(relay.Relay(source, target).close)
        elif "capture" in request:
            capture = Capture(request["capture"]["path"], request["capture"]["maxBytes"])
            self._resources.callback(capture.close)
        elif "connect" in request:
            relay.connect(parse_address(request["connect"])).close()
        elif "forgetConnections" in request:
            netfilter.forget_connections()
        else:
            self._set_delays(request["delays"])
        return {}

    def _enter(self, pid: int, router_link: str) -> None:
        # This moves only the current thread, and the sockets, threads and processes that it creates from now on.
        with open(f"/proc/{pid}/ns/net") as namespace:
            if libc.setns(namespace.fileno(), CLONE_NEWNET) != 0:
                raise OSError(f"Cannot enter the network of the node: {os.strerror(ctypes.get_errno())}")
        self._router_link = router_link

    def _reroute(self, old: str, new: str) -> None:
        # Without any route, the router would tell the senders that the old address is unreachable.
        routes = f"route replace {new} dev {self._router_link}\nroute replace blackhole {old}\n"
        # The main thread is still in the router's network.
        run_tool("ip", routes, prefix=["nsenter", f"--target={os.getpid()}", "--net"])

    def _set_delays(self, delays: list[list[float]]) -> None:
        if self._queue is None:
            self._queue = QueueHandle(self._delayer)
            self._resources.callback(self._queue.close)
        self._queue.set_delays(delays)

    def _separate(self, pid: int, layers: str, shared: Sequence[str]) -> Json:
        self._folders = folders.OwnFolders(pid)
        self._resources.callback(self._folders.close)
        return {"shared": self._folders.separate(layers, shared)}

    def _mount_start_folder(
        self, pid: int, folder: str, root: str, layers: str, kept: str | None = None
    ) -> Json:
        self._start_folder = StartFolder(pid, folder, root)
        self._resources.callback(self._start_folder.close)
        return {"startFolder": self._start_folder.mount(layers, kept)}

    def _counters(self) -> Json:
        if self._netfilter is None:
            self._netfilter = self._resources.enter_context(netlink.open_socket())
        answer: Json = {name: netfilter.read_counters(self._netfilter, name) for name in ("sent", "received")}
        if self._queue is not None:
            answer["overflows"] = self._queue.count_overflows()
            answer["lateness"] = self._queue.lateness()
        return answer


def serve(agent: socket.socket, delayer: Delayer) -> None:
    """Answers the requests of one connection, until it closes."""
    with (
        contextlib.suppress(ConnectionError),
        agent,
        agent.makefile() as lines,
        contextlib.ExitStack() as resources,
    ):
        session = Session(delayer, resources)
        for line in lines:
            # The agent can end in the middle of a request.
            if not line.endswith("\n"):
                return
            try:
                answer = session.handle(json.loads(line))
            except OSError as error:
                answer = {"error": str(error)}
            agent.sendall(json.dumps(answer).encode() + b"\n")


def serve_all(listener: socket.socket, delayer: Delayer) -> None:
    while True:
        agent, _ = listener.accept()
        threading.Thread(target=serve, args=(agent, delayer), daemon=True).start()
