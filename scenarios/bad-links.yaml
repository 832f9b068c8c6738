# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: bad-links
question: How much do slow, lossy and transatlantic links cost?
description: >
  Six leeches download 4 MiB over links that upload 2 Mbit/s, with a latency of 10 ms. The same swarm then runs with
  half the upload rate, with 5 % packet loss, and split between Virginia and Ireland.

  On such slow, short links, TCP keeps its speed despite the loss. On faster or longer ones, loss can cost much more.

vary:
  - { name: good }
  - { name: slow, set: { network.links.byRole.peer.up: 1 Mbit/s } }
  - { name: lossy, set: { network.lossRate: 0.05 } }
  - { name: transatlantic, set: { network.latency: { regions: [us-east-1, eu-west-1] } } }
repeats: 5
measure: [downloadMedian, downloadLast]

cluster: { bootstrap: 1, peers: 7 }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 2 Mbit/s, down: 8 Mbit/s } } }
content:
  - { name: image.bin, bytes: 4 MiB, pieceSize: 64 KiB }

expect:
  downloads: { within: 2m }
  variants:
    - { metric: downloadMedian, of: slow, atLeast: 1.6, atMost: 2.4, times: good }
    - { metric: downloadMedian, of: transatlantic, atMost: 1.3, times: good }

limit: 3m
