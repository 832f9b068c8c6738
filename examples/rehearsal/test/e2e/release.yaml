name: rehearsal
question: Does PySyncObj keep every acknowledged write during a rolling update and its rollback?
runners: [docker]

cluster:
  groups:
    store:
      count: 3
      build: { context: ../.., dockerfile: docker/Dockerfile, args: { VERSION: 0.3.12 } }
      ready: { tcp: 8000 }

update:
  groups:
    store:
      build: { args: { VERSION: 0.3.14 } }

workload:
  nodes: store
  add: curl -fsS -X POST $SKEP_ADDRESS:8000/$SKEP_VALUE
  read: curl -fsS $SKEP_ADDRESS:8000
recovery: 10s
