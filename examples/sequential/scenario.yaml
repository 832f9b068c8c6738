# yaml-language-server: $schema=../../docs/reference/scenario.schema.json
name: sequential
question: What does it cost to download in order?

vary:
  # The strategy then only measures.
  - { name: rarest-first, set: { cluster.groups.streamers.params.inOrderShare: 0 } }
  - { name: some-in-order }
  - { name: all-in-order, set: { cluster.groups.streamers.count: 12 } }
repeats: 5
measure: [streamers.firstQuarterMs, streamersDownload, othersDownload]

cluster:
  bootstrap: 1
  peers: 15
  groups:
    streamers: { count: 4, strategy: ./sequential.ts }
  # Rare reports save processor time.
  reportInterval: 5s
network:
  latency: 20ms
  links: { byRole: { peer: { up: 64 KiB/s } } }
content:
  - { name: film.bin, bytes: 3 MiB, pieceSize: 64 KiB, seeders: 3 }

expect:
  downloads: { within: 10m }
sampleInterval: 5s
