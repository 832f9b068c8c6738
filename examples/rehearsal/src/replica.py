"""A replicated set behind HTTP: POST /VALUE adds a value, and GET / lists all values."""

import json
import os
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from pysyncobj import SyncObj, SyncObjConf
from pysyncobj.batteries import ReplSet
from pysyncobj.version import VERSION

RAFT_PORT = 4321
HTTP_PORT = 8000

address = os.environ["SKEP_ADDRESS"]
others = [f"{peer}:{RAFT_PORT}" for peer in os.environ["SKEP_PEERS"].split() if peer != address]
config = SyncObjConf(journalFile=f"{os.environ['SKEP_DATA']}/journal")
values = ReplSet()
raft = SyncObj(f"{address}:{RAFT_PORT}", others, config, consumers=[values])


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        # With sync=True, the call returns when the write is committed, and raises an exception otherwise.
        values.add(self.path[1:], sync=True, timeout=5)
        self.answer("stored")

    def do_GET(self) -> None:
        self.answer("\n".join(list(values.rawData())))

    def answer(self, text: str) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, format: str, *args: object) -> None:
        """Keeps the requests out of the node's log."""


server = ThreadingHTTPServer((address, HTTP_PORT), Handler)
threading.Thread(target=server.serve_forever).start()
while True:
    metrics = {"patchVersion": int(VERSION.split(".")[2])}
    print(json.dumps({"metrics": metrics}), flush=True)
    time.sleep(1)
