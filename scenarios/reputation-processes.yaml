# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: reputation-processes
question: Does the reputation slow free riders on real processes?
description: >
  Forty peers run as processes: 3 seeders, 26 honest leeches and 11 free riders. Leeches leave when they are
  done. The policy shares must slow the free riders more than no policy, and more than own experience alone.

  A seeder serves each peer for a minute, so a policy acts only on downloads that take a few minutes.
runners: [process]

vary:
  cluster.reputation: [none, own, shares]
repeats: 10
measure: [attackerSlowdown, attackerDownload, honestDownload]

cluster:
  bootstrap: 1
  peers: 40
  groups: { riders: { attack: free-ride, count: 11 } }
  # This rate gives four regular upload slots.
  upload: 40 KiB/s
  seedFor: 0s
  reportInterval: 10s
  # Starting 41 processes at once can stall a small computer.
  grace: 2m
  lease: 2m
  watchdog: 5m
  orphan: 3m
network: {}
content:
  - { name: film.bin, bytes: 4 MiB, pieceSize: 64 KiB, seeders: 3 }

expect:
  downloads: { within: 7m }
  metrics:
    - { metric: honestBanned, atMost: 0 }
  variants:
    - { metric: attackerSlowdown, of: reputation=shares, atLeast: 1, times: reputation=none }
    - { metric: attackerSlowdown, of: reputation=shares, atLeast: 1, times: reputation=own }

sampleInterval: 5s
limit: 8m
