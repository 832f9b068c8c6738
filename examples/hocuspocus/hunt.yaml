name: hocuspocus
question: Does Hocuspocus store every confirmed edit, if only Redis has trouble?
runners: [process]
setup: test -d node_modules || npm ci
hunt: { nodes: redis, longest: 25s }

cluster:
  groups:
    redis: { command: redis-server --protected-mode no --save '' --dir $SKEP_DATA, ready: { tcp: 6379 } }
    database: { command: [node, database.js], ready: { tcp: 5000 } }
    server: { count: 2, after: [redis, database], command: [node, server.js], ready: { tcp: 8001 } }
    user: { count: 2, after: [server], command: [node, user.js], ready: { tcp: 8000 } }

workload:
  nodes: user
  rate: 5
  add: curl -fsS -X POST localhost:8000/$SKEP_VALUE
  # A value counts as kept if a server has it in memory, or if the database has it.
  read: curl -fsS --fail-early -w '\n' server-1:8001 server-2:8001 database-1:5000
recovery: 12s
