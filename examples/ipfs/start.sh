#!/bin/sh
# Starts Kubo in a private network, which the nodes join through the origin.
set -e
export IPFS_TELEMETRY=off
# Without the key, Kubo must refuse to start instead of joining the public network.
export LIBP2P_FORCE_PNET=1

[ -d ~/.ipfs ] || ipfs init --profile=autoconf-off
cp swarm.key ~/.ipfs/

jq --slurpfile nodes "$SKEP_NODES" '
  # Replace the public bootstrap nodes with the origin, which has told its id in a tag.
  .Bootstrap = [
    $nodes[0][] | select(.group == "origin" and .tags.peerId) | "/ip4/\(.address)/tcp/4001/p2p/\(.tags.peerId)"
  ]
  | .Addresses.Swarm = ["/ip4/\(env.SKEP_ADDRESS)/tcp/4001"]

  # The key does not cover these services, which would use public servers or the local network.
  | .AutoConf.Enabled = false
  | .AutoTLS.Enabled = false
  | .Routing = {Type: "dht", DelegatedRouters: []}
  | .Ipns.DelegatedPublishers = []
  | .DNS.Resolvers = {}
  | .HTTPRetrieval.Enabled = false
  | .Discovery.MDNS.Enabled = false
  | .Swarm.DisableNatPortMap = true

  # A private network cannot share its TCP port with WebSockets.
  | .Swarm.Transports.Network.Websocket = false
  # Ask all connected peers for a file, also those that have never sent a block.
  | .Internal.Bitswap.BroadcastControl.Enable = false
' ~/.ipfs/config >~/config
mv ~/config ~/.ipfs/config

jq -c '{tags: {peerId: .Identity.PeerID}}' ~/.ipfs/config
exec ipfs daemon
