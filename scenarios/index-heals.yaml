# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: index-heals
question: Does the search index survive if every index node loses its disk, one after the other?
description: >
  A seeder announces three files and then dies for good, so nobody can announce them again. Each of the three
  index nodes is then replaced with an empty disk. A replacement can get the torrents only from the others.

repeats: 5
measure: [indexHealingTime, healingTime]

cluster: { bootstrap: 1, index: 3, peers: 1, heal: [bootstrap, index], grace: 4s }
network: { latency: 10ms }
content:
  - { name: lecture-1.mp4, bytes: 64 KiB }
  - { name: lecture-2.mp4, bytes: 64 KiB }
  - { name: slides.pdf, bytes: 64 KiB }

timeline:
  - { at: 5s, fault: { kind: crash, nodes: peer-1 } }
  - { at: 10s, fault: { kind: restart, nodes: index-1, disk: lose } }
  - { at: 20s, fault: { kind: restart, nodes: index-2, disk: lose } }
  - { at: 30s, fault: { kind: restart, nodes: index-3, disk: lose } }

expect:
  metrics:
    # Two of the three index nodes always know all files.
    - { metric: indexed, atLeast: 66%, holds: always, from: 5s }
    - { metric: indexed, atLeast: 100% }
    - { metric: indexHealingTime, atMost: 10s }
  invariants: true

limit: 50s

# Replacing a machine can take 6 minutes at the estimated speeds of EC2.
# Each index node must be back before the next one goes.
byRunner:
  aws:
    timeline.2.at: 380s
    timeline.3.at: 750s
    expect.metrics.2.atMost: 370s
    limit: 19m
