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
  strategy: textbook
  bootstrap: 1
  peers: 15
  upload: 16 KiB/s
  groups:
    streamers: { count: 4, strategy: ./sequential.ts }
  # Rare reports save processor time.
  reportInterval: 20s
  grace: 1m
  lease: 1m
  watchdog: 3m
network: { latency: 20ms }
content:
  - { name: film.bin, bytes: 6 MiB, pieceSize: 64 KiB, seeders: 3 }

expect:
  downloads: { within: 1h }
sampleInterval: 20s
limit: 1h
