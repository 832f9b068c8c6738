name: rumours
question: Does a node that has lost its memory hear all rumours again?

cluster:
  reportInterval: 250ms
  groups:
    node:
      count: 3
      files: [rumours.py]
      command: [python3, rumours.py]
      ready: { log: heard }

timeline:
  - { at: 1s, fault: { kind: crash, nodes: node-1, for: 1s } }

for: 4s
limit: 1m
expect:
  metrics:
    - { metric: node.heard, atLeast: 3, from: lastFault, within: 20s }
