name: syncthing
question: Does every file reach every node of Syncthing, after a partition, a crash and a pause?

cluster:
  groups:
    store:
      count: 3
      build: .
      files: [start.sh]
      command: [sh, start.sh]
      ready: { log: Ready to synchronize }

workload:
  nodes: store
  add: touch $SKEP_DATA/shared/$SKEP_VALUE
  read: ls $SKEP_DATA/shared

timeline:
  - { at: 2s, fault: { kind: partition, nodes: store-1, for: 5s } }
  - { at: 10s, fault: { kind: crash, nodes: store-2, for: 5s } }
  - { at: 18s, fault: { kind: pause, nodes: store-3, for: 5s } }
