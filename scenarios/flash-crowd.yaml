# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: flash-crowd
question: What happens when a crowd arrives at one seeder?
description: >
  Ten or forty leeches boot at the same moment. A plain server would need four times as long for the larger
  crowd.

  Result: The median rises only from 31 to 35 s.

vary:
  timeline.0.addPeers: [10, 40]
repeats: 5
measure: [downloadMedian, downloadLast, seederUpload]

cluster: { bootstrap: 1, peers: 1 }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 2 Mbit/s, down: 8 Mbit/s } } }
content:
  - { name: image.bin, bytes: 4 MiB, pieceSize: 64 KiB }

timeline:
  - { at: 2s, addPeers: 10 }

expect:
  downloads: { within: 1m }
  variants:
    - { metric: downloadMedian, of: addPeers=40, atMost: 2, times: addPeers=10 }

limit: 3m
