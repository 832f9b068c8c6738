name: gossipsub
question: How do loss and churn change the time for a message to reach 20 nodes?
runners: [process]
measure: [publisher.medianMs, publisher.p90Ms, publisher.reachedShare]
repeats: 5

cluster:
  groups:
    publisher: { count: 1, command: [node, gossip.js], ready: { tcp: 4001, within: 2m } }
    gossip: { count: 22, command: [node, gossip.js], ready: { tcp: 4001, within: 2m } }
network:
  latency: 20ms

vary:
  - { name: calm }
  - { name: loss, set: { network.lossRate: 5% } }
  - name: churn
    set:
      timeline: [{ every: 5s, until: 30s, fault: { kind: restart, disk: lose, nodes: { some: 1, of: gossip } } }]

for: 40s
limit: 2m
expect:
  metrics:
    - { metric: publisher.reachedShare, atLeast: 50% }
