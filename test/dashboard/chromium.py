#!/usr/bin/python3
"""
Starts Chromium without a view of the computer's network interfaces. It otherwise aborts its open requests, also those to
the loopback address, whenever another test starts a container.
"""

import errno
import os
import socket
import sys

import seccomp

rules = seccomp.SyscallFilter(seccomp.ALLOW)
routes = [seccomp.Arg(0, seccomp.EQ, socket.AF_NETLINK), seccomp.Arg(2, seccomp.EQ, socket.NETLINK_ROUTE)]
rules.add_rule(seccomp.ERRNO(errno.EAFNOSUPPORT), "socket", *routes)
rules.load()
os.execv("/usr/bin/chromium", ["chromium", *sys.argv[1:]])
