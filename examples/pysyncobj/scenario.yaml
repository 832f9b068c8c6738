name: pysyncobj
question: Does PySyncObj keep every acknowledged write, when its leader is cut off?
setup: test -d lib || python3 -m pip install --quiet --target lib pysyncobj==0.3.17
network: { latency: 20ms }

cluster:
  groups:
    store:
      count: 3
      build: .
      files: [server.py, lib]
      env: { PYTHONPATH: lib }
      command: [python3, server.py]
      ready: { tcp: 8000 }

workload:
  nodes: store
  add: curl -fsS -X POST $SKEP_ADDRESS:8000/$SKEP_VALUE
  read: curl -fsS $SKEP_ADDRESS:8000
recovery: 10s

# One of the three is the leader when its partition begins.
timeline:
  - { at: 4s, fault: { kind: partition, nodes: store-1, for: 6s } }
  - { at: 14s, fault: { kind: partition, nodes: store-2, for: 6s } }
  - { at: 24s, fault: { kind: partition, nodes: store-3, for: 6s } }
