# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: false-alarms
question: How long may a living leader pause before the ring replaces it?
description: >
  The leader of five pauses and then continues, on links that lose up to 20 % of their packets. The grace period is 6 s.

vary:
  timeline.0.fault.for: [2s, 5s, 10s]
  network.lossRate: [0, 0.05, 0.2]
repeats: 10
measure: [redeployments, elections]

cluster: { bootstrap: 5, peers: 2 }
network: { latency: 10ms }
timeline:
  - { at: 2s, fault: { kind: pause, nodes: leader, for: 2s } }

expect:
  healed: { within: 1m }
limit: 2m

# Replacing a machine can take 6 minutes at the estimated speeds of EC2.
byRunner:
  aws: { expect.healed.within: 7m, limit: 8m }
