"""Tests the netlink parser. ../src/network/helper-modules.test.ts runs this file.

The bytes are written by hand from the kernel's headers, for a little-endian processor.
"""

from __future__ import annotations

import errno
import socket
import unittest

import netfilter
import netlink

# A queued packet with the ID 7 and the mark 2. Its first attribute has seven bytes, and one byte of padding.
PACKET = bytes.fromhex(
    "28000000 0003 0000 00000000 00000000  02 00 0001  0b00 0100 00000007 0800 00 00  0800 0300 00000002"
)
DONE = bytes.fromhex("14000000 0300 0200 00000000 00000000  00000000")
ACKNOWLEDGED = bytes.fromhex("14000000 0200 0000 00000000 00000000  00000000")
NOT_FOUND = bytes.fromhex("14000000 0200 0000 00000000 00000000  feffffff")
# One element of a set: the address 10.77.1.2, and a counter with 1,500 bytes in one packet.
ELEMENTS = bytes.fromhex(
    "54000000 0c0a 0200 00000000 00000000  02 00 0000"
    "4000 0380  3c00 0180"
    "0c00 0180  0800 0100 0a4d0102"
    "2c00 0780  0c00 0100 636f756e74657200"
    "1c00 0280  0c00 0100 00000000000005dc  0c00 0200 0000000000000001"
)


class NetlinkTest(unittest.TestCase):
    def answering(self, *datagrams: bytes) -> socket.socket:
        """Returns a socket that receives these datagrams, as if the kernel had sent them."""
        ours, kernel = socket.socketpair(type=socket.SOCK_DGRAM)
        self.addCleanup(ours.close)
        self.addCleanup(kernel.close)
        ours.settimeout(5)
        for datagram in datagrams:
            kernel.send(datagram)
        return ours

    def test_builds_a_request_with_padded_attributes(self) -> None:
        request = netlink.build_request(
            0x302, {1: b"abcde", 2: b""}, family=2, resource=1, flags=netlink.NLM_F_ACK
        )
        expected = "24000000 0203 0500 00000000 00000000  02 00 0001  0900 0100 6162636465 000000  0400 0200"
        self.assertEqual(request, bytes.fromhex(expected))

    def test_reads_attributes_without_their_padding(self) -> None:
        [(kind, payload)] = netlink.parse_messages(PACKET)
        self.assertEqual(kind, 0x300)
        self.assertEqual(netlink.attributes_of(payload), {1: bytes.fromhex("00000007080000"), 3: b"\0\0\0\2"})

    def test_reads_all_messages_of_a_datagram(self) -> None:
        kinds = [kind for kind, _ in netlink.parse_messages(PACKET + PACKET + DONE)]
        self.assertEqual(kinds, [0x300, 0x300, netlink.NLMSG_DONE])

    def test_follows_nested_attributes(self) -> None:
        data = bytes.fromhex("0c00 0580  0500 0100 2a000000")
        self.assertEqual(netlink.nested(data, 5, 1), b"\x2a")
        self.assertEqual(netlink.nested(data, 5, 2), b"")
        self.assertEqual(netlink.nested(data, 6, 1), b"")

    def test_refuses_impossible_lengths(self) -> None:
        for attribute in ("0000 0100", "0c00 0100 00000000"):
            with self.subTest(attribute), self.assertRaises(ValueError):
                list(netlink.parse_attributes(bytes.fromhex(attribute)))
        for datagram in (bytes(16), PACKET[:-1]):
            with self.subTest(datagram), self.assertRaises(ValueError):
                list(netlink.parse_messages(datagram))

    def test_reads_an_answer_that_spans_datagrams(self) -> None:
        self.assertEqual(len(list(netlink.read_answer(self.answering(PACKET, PACKET + DONE)))), 2)

    def test_takes_the_error_number_0_for_a_success(self) -> None:
        self.assertEqual(list(netlink.read_answer(self.answering(ACKNOWLEDGED))), [])

    def test_raises_the_error_of_the_kernel(self) -> None:
        with self.assertRaises(OSError) as caught:
            list(netlink.read_answer(self.answering(NOT_FOUND)))
        self.assertEqual(caught.exception.errno, errno.ENOENT)

    def test_reads_the_counters_of_a_set(self) -> None:
        self.assertEqual(netfilter.read_counters(self.answering(ELEMENTS, DONE), "sent"), {"10.77.1.2": 1500})


if __name__ == "__main__":
    unittest.main()
