#!/bin/sh
# Makes a key for each node. The nodes must know each other's device IDs before they start.
set -e
for node in store-1 store-2 store-3; do
  [ ! -s "keys/$node/id" ] || continue
  syncthing generate --home "keys/$node" --no-default-folder --skip-port-probing
  syncthing serve --home "keys/$node" --device-id >"keys/$node/id"
  # The generated settings would use public servers. start.sh writes its own.
  rm "keys/$node/config.xml"
done
