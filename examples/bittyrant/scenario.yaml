# yaml-language-server: $schema=../../docs/reference/scenario.schema.json
name: bittyrant
question: Does BitTyrant gain, and whom does it harm?

vary:
  - { name: default, set: { cluster.groups.tyrants.strategy: null } }
  - { name: few }
  - { name: all, set: { cluster.groups.tyrants.count: 14 } }
repeats: 5
measure: [downloadMedian, tyrantsDownload, othersDownload]

cluster:
  bootstrap: 1
  peers: 15
  # Leeches leave when they are done, so only trade counts.
  seedFor: 0s
  groups:
    tyrants: { count: 3, strategy: ./bittyrant.ts }
  # Rare reports save processor time.
  reportInterval: 20s
  grace: 1m
  lease: 1m
  watchdog: 3m
network:
  latency: 20ms
  links:
    byRole:
      peer: { up: 24 KiB/s }
    # The seeder and the last three leeches are fast. In the variant "few", those leeches have the strategy.
    bySlot:
      peer-1: &fast { up: 96 KiB/s }
      peer-13: *fast
      peer-14: *fast
      peer-15: *fast
content:
  - { name: film.bin, bytes: 3 MiB, pieceSize: 32 KiB }

expect:
  downloads: { within: 20m }
sampleInterval: 20s
limit: 20m
