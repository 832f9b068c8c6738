# After each node was disconnected by a TCP reset in turn from 2 s, client-2, client-3 acknowledged 97 values between 2.4 s and 27.2 s. client-1 lacks them at the end, but each is on another node (5 of 5 reruns).
# skep run hunt.found-1.yaml --runner process
name: tinybase
question: Do TinyBase's clients agree again after a fault?
runners: [ process ]
setup: test -d node_modules || npm ci

cluster:
  groups:
    server: { command: [ node, server.js ], ready: { tcp: 8048 } }
    client: { count: 3, after: [ server ], command: [ node, client.js ], ready: { tcp: 8000 } }

workload:
  nodes: client
  rate: 6
  add: curl -fsS -X POST localhost:8000/$SKEP_VALUE
  read: curl -fsS localhost:8000
recovery: 15s
timeline:
  - { at: 2s, fault: { kind: reset, nodes: [ client-1 ], mayFail: true } }
  - { at: 6s, fault: { kind: reset, nodes: [ client-2 ], mayFail: true } }
  - { at: 10s, fault: { kind: reset, nodes: [ client-3 ], mayFail: true } }
failFast: true
