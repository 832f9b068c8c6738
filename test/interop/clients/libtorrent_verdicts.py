"""Reads a JSON list of [kind, latin1 text].

Prints what libtorrent makes of each input, or null if it rejects it.
"""

from __future__ import annotations

import json
import sys

import libtorrent as lt


def wire_hash(hashes: lt.info_hash_t) -> str:
    return str(hashes.v1 if hashes.has_v1() else hashes.v2)[:40]


def bencode(data: bytes) -> bool | None:
    return None if lt.bdecode(data) is None else True


def torrent(data: bytes) -> dict[str, object]:
    info = lt.load_torrent_buffer(data).ti
    files = info.files()
    sizes = [
        files.file_size(at)
        for at in range(files.num_files())
        if not files.file_flags(at) & files.flag_pad_file
    ]
    return {"infoHash": wire_hash(info.info_hashes()), "pieces": info.num_pieces(), "bytes": sum(sizes)}


def magnet(data: bytes) -> dict[str, object]:
    link = lt.parse_magnet_uri(data.decode())
    return {
        "infoHash": wire_hash(link.info_hashes),
        "name": link.name,
        "urls": link.trackers + link.url_seeds,
        "ports": [port for _, port in link.peers],
        "selected": [at for at, priority in enumerate(link.file_priorities[:20]) if priority > 0],
    }


def verdict(kind: str, text: str) -> object:
    parsers = {"bencode": bencode, "torrent": torrent, "magnet": magnet}
    try:
        return parsers[kind](text.encode("latin1"))
    except RuntimeError:
        return None


json.dump([verdict(*case) for case in json.load(sys.stdin)], sys.stdout)
