"""Talks to the NATS server of this node. The first argument names one of the functions in `commands`."""

from __future__ import annotations

import json
import os
import socket
import sys
from typing import Any

NOT_A_MEMBER = 10044
SYSTEM = {"user": "sys", "pass": "trial"}


def ask(subject: str, body: object = None, login: dict[str, str] | None = None) -> Any:
    payload = "" if body is None else json.dumps(body)
    inbox = f"inbox{os.urandom(8).hex()}"
    hello = json.dumps({"verbose": False, **(login or {})})
    with socket.create_connection(("127.0.0.1", 4222), timeout=2) as link:
        link.sendall(
            f"CONNECT {hello}\r\nSUB {inbox} 1\r\nPUB {subject} {inbox} {len(payload)}\r\n{payload}\r\n".encode()
        )
        lines = link.makefile()
        try:
            next(line for line in lines if line.startswith("MSG"))
        except TimeoutError:
            sys.exit(f"{subject} got no answer")
        return json.loads(lines.readline())


def require(answer: Any) -> Any:
    return sys.exit(answer["error"]["description"]) if "error" in answer else answer


def leave() -> None:
    """Removes the server, and fails until each stream has its replicas elsewhere."""
    rest = set(os.environ["SKEP_MEMBERS"].split())
    if len(rest) < 2:
        sys.exit("A JetStream cluster needs two servers.")
    removal = ask("$JS.API.SERVER.REMOVE", {"peer": os.environ["SKEP_MEMBER"]}, SYSTEM)
    if removal.get("error", {}).get("err_code") != NOT_A_MEMBER:
        require(removal)
    listing = require(ask("$JS.API.STREAM.LIST"))
    if listing.get("missing"):
        sys.exit("Some streams do not answer.")
    for stream in listing["streams"]:
        cluster, config = stream["cluster"], stream["config"]
        current = {cluster.get("leader")} | {
            peer["name"] for peer in cluster.get("replicas", []) if peer["current"]
        }
        if len(current & rest) < min(config["num_replicas"], len(rest)):
            sys.exit(f"{config['name']} is only on {sorted(current & rest)}.")


def leads() -> None:
    server = ask("$SYS.REQ.SERVER.PING.JSZ", login=SYSTEM)
    sys.exit(server["data"]["meta_cluster"].get("leader") != os.environ["SKEP_SLOT"])


def add() -> None:
    """For the workload. Each value is a subject of one stream."""
    require(
        ask("$JS.API.STREAM.CREATE.values", {"name": "values", "subjects": ["values.*"], "num_replicas": 3})
    )
    require(ask(f"values.{os.environ['SKEP_VALUE']}", 1))


def read() -> None:
    info = require(ask("$JS.API.STREAM.INFO.values", {"subjects_filter": ">"}))
    print(*info["state"].get("subjects", {}))


commands = {"leave": leave, "leads": leads, "add": add, "read": read}
commands[sys.argv[1]]()
