name: farewell
cluster:
  groups:
    listener: { files: [farewell.py], command: [python3, -u, farewell.py], ready: { log: started } }
    talker: { count: 2, after: [listener], files: [farewell.py], command: [python3, -u, farewell.py], ready: { log: started } }
network: { latency: 10ms }
timeline:
  - { at: 2s, fault: { kind: crash, nodes: talker-1 } }
  - { at: 4s, leave: talker-2 }
recovery: 3s
