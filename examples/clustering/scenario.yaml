# yaml-language-server: $schema=../../docs/reference/scenario.schema.json
# After Legout, Liogkas, Kohler and Zhang, "Clustering and Sharing Incentives in BitTorrent Systems" (SIGMETRICS 2007).
name: clustering
question: Do peers trade within their own class, and do fast uploaders finish sooner?
description: >
  Legout, Liogkas, Kohler and Zhang (2007) measured this with 40 real leeches. Here 40 leeches run textbook BitTorrent, and
  upload 80, 20 or 8 KiB/s. The seeder uploads 240, 80 or 20 KiB/s. Clustering is the share of a class's regular (not
  optimistic) unchokes that go to its own peers. By chance, it would be a third.

vary:
  - { name: fast-seeder, set: { cluster.upload: 240 KiB/s } }
  - { name: equal-seeder }
  - { name: slow-seeder, set: { cluster.upload: 20 KiB/s } }
repeats: 5
measure: [fastDownload, mediumDownload, slowDownload, fastClustering, mediumClustering, slowClustering]

cluster:
  strategy: textbook
  bootstrap: 1
  peers: 41
  # Only the seeder is in no group.
  upload: 80 KiB/s
  groups:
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
