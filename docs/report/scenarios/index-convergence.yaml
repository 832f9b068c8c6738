# yaml-language-server: $schema=../../reference/scenario.schema.json
name: index-convergence
question: How soon does a new index node know all torrents?
description: The only seeder is dead, so the new node must copy the torrents from the other index nodes.

vary:
  cluster.index: [2, 3, 5]
measure: [indexHealingTime, healingTime]

cluster: { bootstrap: 1, peers: 1, heal: [bootstrap, index], reportInterval: 100ms }
network: { latency: 10ms }
content:
  - { name: lecture-1.mp4, bytes: 64 KiB }
  - { name: lecture-2.mp4, bytes: 64 KiB }
  - { name: slides.pdf, bytes: 64 KiB }
timeline:
  - { at: 8s, fault: { kind: crash, nodes: peer-1 } }
  - { at: 10s, fault: { kind: restart, nodes: index-1, disk: lose } }

expect:
  metrics:
    - { metric: indexed, atLeast: 100% }
    - { metric: indexHealingTime, atMost: 10s }
sampleInterval: 100ms
limit: 20s
