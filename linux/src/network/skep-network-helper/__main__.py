"""Usage: python3 skep-network-helper [--detach] [AGENTS_PID]

The network helper sets a node's rules, reads their counters, and delays packets on kernels without netem. It has
the capability NET_ADMIN, which a node's own programs lack. It is written in Python, because Node has no netlink
sockets.

It accepts one connection, which the agent makes before it starts any program, and exits when that closes.

With AGENTS_PID, it serves a process that runs the agents of many nodes. It then runs in the router's network, and
accepts further connections. It also gives each of those nodes its own /tmp.

With --detach, the command returns as soon as the helper listens. Its exit code then tells whether the helper could
start.
"""

from __future__ import annotations

import os
import resource
import socket
import sys
import threading
import traceback

import server
from delay_queue import Delayer

# An abstract socket belongs to the network namespace. ../helper.ts has the same name.
SOCKET_NAME = "\0skep-network"
# The helper exits if the agent does not connect within this time.
FIRST_CONNECTION_SECONDS = 60


def exit_after(failure: threading.ExceptHookArgs) -> None:
    """Ends the helper. Without the thread for delays, for example, the kernel would drop packets unnoticed."""
    traceback.print_exception(failure.exc_type, failure.exc_value, failure.exc_traceback)
    os._exit(1)


def main() -> None:
    agents_pid = [word for word in sys.argv[1:] if word != "--detach"]
    is_shared = bool(agents_pid)
    threading.excepthook = exit_after
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))

    listener = socket.socket(socket.AF_UNIX)
    listener.bind("-".join([SOCKET_NAME, *agents_pid]))
    listener.listen(socket.SOMAXCONN)
    if "--detach" in sys.argv and os.fork() != 0:
        os._exit(0)

    delayer = Delayer()
    if is_shared:
        delayer.run_as_process(unused=listener)
    else:
        delayer.run_as_thread()

    listener.settimeout(FIRST_CONNECTION_SECONDS)
    first, _ = listener.accept()
    if is_shared:
        listener.settimeout(None)
        threading.Thread(target=server.serve_all, args=(listener, delayer), daemon=True).start()
    else:
        listener.close()
    server.serve(first, delayer)
    os._exit(0)


main()
