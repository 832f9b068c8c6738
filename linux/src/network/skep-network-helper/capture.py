"""Writes the packets of a node to a pcap file. `captureRules` in ../rules.ts sends them here through NFLOG.

The constants have the names of linux/netfilter/nfnetlink_log.h. pcap-savefile(5) describes the file.
"""

from __future__ import annotations

import contextlib
import errno
import os
import select
import socket
import struct
import threading
import time

import netlink

NFULNL_MSG_PACKET = netlink.message_type(netlink.NFNL_SUBSYS_ULOG, 0)
NFULNL_MSG_CONFIG = netlink.message_type(netlink.NFNL_SUBSYS_ULOG, 1)
NFULA_PAYLOAD = 9
NFULA_CFG_CMD = 1
NFULA_CFG_QTHRESH = 5
NFULNL_CFG_CMD_BIND = 1
# `captureRules` has the same number.
GROUP = 1

PCAP_MAGIC = 0xA1B2C3D4
LINKTYPE_RAW = 101
MAX_PACKET_BYTES = 65_535
RECEIVE_BUFFER_BYTES = 8 << 20

# The fields are the magic number, the version, two unused ones, the longest packet and the type of link.
pcap_header = struct.Struct("=IHHiIII")
# The fields are the seconds, the microseconds, the saved length and the real length.
pcap_packet = struct.Struct("=IIII")


def open_privately(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


class Capture:
    """Appends to the file at `path`, until it has `max_bytes`.

    If packets are missing, the file `path + ".gaps"` gets a line with each reason.
    """

    def __init__(self, path: str, max_bytes: int) -> None:
        self._path = path
        self._max_bytes = max_bytes
        self._reasons: set[str] = set()
        # Without a buffer, the file is complete even if the helper is killed.
        self._file = open(path, "ab", buffering=0, opener=open_privately)  # noqa: SIM115
        if self._file.tell() == 0:
            self._file.write(pcap_header.pack(PCAP_MAGIC, 2, 4, 0, 0, MAX_PACKET_BYTES, LINKTYPE_RAW))
        self._link = netlink.open_socket()
        netlink.enlarge_buffer(self._link, RECEIVE_BUFFER_BYTES)
        # The kernel's own time of a packet is from before its delay. So each packet must come at once, and get our time.
        settings = {NFULA_CFG_CMD: bytes([NFULNL_CFG_CMD_BIND]), NFULA_CFG_QTHRESH: netlink.big_endian(1)}
        request = netlink.build_request(NFULNL_MSG_CONFIG, settings, resource=GROUP, flags=netlink.NLM_F_ACK)
        self._link.send(request)
        list(netlink.read_answer(self._link))
        self._closing, self._close_request = socket.socketpair()
        self._thread = threading.Thread(target=self._copy, daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Saves the packets that still wait, and then stops."""
        self._close_request.close()
        self._thread.join()

    def _copy(self) -> None:
        poll = select.poll()
        poll.register(self._link, select.POLLIN)
        poll.register(self._closing, select.POLLIN)
        with self._file, self._link, self._closing:
            while self._link.fileno() in dict(poll.poll()):
                try:
                    if not self._save(self._link.recv(2 * MAX_PACKET_BYTES)):
                        self._note_gap("full")
                        return
                except OSError as error:
                    if error.errno != errno.ENOBUFS:
                        self._note_gap("unwritable")
                        return
                    self._note_gap("too-fast")

    def _save(self, datagram: bytes) -> bool:
        """Returns False if the file has no room."""
        seconds, microseconds = divmod(time.time_ns() // 1000, 1_000_000)
        for kind, payload in netlink.parse_messages(datagram):
            packet = netlink.attributes_of(payload).get(NFULA_PAYLOAD) if kind == NFULNL_MSG_PACKET else None
            if packet is None:
                continue
            real_length = max(len(packet), int.from_bytes(packet[2:4], "big"))
            record = pcap_packet.pack(seconds, microseconds, len(packet), real_length) + packet
            if self._file.tell() + len(record) > self._max_bytes:
                return False
            self._file.write(record)
        return True

    def _note_gap(self, reason: str) -> None:
        if reason in self._reasons:
            return
        self._reasons.add(reason)
        # A full disk must not end the helper, because the node's network needs it.
        with contextlib.suppress(OSError), open(f"{self._path}.gaps", "a") as gaps:
            print(reason, file=gaps)
