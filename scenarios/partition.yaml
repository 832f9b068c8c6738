# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: partition
question: What happens when half of the network is cut off?
description: >
  One bootstrap node and four leeches lose contact with the other five nodes, which include the seeder. Both
  halves still reach the control API. The cut lasts 3 s or 30 s.

vary:
  timeline.0.fault.for: [3s, 30s]
repeats: 5
measure: [downloadLast, redeployments]

cluster: { bootstrap: 3, peers: 7 }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 2 Mbit/s, down: 8 Mbit/s } } }
content:
  - { name: image.bin, bytes: 4 MiB, pieceSize: 64 KiB }

timeline:
  - at: 5s
    fault:
      kind: partition
      nodes: [bootstrap-3, peer-4, peer-5, peer-6, peer-7]
      from: [bootstrap-1, bootstrap-2, peer-1, peer-2, peer-3]
      way: both
      for: 30s

expect:
  downloads: { within: 2m }
  healed: { within: 1m }
  metrics:
    - { metric: leaders, atMost: 1, holds: always }

limit: 3m

# Replacing a machine can take 6 minutes at the estimated speeds of EC2.
byRunner:
  aws: { expect.healed.within: 7m, limit: 9m }
