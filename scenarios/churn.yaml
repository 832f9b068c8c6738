# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: churn
question: Does it help if peers stay to seed after their download?
description: >
  A peer arrives every 3 s on average. It leaves as soon as it has the file, or seeds for 20 s on average.

vary:
  timeline.0.churn.seedFor: [0s, 20s]
repeats: 5
measure: [downloadMedian, seederUpload]

cluster: { bootstrap: 1, peers: 1 }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 2 Mbit/s, down: 8 Mbit/s } } }
content:
  - { name: image.bin, bytes: 2 MiB, pieceSize: 64 KiB }

timeline:
  - { at: 0s, churn: { for: 1m, arriveEvery: 3s, seedFor: 0s } }

expect:
  downloads: { within: 1m }
  invariants: true

limit: 3m

# At the estimated speeds of EC2, a peer can take 3 minutes to boot and 3 more to be reported gone.
byRunner:
  aws: { expect.downloads.within: 4m, limit: 9m }
