# yaml-language-server: $schema=../../reference/scenario.schema.json
name: ring-size
question: Does a larger ring need longer to replace a frozen leader?

vary:
  cluster.bootstrap: [3, 9, 27]
measure: [healDetect, healElect]

cluster: { peers: 0 }
network: { latency: 10ms }
timeline:
  - { at: 2s, fault: { kind: pause, nodes: leader, for: 12s } }

expect:
  healed: { within: 1m }
limit: 2m
