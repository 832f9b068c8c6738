# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: partition
description: >
  A bootstrap node is cut off from the network for longer than the grace period, so it is replaced.
  At the same time, three random peers have extra latency and packet loss. Two more peers join later
  and find the swarm through the healed ring.

cluster:
  bootstrap: 3
  peers: 6
  grace: 4s

network:
  latency: 10ms
  links:
    byRole:
      peer: { up: 10 Mbit/s, down: 20 Mbit/s }

content:
  - name: image.bin
    bytes: 16 MiB

timeline:
  - { at: 3s, fault: { kind: degrade, nodes: { some: 3, of: peer }, for: 10s, delay: 80ms, lossRate: 0.02 } }
  - { at: 4s, fault: { kind: partition, nodes: bootstrap-2, way: both, for: 15s } }
  - { at: 30s, addPeers: 2 }

expect:
  downloads: { within: 4m }
  healed: { within: 60s }
  invariants: true

limit: 6m
