# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: dht-eclipse
question: Can fake identities hide a torrent in the DHT?
description: >
  One seeder and one leech look for each other in a DHT of 64 honest nodes. An attacker places 4 or 8 identities
  next to the infohash. They accept announcements and never name a peer. The attacker starts 1 s before the
  seeder, or 2 s after it, when the leech has already looked the torrent up.
# On other runners, a seeder announces its file before the attacker learns the infohash.
runners: [sim]

vary:
  - { name: 4-identities, set: { cluster.groups.sybils.identities: 4 } }
  - { name: 8-identities, set: { cluster.groups.sybils.identities: 8 } }
  - name: 8-too-late
    set:
      timeline:
        - { at: 0s, fault: { kind: degrade, nodes: peer-2, with: control-api, delay: 500ms, for: 7s } }
        - { at: 4s, fault: { kind: pause, nodes: peer-64, for: 3s } }
        - { at: 5s, addContent: report.pdf }
repeats: 15
measure: [shareCutOff]

cluster:
  bootstrap: 1
  peers: 64
  groups: { sybils: { attack: eclipse, identities: 8 } }
  # Rare reports save processor time.
  reportInterval: 3s
network: { latency: 10ms }
content:
  # The attacker is peer-64. It learns the infohash as a leech. The other peers only serve the DHT.
  - { name: report.pdf, bytes: 64 KiB, leeches: [peer-2, peer-64] }

timeline:
  # These nodes learn of the torrent 1 s later than the others.
  - { at: 0s, fault: { kind: degrade, nodes: [peer-1, peer-2], with: control-api, delay: 1s, for: 7s } }
  - { at: 5s, addContent: report.pdf }

expect:
  # The cluster looks healthy in every variant.
  metrics: [{ metric: serving, atLeast: 65 }]
  variants:
    - { metric: shareCutOff, of: 4-identities, atMost: 0% }
    - { metric: shareCutOff, of: 8-identities, atLeast: 100% }
    - { metric: shareCutOff, of: 8-too-late, atMost: 0% }

sampleInterval: 5s
limit: 30s
