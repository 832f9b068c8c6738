#!/bin/sh
# Fails unless all members have the same hash of their keys. They may need a moment to apply the last write.
hashes=$(etcdctl --endpoints "$(echo "$SKEP_PEERS" | sed 's/ /:2379,/g'):2379" endpoint hashkv) || exit
echo "$hashes"
test "$(echo "$hashes" | cut -d, -f2 | sort -u | wc -l)" = 1
