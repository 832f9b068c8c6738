name: pysyncobj
question: Does PySyncObj keep every acknowledged write, when its leader is cut off?
setup: test -d lib || python3 -m pip install --quiet --target lib pysyncobj==0.3.17
# On a faster link, a busy node may read all chunks of a snapshot at once, which hides the bug.
network: { latency: 20ms, links: { default: { down: 1 MB/s } } }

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

timeline:
  - at: 4s
    every: 10s
    until: 24s
    fault: { kind: partition, nodes: { highest: store.isLeader }, for: 6s }
