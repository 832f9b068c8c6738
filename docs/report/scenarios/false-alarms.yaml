# yaml-language-server: $schema=../../reference/scenario.schema.json
name: false-alarms
question: How long may a living leader pause before the ring replaces it?

vary:
  timeline.0.fault.for: [2s, 5s, 10s]
  network.lossRate: [0, 0.05, 0.2]
measure: [redeployments, elections]

cluster: { bootstrap: 5, peers: 2 }
network: { latency: 10ms }
timeline:
  - { at: 2s, fault: { kind: pause, nodes: leader, for: 2s } }

expect:
  healed: { within: 1m }
limit: 2m
