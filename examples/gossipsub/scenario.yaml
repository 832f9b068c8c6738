name: gossipsub
question: How do loss and churn change the delay of a message among 23 nodes?
measure: [gossip.delayMs.p50, gossip.delayMs.p90, gossip.delayMs.p99]
repeats: 5

cluster:
  groups:
    publisher:
      after: [gossip]
      files: [gossip.js, package.json, node_modules]
      command: [node, gossip.js]
      ready: { tcp: 4001, within: 2m }
    gossip:
      count: 22
      files: [gossip.js, package.json, node_modules]
      command: [node, gossip.js]
      ready: { tcp: 4001, within: 2m }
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
    # This also fails if a node has not received any message.
    - { metric: gossip.delayMs.p50, atMost: 1s }
