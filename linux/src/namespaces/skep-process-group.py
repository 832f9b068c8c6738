"""Usage: skep-process-group.py COMMAND...

Runs a command as the leader of a new process group, in the same session. util-linux has a tool for that only since
version 2.40. priority.ts explains why `setsid` is no choice.
"""

import os
import sys

os.setpgid(0, 0)
# Python may have added LC_CTYPE to its own environment, so this takes the original one.
with open("/proc/self/environ", "rb") as file:
    variables = [entry.partition(b"=") for entry in file.read().split(b"\0") if entry]
os.execve(sys.argv[1], sys.argv[1:], {name: value for name, _, value in variables})
