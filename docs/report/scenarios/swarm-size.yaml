# yaml-language-server: $schema=../../reference/scenario.schema.json
name: swarm-size
question: How does the download time grow with the number of peers?

vary:
  cluster.peers: [4, 16, 64, 256]
measure: [downloadMedian, downloadLast, seederUpload]

cluster: { bootstrap: 1, reportInterval: 5s, grace: 30s }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 2 Mbit/s, down: 8 Mbit/s } } }
content:
  - { name: image.bin, bytes: 4 MiB, pieceSize: 64 KiB }

expect:
  downloads: { within: 3m }
sampleInterval: 5s
limit: 4m
