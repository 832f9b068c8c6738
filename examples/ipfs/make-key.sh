#!/bin/sh
# Makes the secret of the private network. A node talks only to nodes that have the same key.
set -e
[ ! -s swarm.key ] || exit 0
secret=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')
printf '/key/swarm/psk/1.0.0/\n/base16/\n%s\n' "$secret" >swarm.key
