name: rolling-upgrade
question: Does PySyncObj keep every acknowledged write during a rolling upgrade?
runners: [docker]

cluster:
  groups:
    store:
      count: 3
      build: { context: ../.., dockerfile: docker/Dockerfile, args: { VERSION: 0.3.12 } }
      ready: { tcp: 8000 }

workload:
  nodes: store
  add: curl -fsS -X POST $SKEP_ADDRESS:8000/$SKEP_VALUE
  read: curl -fsS $SKEP_ADDRESS:8000
recovery: 10s

timeline:
  - at: 5s
    upgrade:
      nodes: store
      build: { context: ../.., dockerfile: docker/Dockerfile, args: { VERSION: 0.3.14 } }

expect:
  metrics:
    - { metric: store.patchVersion, atLeast: 14 }
