# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: reputation
question: Does the reputation policy keep its limits under attack?
description: >
  Three seeders share a file with 40 leeches, which leave when they are done. Every peer has the same upload
  rate and four regular upload slots.

  The expectations are the limits that Skep promises for its default policy, shares. Variants that end in
  "none" are baselines without reputation.

  Sybils may get 15 % of the upload over a whole download, and 10 % while the swarm is busy. They get most in the
  first minutes, when honest peers have no credit and little to trade. The Sybil cases use half the upload rate.

  Each victim of a polluter loses at least one piece before it can ban it. So the limit for corrupt data needs
  many small pieces, and pieces of 64 KiB miss it.
runners: [sim]

vary:
  - { name: calm, set: &calm { measure: [honestDownload, creditShare] } }
  - { name: calm-none, set: { <<: *calm, cluster.reputation: none } }
  - name: late
    set: &late
      cluster.peers: 31
      timeline: [{ at: 60s, addPeers: 12 }]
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
  - name: 10-sybils
    set: &sybils
      cluster.groups: { sybils: { attack: sybil, identities: 10, subnets: 10 } }
      cluster.upload: 16 KiB/s
      content.0.pieceSize: 16 KiB
      limit: 8m
      measure: [attackerShare, attackerBusyShare]
  - name: 10-following-sybils
    set: { <<: *sybils, cluster.groups: { sybils: { attack: following-sybil, identities: 10, subnets: 10 } } }
  - name: 1000-sybils
    set: &crowd { <<: *sybils, cluster.groups: { sybils: { attack: sybil, identities: 1000, subnets: 10 } } }
  - { name: 1000-sybils-none, set: { <<: *crowd, cluster.reputation: none } }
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
    - { metric: lateDownload, of: late, atMost: 1.1, times: late-none }
    - { metric: attackerSlowdown, of: free-ride, atLeast: 1.9 }
    - { metric: honestDownload, of: free-ride, atMost: 1.05, times: free-ride-none }
    # Without reputation, nobody reads reports, so colluders are plain free riders.
    - { metric: attackerSlowdown, of: collude, atLeast: 0.95, times: free-ride-none }
    - { metric: attackerRate, of: whitewash, atMost: 1.2, times: free-ride }
    - { metric: attackerShare, of: 10-sybils, atMost: 15% }
    - { metric: attackerBusyShare, of: 10-sybils, atMost: 10% }
    - { metric: attackerShare, of: 10-following-sybils, atMost: 15% }
    - { metric: attackerBusyShare, of: 10-following-sybils, atMost: 10% }
    - { metric: attackerShare, of: 1000-sybils, atMost: 1.1, times: 10-sybils }
    - { metric: attackerBusyShare, of: 1000-sybils, atMost: 10% }
    # Without a policy the limit must break, which shows that the attack works.
    - { metric: attackerShare, of: 1000-sybils-none, atLeast: 15% }
    - { metric: corruptShare, of: corrupt, atMost: 2% }
    # "No effect" has the same tolerance as the first limit.
    - { metric: honestDownload, of: flood, atMost: 1.03, times: calm }

sampleInterval: 10s
limit: 20m
