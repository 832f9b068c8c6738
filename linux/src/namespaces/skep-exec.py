"""Usage: skep-exec.py COMMAND...

Runs the command of `skep exec` as a child, because only a child enters a PID namespace. Passes signals on to it.

On a terminal, the child gets its own process group. It cannot see a group from outside its namespace, so a shell
such as dash would fail when it exits and returns the terminal to that group.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import re
import signal
import sys

STDIN = 0
STDOUT = 1
# A shell reports the end by a signal as this exit code plus the signal's number.
SIGNAL_EXIT_CODE = 128
MS_REMOUNT = 0x20
# A user namespace may not take these flags away. statvfs has the same numbers for them as mount.
LOCKED_FLAGS = os.ST_NOSUID | os.ST_NODEV | os.ST_NOEXEC


def has_terminal(group: int) -> bool:
    try:
        return os.tcgetpgrp(STDIN) == os.tcgetpgrp(STDOUT) == group
    except OSError:
        return False


def pass_terminal(old_group: int, new_group: int) -> None:
    if has_terminal(old_group):
        os.tcsetpgrp(STDIN, new_group)


def refresh_overlays() -> None:
    """Shows the files that the user has replaced since the node has looked at them. A remount empties the cache of names."""
    with open("/proc/self/mounts", "rb") as mounts:
        paths = [
            line.split()[1] for line in mounts if line.startswith(b"skep ") and line.split()[2] == b"overlay"
        ]
    for escaped in paths:
        path = re.sub(rb"\\(\d{3})", lambda code: bytes([int(code[1], 8)]), escaped)
        if os.path.ismount(path):
            flags = MS_REMOUNT | os.statvfs(path).f_flag & LOCKED_FLAGS
            ctypes.CDLL(None).mount(None, path, None, ctypes.c_ulong(flags), None)


def become(command: list[str], is_interactive: bool) -> None:
    if is_interactive:
        os.setpgrp()
        os.tcsetpgrp(STDIN, os.getpid())
    # The command would inherit that these signals are ignored. Python itself ignores the last two.
    for each in (signal.SIGTTOU, signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(each, signal.SIG_DFL)
    os.execvp(command[0], command)


def wait_on_terminal(child: int) -> int:
    """Returns the child's wait status, when it has ended."""
    while True:
        _, status = os.waitpid(child, os.WUNTRACED)
        pass_terminal(child, os.getpgrp())
        if not os.WIFSTOPPED(status):
            return status
        # Ctrl-Z has stopped only the child. The user's shell waits until `skep` stops too.
        os.killpg(0, signal.SIGTSTP)
        pass_terminal(os.getpgrp(), child)
        os.killpg(child, signal.SIGCONT)


def pass_signal(child: int, number: int) -> None:
    # A signal to the whole process group may have ended the child already.
    with contextlib.suppress(ProcessLookupError):
        os.kill(child, number)


def main() -> None:
    is_interactive = has_terminal(os.getpgrp())
    signal.signal(signal.SIGTTOU, signal.SIG_IGN)
    child = os.fork()
    if child == 0:
        refresh_overlays()
        become(sys.argv[1:], is_interactive)
    for each in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM):
        signal.signal(each, lambda number, _: pass_signal(child, number))
    status = wait_on_terminal(child) if is_interactive else os.waitpid(child, 0)[1]
    if os.WIFSIGNALED(status):
        sys.exit(SIGNAL_EXIT_CODE + os.WTERMSIG(status))
    sys.exit(os.WEXITSTATUS(status))


main()
