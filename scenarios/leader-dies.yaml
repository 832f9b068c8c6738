# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: leader-dies
question: What happens when the ring's leader dies during a download?
description: >
  The ring's leader is killed during a download. The other bootstrap nodes elect a new leader, which
  redeploys the dead node. Then a peer is killed, and its replacement finishes its download.

measure: [healingTime, downloadMedian]

cluster:
  bootstrap: 3
  peers: 6
  grace: 4s

network:
  latency: 10ms
  links:
    byRole:
      peer: { up: 8 Mbit/s, down: 20 Mbit/s }

content:
  - name: image.bin
    bytes: 24 MiB

timeline:
  - { at: 5s, fault: { kind: crash, nodes: leader } }
  - { at: 10s, fault: { kind: crash, nodes: peer-3 } }

expect:
  downloads: { within: 4m }
  healed: { within: 60s }
  invariants: true

limit: 6m

# Replacing a machine can take 6 minutes at the estimated speeds of EC2.
byRunner:
  aws: { expect.downloads.within: 10m, expect.healed.within: 7m, limit: 12m }
