"""One node of the Python package kademlia. It stores two keys, and then looks up those of all nodes."""

import asyncio
import json
import logging
import os
import random
import time

from kademlia.network import Server

PORT = 8468
NODES = 40
KEYS_PER_NODE = 2
DEADLINE_SECONDS = 0.5
STORE_SECONDS = 3
START_FILE = os.environ["SKEP_START"]


def observe(**values: float) -> None:
    print(json.dumps({"observe": values}), flush=True)


async def look_up(server: Server, key: str) -> None:
    began = time.monotonic()
    lookup = asyncio.ensure_future(server.get(key))
    # A slow lookup gets its 0 at the deadline. At its end, that 0 might fall outside the window.
    await asyncio.wait([lookup], timeout=DEADLINE_SECONDS)
    observe(foundShare=int(lookup.done() and lookup.result() is not None))
    await lookup
    observe(lookupMs=round((time.monotonic() - began) * 1000, 2))


async def main() -> None:
    logging.disable(logging.CRITICAL)
    random.seed(os.environ["SKEP_SEED"])
    server = Server(ksize=int(os.environ["K"]))
    await server.listen(PORT)
    # The library waits 5 s for an answer, and has no option for that. These runs are short.
    server.protocol._wait_timeout = 1
    if os.environ["SKEP_GROUP"] == "seed":
        print("joined", flush=True)
        await asyncio.Event().wait()

    is_first_start = not os.path.exists(START_FILE)
    while not await server.bootstrap([(os.environ["SKEP_PEERS_SEED"], PORT)]):
        pass
    print("joined", flush=True)
    while not os.path.exists(START_FILE):
        await asyncio.sleep(0.1)
    if is_first_start:
        keys = [f"{os.environ['SKEP_INDEX']}/{number}" for number in range(KEYS_PER_NODE)]
        await asyncio.gather(*(server.set(key, "x") for key in keys))
    await asyncio.sleep(os.path.getmtime(START_FILE) + STORE_SECONDS - time.time())

    # The event loop keeps only weak references to its tasks.
    lookups = set()
    while True:
        await asyncio.sleep(random.uniform(0.25, 0.75))
        key = f"{random.randrange(NODES)}/{random.randrange(KEYS_PER_NODE)}"
        task = asyncio.create_task(look_up(server, key))
        lookups.add(task)
        task.add_done_callback(lookups.discard)


asyncio.run(main())
