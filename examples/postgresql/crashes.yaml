name: postgresql-crashes
question: Does PostgreSQL keep every acknowledged write through three crashes?

cluster:
  groups:
    store:
      build: .
      user: postgres
      files: [start.sh]
      env: { FSYNC: 'on' }
      command: [sh, start.sh]
      ready: { command: psql -h $SKEP_DATA -c 'select from log' }

workload:
  nodes: store
  add: psql -h $SKEP_DATA -c "insert into log values ('$SKEP_VALUE')"
  read: psql -h $SKEP_DATA -Atc 'select value from log'
recovery: 5s

timeline:
  - { at: 5s, every: 10s, until: 25s, fault: { kind: crash, nodes: store, for: 1s } }
