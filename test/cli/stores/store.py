"""A store for the tests of the workload: a list of values in one file, which store-1 owns.

The other nodes pass all requests on to store-1, so the correct store is linearizable, but needs store-1 to
be up. $BUG plants one bug. With $SLOW, the store is correct, but each request takes over a second.
"""

import os
import signal
import socket
import socketserver
import threading
import time

BUG = os.environ.get("BUG")
NODE = os.environ["SKEP_SLOT"]
HAS_RESTARTED = os.environ["SKEP_INCARNATION"] != "1"
PATH = os.environ["SKEP_DATA"] + "/values"
lock = threading.Lock()
cache = ""
is_closed = False


def ask(host: str, request: str) -> str:
    with socket.create_connection((host, 7000), timeout=1) as connection:
        connection.sendall(request.encode() + b"\n")
        return connection.makefile().read()


def work_slowly() -> None:
    """A part of the time is processor time, so a busy computer makes it longer."""
    time.sleep(0.9)
    until = time.thread_time() + 0.25
    while time.thread_time() < until:
        pass


def own(value: str) -> str:
    if BUG == "deadlock" and HAS_RESTARTED:
        lock.acquire()
    with lock, open(PATH, "a+") as file:
        if os.environ.get("SLOW"):
            work_slowly()
        if value and is_closed:
            return "ok"
        if value:
            print(value, file=file)
            return "ok"
        file.seek(0)
        values = file.read().split()
    if BUG == "twice" and HAS_RESTARTED:
        values += values[:1]
    return " ".join(["ok", *values])


def pass_on(value: str) -> str:
    global cache
    try:
        answer = ask("store-1", value)
    except OSError:
        answer = ""
    if not value and answer:
        cache = answer
    if not answer and BUG == "stale" and not value:
        return cache
    return answer


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        value = self.rfile.readline().decode().strip()
        if BUG == "refuses" and HAS_RESTARTED:
            return
        answer = own(value) if NODE == "store-1" else pass_on(value)
        self.wfile.write(answer.encode())


def close_early(*_: object) -> None:
    """The store still acknowledges values for three seconds."""
    global is_closed
    is_closed = True
    threading.Timer(3, os._exit, [0]).start()


if BUG == "shutdown":
    signal.signal(signal.SIGTERM, close_early)
if BUG == "amnesia":
    open(PATH, "w").close()
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer.request_queue_size = 100
socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
