# yaml-language-server: $schema=../../reference/scenario.schema.json
name: reputation
question: Which reputation policy holds up under which attack?
description: >
  Three seeders share a file with 40 leeches, which leave when they are done. Every peer has the same upload
  rate and four regular upload slots. Each of five policies meets each attack.

  The expectations are the limits that Skep promises for its default policy, shares. The policy max-flow-2 is
  expected to break the limit for Sybils, which shows that the attack works.

  This is the full table of the report, and it takes hours. scenarios/reputation.yaml checks only the limits.

  Each victim of a polluter loses at least one piece before it can ban it. So the limit for corrupt data needs
  many small pieces, and pieces of 64 KiB miss it.
runners: [sim]

vary:
  attack:
    none:
      measure: [honestDownload, creditShare]
    late-joiners:
      cluster.peers: 31
      timeline: [{ at: 60s, addPeers: 12 }]
      # A late leech's time is only as exact as the samples.
      sampleInterval: 2s
      measure: [lateDownload]
    free-ride:
      cluster.groups: { riders: { attack: free-ride, count: 12 } }
      measure: [attackerSlowdown, honestDownload, attackerRate]
    collude:
      cluster.groups: { colluders: { attack: collude, count: 12 } }
      measure: [attackerSlowdown]
    whitewash:
      cluster.groups: { whitewashers: { attack: whitewash, count: 12 } }
      measure: [attackerRate]
    slander:
      cluster.groups: { slanderers: { attack: slander, count: 12 } }
      measure: [honestDownload, honestBanned]
    10-sybils:
      cluster.groups: { sybils: { attack: sybil, identities: 10, subnets: 10 } }
      cluster.upload: 16 KiB/s
      content.0.pieceSize: 16 KiB
      limit: 8m
      measure: [attackerShare, attackerBusyShare]
    1000-sybils:
      cluster.groups: { sybils: { attack: sybil, identities: 1000, subnets: 10 } }
      cluster.upload: 16 KiB/s
      content.0.pieceSize: 16 KiB
      limit: 8m
      measure: [attackerShare, attackerBusyShare]
    corrupt:
      cluster.groups: { polluters: { attack: corrupt, count: 10% } }
      content.0.pieceSize: 16 KiB
      measure: [corruptShare, honestBanned]
    flood:
      cluster.groups: { flooders: { attack: flood, count: 10% } }
      measure: [honestDownload]
  cluster.reputation: [none, own, max-flow-2, eigentrust, shares]
repeats: 20

cluster:
  bootstrap: 1
  peers: 43
  upload: 32 KiB/s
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
    - metric: honestDownload
      of: attack=none,reputation=shares
      atMost: 1.03
      times: attack=none,reputation=none
    - { metric: creditShare, of: "attack=none,reputation=shares", atMost: 0.5% }
    - metric: lateDownload
      of: attack=late-joiners,reputation=shares
      atMost: 1.1
      times: attack=late-joiners,reputation=none
    - { metric: attackerSlowdown, of: "attack=free-ride,reputation=shares", atLeast: 1.9 }
    - metric: honestDownload
      of: attack=free-ride,reputation=shares
      atMost: 1.05
      times: attack=free-ride,reputation=none
    - metric: attackerSlowdown
      of: attack=collude,reputation=shares
      atLeast: 0.95
      times: attack=collude,reputation=none
    - metric: attackerRate
      of: attack=whitewash,reputation=shares
      atMost: 1.2
      times: attack=free-ride,reputation=shares
    - { metric: attackerShare, of: "attack=10-sybils,reputation=shares", atMost: 10% }
    - { metric: attackerShare, of: "attack=1000-sybils,reputation=shares", atMost: 10% }
    - { metric: attackerBusyShare, of: "attack=10-sybils,reputation=shares", atMost: 10% }
    - { metric: attackerBusyShare, of: "attack=1000-sybils,reputation=shares", atMost: 10% }
    - metric: attackerShare
      of: attack=1000-sybils,reputation=shares
      atMost: 1.1
      times: attack=10-sybils,reputation=shares
    # This policy must break the limit, even while the swarm is busy.
    - { metric: attackerBusyShare, of: "attack=1000-sybils,reputation=max-flow-2", atLeast: 10% }
    - { metric: corruptShare, of: "attack=corrupt,reputation=shares", atMost: 2% }
    # "No effect" has the same tolerance as the first limit.
    - metric: honestDownload
      of: attack=flood,reputation=shares
      atMost: 1.03
      times: attack=none,reputation=shares

sampleInterval: 10s
limit: 20m
