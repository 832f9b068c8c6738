# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: reputation
question: Does the reputation policy keep its limits under attack?
description: >
  Three seeders share a file with 40 leeches, which leave when they are done. Every peer has the same upload
  rate and four regular upload slots.

  The expectations are the limits that the default policy, shares, is shown to keep. Variants that end in "none"
  are baselines without reputation.

  Three more goals are missed, or too close to their limits for these runs to decide. They concern late joiners,
  colluders and whitewashers. The study measures these cases, and its results page compares them with the goals.
  sybil-limits.yaml has the Sybil attacks.

  Each victim of a polluter loses at least one piece before it can ban it. So the limit for corrupt data needs
  many small pieces, and pieces of 64 KiB miss it.
runners: [sim]

vary:
  - { name: calm, set: &calm { measure: [honestDownload, creditShare] } }
  - { name: calm-none, set: { <<: *calm, cluster.reputation: none } }
  - name: late
    set: &late
      cluster.peers: 31
      timeline: [{ at: 60s, join: { count: 12 } }]
      # A late leech's time is only as exact as the samples.
      sampleInterval: 2s
      measure: [lateDownload]
  - { name: late-none, set: { <<: *late, cluster.reputation: none } }
  - name: free-ride
    set: &free-ride
      cluster.groups: { riders: { attack: free-ride, count: 12 } }
      measure: [attackerSlowdown, honestDownload, attackerRate]
  - { name: free-ride-none, set: { <<: *free-ride, cluster.reputation: none } }
  - name: collude
    set: { <<: *free-ride, cluster.groups: { riders: { attack: collude, count: 12 } } }
  - name: whitewash
    set: { <<: *free-ride, cluster.groups: { riders: { attack: whitewash, count: 12 } } }
  - name: slander
    set:
      cluster.groups: { slanderers: { attack: slander, count: 12 } }
      measure: [honestDownload, honestBanned]
  - name: corrupt
    set:
      cluster.groups: { polluters: { attack: corrupt, count: 10% } }
      content.0.pieceSize: 16 KiB
      measure: [corruptShare, honestBanned]
  - name: flood
    set: { <<: *calm, cluster.groups: { flooders: { attack: flood, count: 10% } } }
repeats: 10

cluster:
  bootstrap: 1
  peers: 43
  upload: 32 KiB/s
  reputation: shares
  seedFor: 0s
  # Rare reports save processor time.
  reportInterval: 30s
  grace: 2m
  lease: 2m
  watchdog: 5m
network: { latency: 20ms }
content:
  - { name: film.bin, bytes: 4 MiB, pieceSize: 64 KiB, seeders: 3 }

expect:
  metrics:
    - { metric: honestBanned, atMost: 0 }
  variants:
    - { metric: honestDownload, of: calm, atMost: 1.03, times: calm-none }
    - { metric: creditShare, of: calm, atMost: 0.5% }
    - { metric: attackerSlowdown, of: free-ride, atLeast: 1.9 }
    - { metric: honestDownload, of: free-ride, atMost: 1.05, times: free-ride-none }
    - { metric: corruptShare, of: corrupt, atMost: 2% }
    # "No effect" has the same tolerance as the first limit.
    - { metric: honestDownload, of: flood, atMost: 1.03, times: calm }

sampleInterval: 10s
limit: 20m
