# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: sybil-connections
question: Can one machine lock everyone out of a seeder?
description: >
  A seeder accepts 80 connections. An attacker takes them all with 200 identities. Three honest leeches
  arrive 15 s later. A defended seeder makes room by dropping a peer of the most crowded /24 network.
  Any seeder also drops an idle peer for one of higher canonical priority (BEP 40), so some leeches get in late.
  In the last variant, the attacker has 128 networks instead of four.
runners: [sim, process]

vary:
  - { name: undefended, set: { cluster.reputation: none } }
  - { name: defended, set: { cluster.reputation: shares } }
  - { name: many-networks, set: { cluster.reputation: shares, cluster.groups.hogs.subnets: 128 } }
repeats: 20
measure: [finalProgress]

cluster:
  bootstrap: 1
  peers: 2
  upload: 256 KiB/s
  groups: { hogs: { attack: hog, identities: 200, subnets: 4 } }
network: { latency: 20ms }
content:
  - { name: film.bin, bytes: 2 MiB, pieceSize: 64 KiB }

timeline:
  - { at: 15s, join: { count: 3 } }

expect:
  metrics: [{ metric: honestBanned, atMost: 0 }]
  variants:
    - { metric: downloadMedian, of: undefended, atLeast: 45s }
    - { metric: finalProgress, of: defended, atLeast: 100% }
    - { metric: downloadMedian, of: defended, atMost: 15s }
    - { metric: downloadMedian, of: many-networks, atLeast: 45s }

limit: 80s
