# yaml-language-server: $schema=../../docs/reference/scenario.schema.json
name: bittyrant
question: Does BitTyrant gain, and which peers does it harm?

vary:
  - { name: textbook }
  - { name: fast-only, set: { cluster.groups.fast.strategy: ./bittyrant.ts } }
  - { name: all, set: { cluster.groups.fast.strategy: ./bittyrant.ts, cluster.groups.slow.strategy: ./bittyrant.ts } }
repeats: 5
measure: [fastDownload, slowDownload, fastUpload]

cluster:
  strategy: textbook
  bootstrap: 1
  peers: 15
  # Only the seeder is in no group.
  upload: 24 KiB/s
  groups:
    fast: { count: 3, upload: 32 KiB/s }
    slow: { count: 11, upload: 8 KiB/s }
  # Leeches leave when they are done, so only trade counts.
  seedFor: 0s
  # Rare reports save processor time.
  reportInterval: 20s
  grace: 1m
  lease: 1m
  watchdog: 3m
network: { latency: 20ms }
# The seeder needs more than 30 rounds for one copy.
content:
  - { name: film.bin, bytes: 7.5 MiB, pieceSize: 64 KiB }

expect:
  downloads: { within: 1h }
sampleInterval: 20s
limit: 1h
