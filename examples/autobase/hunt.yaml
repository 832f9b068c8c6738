name: autobase
question: Do the writers of an autobase work together again after a fault?
runners: [process]
setup: test -d node_modules || npm ci
hunt: { longest: 20s, faults: [crash, stop, pause, partition, one-way, partial, loss, power, move] }

cluster:
  groups:
    base: { count: 3, command: [node, peer.js], ready: { tcp: 8000 } }

workload:
  nodes: base
  rate: 6
  add: curl -fsS -X POST localhost:8000/$SKEP_VALUE
  read: curl -fsS localhost:8000
  # autobase does not promise to sync its writes, so a lost value is no failure here.
  promises: []
