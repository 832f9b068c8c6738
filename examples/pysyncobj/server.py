"""A replicated set behind HTTP: POST /VALUE adds a value, and GET / lists all values."""

import json
import os
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from pysyncobj import SyncObj, SyncObjConf
from pysyncobj.batteries import ReplDict

RAFT_PORT = 4321
HTTP_PORT = 8000
# The bug needs a snapshot of several chunks, so each value carries bytes that cannot be compressed.
PADDING_BYTES = 4000

address = os.environ["SKEP_ADDRESS"]
data = os.environ["SKEP_DATA"]
others = [f"{peer}:{RAFT_PORT}" for peer in os.environ["SKEP_PEERS"].split() if peer != address]
config = SyncObjConf(
    journalFile=f"{data}/journal",
    fullDumpFile=f"{data}/dump",
    # The default is 5,000 entries, which a short run never reaches.
    logCompactionMinEntries=20,
)
values = ReplDict()
raft = SyncObj(f"{address}:{RAFT_PORT}", others, config, consumers=[values])


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        # With sync=True, the call returns when the write is committed, and raises an exception otherwise.
        values.set(self.path[1:], os.urandom(PADDING_BYTES), sync=True)
        self.answer("stored")

    def do_GET(self) -> None:
        self.answer("\n".join(list(values.rawData())))

    def answer(self, text: str) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, format: str, *args: object) -> None:
        """Keeps the requests out of the node's log."""


def report_role() -> None:
    """Prints a metric, by which the scenario finds the leader."""
    while True:
        status = raft.getStatus()
        print(json.dumps({"metrics": {"isLeader": int(status["leader"] == status["self"])}}), flush=True)
        time.sleep(0.5)


threading.Thread(target=report_role, daemon=True).start()
ThreadingHTTPServer((address, HTTP_PORT), Handler).serve_forever()
