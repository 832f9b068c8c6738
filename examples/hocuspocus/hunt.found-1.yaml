# After redis-1 was killed at 2 s for 13 s, user-1, user-2 acknowledged 5 values between 2.2 s and 2.9 s. No node has them (5 of 5 reruns).
# skep run hunt.found-1.yaml --runner process
name: hocuspocus
question: Does Hocuspocus store every confirmed edit, if only Redis has trouble?
runners: [ process ]
setup: test -d node_modules || npm ci

cluster:
  groups:
    redis: { command: redis-server --protected-mode no --save '' --dir $SKEP_DATA, ready: { tcp: 6379 } }
    database: { command: [ node, database.js ], ready: { tcp: 5000 } }
    server: { count: 2, after: [ redis, database ], command: [ node, server.js ], ready: { tcp: 8001 } }
    user: { count: 2, after: [ server ], command: [ node, user.js ], ready: { tcp: 8000 } }

workload:
  nodes: user
  rate: 5
  add: curl -fsS -X POST localhost:8000/$SKEP_VALUE
  # A value counts as kept if a server has it in memory, or if the database has it.
  read: curl -fsS --fail-early -w '\n' server-1:8001 server-2:8001 database-1:5000
recovery: 12s
timeline:
  - { at: 2s, fault: { kind: crash, nodes: [ redis-1 ], for: 13s } }
failFast: true
