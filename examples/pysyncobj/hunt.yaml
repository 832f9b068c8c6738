name: pysyncobj-hunt
question: Does PySyncObj keep every acknowledged write?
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
