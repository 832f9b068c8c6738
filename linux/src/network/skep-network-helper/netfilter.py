"""Reads the traffic counters, and deletes tracked connections.

Starting `nft` for the counters would cost each node several milliseconds per second. The constants have the names
of linux/netfilter/nf_tables.h and linux/netfilter/nfnetlink_conntrack.h.
"""

from __future__ import annotations

import socket

import netlink

NFT_MSG_GETSETELEM = netlink.message_type(netlink.NFNL_SUBSYS_NFTABLES, 13)
NFTA_SET_ELEM_LIST_TABLE = 1
NFTA_SET_ELEM_LIST_SET = 2
NFTA_SET_ELEM_LIST_ELEMENTS = 3
NFTA_SET_ELEM_KEY = 1
NFTA_SET_ELEM_EXPR = 7
NFTA_DATA_VALUE = 1
NFTA_EXPR_DATA = 2
NFTA_COUNTER_BYTES = 1

IPCTNL_MSG_CT_DELETE = netlink.message_type(netlink.NFNL_SUBSYS_CTNETLINK, 2)

# `counterRules` in ../rules.ts creates this table.
TRAFFIC_TABLE = "skep_traffic"


def read_counters(link: socket.socket, set_name: str) -> dict[str, int]:
    """Returns the bytes that a set of the traffic table has counted, by IP address."""
    names = {
        NFTA_SET_ELEM_LIST_TABLE: f"{TRAFFIC_TABLE}\0".encode(),
        NFTA_SET_ELEM_LIST_SET: f"{set_name}\0".encode(),
    }
    link.send(
        netlink.build_request(NFT_MSG_GETSETELEM, names, family=socket.AF_INET, flags=netlink.NLM_F_DUMP)
    )
    counters = {}
    try:
        for payload in netlink.read_answer(link):
            elements = netlink.attributes_of(payload).get(NFTA_SET_ELEM_LIST_ELEMENTS, b"")
            for _, element in netlink.parse_attributes(elements):
                address = netlink.nested(element, NFTA_SET_ELEM_KEY, NFTA_DATA_VALUE)
                count = netlink.nested(element, NFTA_SET_ELEM_EXPR, NFTA_EXPR_DATA, NFTA_COUNTER_BYTES)
                counters[socket.inet_ntoa(address)] = int.from_bytes(count, "big")
    except OSError as error:
        raise OSError(f"The kernel has no traffic counters: {error.strerror}") from error
    return counters


def forget_connections() -> None:
    """Empties the kernel's table of connections, and with it the mappings of the node's NAT."""
    with netlink.open_socket() as link:
        link.send(
            netlink.build_request(IPCTNL_MSG_CT_DELETE, {}, family=socket.AF_INET, flags=netlink.NLM_F_ACK)
        )
        try:
            list(netlink.read_answer(link))
        except OSError as error:
            raise OSError(f"Cannot delete the mappings of the NAT: {error.strerror}") from error
