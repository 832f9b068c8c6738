"""Builds and parses the netlink messages of netfilter. See netlink(7).

A message has a `struct nlmsghdr`, a `struct nfgenmsg` and a list of attributes. An attribute has a type and a value,
which may be another list of attributes. The constants have the names of linux/netlink.h and
linux/netfilter/nfnetlink.h.
"""

from __future__ import annotations

import os
import socket
import struct
from collections.abc import Iterator, Mapping

NETLINK_NETFILTER = 12
SOL_NETLINK = 270
NETLINK_NO_ENOBUFS = 5
SO_RCVBUFFORCE = 33

NLMSG_ERROR = 2
NLMSG_DONE = 3

NLM_F_REQUEST = 0x1
NLM_F_ACK = 0x4
NLM_F_DUMP = 0x300

NLA_ALIGNTO = 4
# The two highest bits of an attribute's type are flags, such as NLA_F_NESTED.
NLA_TYPE_MASK = 0x3FFF

NFNETLINK_V0 = 0
NFNL_SUBSYS_CTNETLINK = 1
NFNL_SUBSYS_QUEUE = 3
NFNL_SUBSYS_ULOG = 4
NFNL_SUBSYS_NFTABLES = 10

# The fields are the length, the type, the flags, the sequence number and the sender's port.
nlmsghdr = struct.Struct("=IHHII")
# The fields are the address family, the version and the resource, such as the number of a queue.
nfgenmsg = struct.Struct(">BBH")
# The fields are the length, which includes these two fields, and the type.
nlattr = struct.Struct("=HH")


def open_socket() -> socket.socket:
    """Opens a socket to netfilter, in the network namespace of the current thread."""
    return socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER)


def enlarge_buffer(link: socket.socket, size: int) -> None:
    """Sets the size of the receive buffer in bytes. Without root, net.core.rmem_max limits it."""
    try:
        link.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, size)
    except PermissionError:
        link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, size)


def message_type(subsystem: int, command: int) -> int:
    return subsystem << 8 | command


def big_endian(number: int) -> bytes:
    """Encodes a number of 32 bits. Netfilter's attributes use the network's byte order."""
    return number.to_bytes(4, "big")


def build_request(
    kind: int,
    attributes: Mapping[int, bytes],
    *,
    family: int = socket.AF_UNSPEC,
    resource: int = 0,
    flags: int = 0,
) -> bytes:
    """Returns a message for the kernel. `attributes` has the values by their type."""
    body = nfgenmsg.pack(family, NFNETLINK_V0, resource)
    for attribute_type, value in attributes.items():
        body += nlattr.pack(nlattr.size + len(value), attribute_type)
        body += value.ljust(aligned(len(value)), b"\0")
    return nlmsghdr.pack(nlmsghdr.size + len(body), kind, NLM_F_REQUEST | flags, 0, 0) + body


def aligned(length: int) -> int:
    """Rounds a length up, because each message and each attribute starts at a multiple of four bytes."""
    return length + -length % NLA_ALIGNTO


def parse_messages(datagram: bytes) -> Iterator[tuple[int, bytes]]:
    """Yields the type and the payload of each message. Raises ValueError if a length is impossible."""
    at = 0
    while at + nlmsghdr.size <= len(datagram):
        length, kind, _, _, _ = nlmsghdr.unpack_from(datagram, at)
        if length < nlmsghdr.size or at + length > len(datagram):
            raise ValueError(f"A netlink message has the impossible length {length}.")
        yield kind, datagram[at + nlmsghdr.size : at + length]
        at += aligned(length)


def parse_attributes(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yields the type and the value of each attribute. Raises ValueError if a length is impossible."""
    at = 0
    while at + nlattr.size <= len(data):
        length, attribute_type = nlattr.unpack_from(data, at)
        if length < nlattr.size or at + length > len(data):
            raise ValueError(f"A netlink attribute has the impossible length {length}.")
        yield attribute_type & NLA_TYPE_MASK, data[at + nlattr.size : at + length]
        at += aligned(length)


def attributes_of(payload: bytes) -> dict[int, bytes]:
    """Returns the attributes in the payload of a netfilter message, by their type."""
    return dict(parse_attributes(payload[nfgenmsg.size :]))


def nested(data: bytes, *path: int) -> bytes:
    """Follows a path of types through nested attributes. Returns no bytes if one of them is missing."""
    for attribute_type in path:
        data = dict(parse_attributes(data)).get(attribute_type, b"")
    return data


def read_answer(link: socket.socket) -> Iterator[bytes]:
    """Yields the payloads of the answer to a request with NLM_F_DUMP or NLM_F_ACK. Raises the kernel's OSError."""
    while True:
        for kind, payload in parse_messages(link.recv(1 << 16)):
            if kind not in (NLMSG_DONE, NLMSG_ERROR):
                yield payload
                continue
            # Both types begin with a negated error number, which is 0 after a success.
            (status,) = struct.unpack_from("=i", payload)
            if status != 0:
                raise OSError(-status, os.strerror(-status))
            return
