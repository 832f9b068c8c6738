name: load
cluster:
  groups:
    receiver: { count: 1, files: [load.py], command: [python3, -u, load.py], ready: { log: started } }
    sender: { count: 1, files: [load.py], command: [python3, -u, load.py], ready: { log: started }, nat: port-restricted }
network:
  latency: 10ms
  links: { default: { up: 20 Mbit/s, down: 40 Mbit/s } }
timeline:
  - { at: 1s, fault: { kind: move, nodes: receiver-1 } }
recovery: 1s
expect:
  metrics: [{ metric: sender.done, atLeast: 1, within: 20s }]
