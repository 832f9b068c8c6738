# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: seeder-ratio
question: Does the ratio of seeders to leeches decide the download time?
description: >
  One or two seeders share a file with 16 or 32 leeches. The variant 2-32 has the same ratio as 1-16.

  Result: Equal ratios give similar times: 26 s for 1-16 and 24 s for 2-32. A second seeder saves 5 s.

vary:
  - { name: 1-16, set: { content.0.seeders: 1, cluster.peers: 17 } }
  - { name: 2-16, set: { content.0.seeders: 2, cluster.peers: 18 } }
  - { name: 1-32, set: { content.0.seeders: 1, cluster.peers: 33 } }
  - { name: 2-32, set: { content.0.seeders: 2, cluster.peers: 34 } }
repeats: 5
measure: [downloadMedian, downloadLast]

cluster: { bootstrap: 1 }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 2 Mbit/s, down: 8 Mbit/s } } }
content:
  - { name: image.bin, bytes: 4 MiB, pieceSize: 64 KiB }

expect:
  downloads: { within: 1m }
  variants:
    - { metric: downloadMedian, of: 1-32, atMost: 1.5, times: 1-16 }

limit: 3m
