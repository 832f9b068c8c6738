name: tinybase
question: Do TinyBase's clients agree again after a fault?
runners: [process]
setup: test -d node_modules || npm ci
hunt: { longest: 10s }

cluster:
  groups:
    server: { command: [node, server.js], ready: { tcp: 8048 } }
    client: { count: 3, after: [server], command: [node, client.js], ready: { tcp: 8000 } }

workload:
  nodes: client
  rate: 6
  add: curl -fsS -X POST localhost:8000/$SKEP_VALUE
  read: curl -fsS localhost:8000
recovery: 15s
