"""Gives a new file to each process that opens a link for writing.

Several Antithesis SDKs empty their file when they start, which would erase the assertions of the process before. A
named pipe is no remedy, because Go's SDK 0.4 refuses it.

The link points to a numbered file beside it, which has a lease. The kernel holds back a process that opens this
file, until the link points to the next one. See "Leases" in fcntl(2). An empty NUMBER.closed says that a file has no
writer any more. This script is Python, because Node has no fcntl.

It prints `{}` when it has started, and then reads lines of JSON until stdin closes:

- `{"id": 1, "link": PATH}` adds a link. The answer has the same `id`, and may have an `error`. Another line with
  `hasWriter` follows when the first process opens the link.
- `{"id": 1}` ends the service for that link, and gets no answer.
"""

from __future__ import annotations

import fcntl
import itertools
import json
import os
import signal
import sys
import threading


def say(**answer: object) -> None:
    print(json.dumps(answer), flush=True)


def has_writer(path: str) -> bool:
    """The kernel refuses a read lease while some process has the file open for writing."""
    with open(path) as file:
        try:
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        except BlockingIOError:
            return True
    return False


class Link:
    """A symbolic link that always points to a file which no process has opened yet."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._numbers = itertools.count()
        # The files that a process may still be writing.
        self.in_use: set[str] = set()
        self._offer_file()

    def has_waiting_writer(self) -> bool:
        return fcntl.fcntl(self._lease, fcntl.F_GETLEASE) == fcntl.F_UNLCK

    def admit_writer(self) -> None:
        taken = self._offered
        broken_lease = self._lease
        self._offer_file()
        os.close(broken_lease)
        for closed in [each for each in self.in_use if not has_writer(each)]:
            os.close(os.open(f"{closed}.closed", os.O_CREAT, 0o644))
            self.in_use.remove(closed)
        self.in_use.add(taken)

    def close(self) -> None:
        os.close(self._lease)

    def _offer_file(self) -> None:
        folder = os.path.dirname(self._path)
        name = str(next(self._numbers))
        lease = os.open(f"{folder}/{name}", os.O_RDONLY | os.O_CREAT, 0o666)
        fcntl.fcntl(lease, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        os.symlink(name, f"{folder}/next")
        os.replace(f"{folder}/next", self._path)
        self._offered = f"{folder}/{name}"
        self._lease = lease


class Links:
    """All links, by the ID of their request. One thread reads the requests, and another admits the writers."""

    def __init__(self) -> None:
        self._links: dict[int, Link] = {}
        self._lock = threading.Lock()

    def read_requests(self) -> None:
        for request in map(json.loads, sys.stdin):
            with self._lock:
                if "link" in request:
                    self._add(request["id"], request["link"])
                else:
                    self._remove(request["id"])
        os._exit(0)

    def admit_writers(self) -> None:
        with self._lock:
            for link_id, link in list(self._links.items()):
                if not link.has_waiting_writer():
                    continue
                if not link.in_use:
                    say(id=link_id, hasWriter=True)
                try:
                    link.admit_writer()
                except OSError:
                    # A program may have removed the folder. That must not affect the other nodes.
                    self._remove(link_id)

    def _add(self, link_id: int, path: str) -> None:
        try:
            self._links[link_id] = Link(path)
            say(id=link_id)
        except OSError as error:
            say(id=link_id, error=str(error))

    def _remove(self, link_id: int) -> None:
        if link_id in self._links:
            self._links.pop(link_id).close()


def main() -> None:
    # The programs may run as another user.
    os.umask(0)
    # The kernel sends SIGIO when a process opens a file that has a lease.
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO])
    threading.excepthook = lambda _: os._exit(1)
    links = Links()
    say()
    threading.Thread(target=links.read_requests, daemon=True).start()
    while True:
        signal.sigwait([signal.SIGIO])
        links.admit_writers()


main()
