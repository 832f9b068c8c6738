name: syncthing-move
question: How long does Syncthing need to recover, after a node has got a new address?

cluster:
  groups:
    store:
      count: 3
      build: .
      files: [start.sh, report.sh]
      command: sh report.sh & exec sh start.sh
      ready: { log: has all files, within: 2m }

timeline:
  - { at: 15s, fault: { kind: move, nodes: store-1 } }

for: 10m
limit: 12m
expect:
  metrics:
    - { metric: store.ageMs, atMost: 20s }
