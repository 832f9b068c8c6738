#!/bin/sh
# Adds 4 MiB of random bytes, and tells all nodes their content id and their checksum.
set -e
head -c 4M /dev/urandom >~/file
cid=$(ipfs add --quieter ~/file)
sha256=$(sha256sum ~/file | cut -d ' ' -f 1)
echo "{\"tags\": {\"cid\": \"$cid\", \"sha256\": \"$sha256\"}}"
