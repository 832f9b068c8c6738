# yaml-language-server: $schema=../../docs/reference/scenario.schema.json
# After Legout, Liogkas, Kohler and Zhang, "Clustering and Sharing Incentives in BitTorrent Systems" (SIGMETRICS 2007).
name: clustering
question: Do peers trade within their own class, and do fast uploaders finish sooner?

vary:
  - { name: fast-seeder }
  - { name: slow-seeder, set: { cluster.groups.source.upload: 20 KiB/s } }
  - { name: textbook-seeder, set: { cluster.groups.source.strategy: null } }
repeats: 5
measure: [fastDownload, mediumDownload, slowDownload, fastClustering, mediumClustering, slowClustering]

cluster:
  strategy: textbook
  bootstrap: 1
  peers: 41
  groups:
    # The first group has peer-1, which is the seeder.
    source: { upload: 80 KiB/s, strategy: ./rotation.ts }
    slow: { count: 13, upload: 8 KiB/s }
    medium: { count: 14, upload: 20 KiB/s }
    fast: { count: 13, upload: 80 KiB/s }
  # Leeches leave when they are done, so only trade counts.
  seedFor: 0s
  # Rare reports save processor time.
  reportInterval: 20s
  grace: 1m
  lease: 1m
  watchdog: 3m
network: { latency: 20ms }
content:
  - { name: film.bin, bytes: 16 MiB, pieceSize: 64 KiB }

expect:
  downloads: { within: 1h }
sampleInterval: 5s
limit: 1h
