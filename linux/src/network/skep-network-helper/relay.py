"""Relays connections between a node's network and an agent that runs outside it."""

from __future__ import annotations

import contextlib
import select
import socket
import threading
from typing import Union

# The path of a Unix socket, or a host and a TCP port.
Address = Union[str, tuple[str, int]]

CONNECT_SECONDS = 2


def new_socket(address: Address) -> socket.socket:
    return socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)


def connect(address: Address) -> socket.socket:
    """Raises OSError if nothing accepts the connection in time."""
    link = new_socket(address)
    try:
        link.settimeout(CONNECT_SECONDS)
        link.connect(address)
        link.settimeout(None)
    except OSError:
        link.close()
        raise
    return link


class Relay:
    """Listens at `source`, and connects each client to `target`."""

    def __init__(self, source: Address, target: Address) -> None:
        self._target = target
        self._listener = new_socket(source)
        self._listener.bind(source)
        self._listener.listen()
        threading.Thread(target=self._accept_all, daemon=True).start()

    def close(self) -> None:
        # Closing alone would not wake the thread that waits for a client.
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept_all(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                threading.Thread(target=self._copy, args=(client,), daemon=True).start()

    def _copy(self, client: socket.socket) -> None:
        """Copies bytes in both directions, until either side closes."""
        with contextlib.suppress(OSError), client, connect(self._target) as server:
            poll = select.poll()
            poll.register(client, select.POLLIN)
            poll.register(server, select.POLLIN)
            while True:
                for descriptor, _ in poll.poll():
                    source, target = (client, server) if descriptor == client.fileno() else (server, client)
                    data = source.recv(1 << 16)
                    if not data:
                        return
                    target.sendall(data)
