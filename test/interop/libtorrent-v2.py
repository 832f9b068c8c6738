"""Creates a v2 or hybrid torrent with libtorrent: FORMAT PIECE_BYTES PATH. Writes it to standard output."""

import os
import sys

import libtorrent as lt

kind, piece_bytes, path = sys.argv[1:]
files = lt.file_storage()
lt.add_files(files, path)
torrent = lt.create_torrent(files, int(piece_bytes), lt.create_torrent.v2_only if kind == "v2" else 0)
lt.set_piece_hashes(torrent, os.path.dirname(path))
sys.stdout.buffer.write(lt.bencode(torrent.generate()))
