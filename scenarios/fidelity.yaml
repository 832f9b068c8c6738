# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: fidelity
question: How long do a download and a healing take on this runner?
description: >
  Three leeches download a file while the ring's leader crashes or freezes, or while the links lose 5 % of their
  packets. Run it on several runners to see how well they agree.

vary:
  - { name: crash }
  - { name: freeze, set: { timeline.0.fault: { kind: pause, nodes: leader, for: 12s } } }
  - { name: loss, set: { timeline: [], network.lossRate: 0.05, expect.healed: null } }
repeats: 5
measure: [downloadMedian, healDetect, healReplace]

cluster: { bootstrap: 3, peers: 4 }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 2 Mbit/s, down: 8 Mbit/s } } }
content:
  - { name: image.bin, bytes: 2 MiB, pieceSize: 64 KiB }

timeline:
  - { at: 1s, fault: { kind: crash, nodes: leader } }

expect:
  downloads: { within: 1m }
  healed: { within: 1m }

limit: 2m

# Replacing a machine can take 6 minutes at the estimated speeds of EC2.
byRunner:
  aws: { expect.healed.within: 7m, limit: 8m }
