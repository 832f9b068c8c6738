# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: bootstrap-dies
question: How fast does the ring replace a dead bootstrap node?
description: >
  One of three bootstrap nodes crashes or freezes. The launcher reports a crash, but only the ring can
  detect a frozen node.

vary:
  - { name: crashes }
  - { name: freezes, set: { timeline.0.fault: { kind: pause, nodes: bootstrap-2, for: 15s } } }
repeats: 5
measure: [healDetect, healReplace, downloadMedian]

cluster: { bootstrap: 3, peers: 4 }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 2 Mbit/s, down: 8 Mbit/s } } }
content:
  - { name: image.bin, bytes: 4 MiB, pieceSize: 64 KiB }

timeline:
  - { at: 3s, fault: { kind: crash, nodes: bootstrap-2 } }

expect:
  downloads: { within: 1m }
  healed: { within: 1m }
  metrics:
    - { metric: redeployments, atLeast: 1, atMost: 1 }

limit: 3m

# Replacing a machine can take 6 minutes at the estimated speeds of EC2.
byRunner:
  aws: { expect.healed.within: 7m, limit: 9m }
