name: gossipsub
question: What do mesh degree and churn do to reach, delay and duplicates?
description: |
  200 go-libp2p nodes in eight regions have eight neighbours on average. Gossipsub forwards each message to about D of them.
  With churn, about 20 nodes crash within 30 s, and each returns after about 10 s.
setup: CGO_ENABLED=0 go build -o bin/node .

cluster:
  groups:
    node:
      count: 200
      files: [bin]
      command: [bin/node]
      # Skep collects the last reports after the churn. Messages sent in that calm time would hide its effect.
      env: { D: 3, PUBLISHERS: 8, PUBLISH_SECONDS: 41, GOMAXPROCS: 1 }
      ready: { log: p2p }
network:
  topology: { random: 8 }
  latency:
    regions: [us-east-1, us-west-2, eu-west-1, eu-central-1, ap-south-1, ap-northeast-1, ap-southeast-2, sa-east-1]

# The nodes connect during the first 16 s.
messages: { nodes: node, within: 3s, warmUp: 18s }
for: 45s
recovery: 1s
sampleInterval: 2s

vary:
  cluster.groups.node.env.D: [3, 6]
  churn:
    none: {}
    crashes:
      timeline: [{ at: 14s, churn: { group: node, for: 30s, stay: 5m, returnAfter: 10s, leaveBy: crash } }]
measure: [delayMedian, delayP99, reach, duplicates]
repeats: 5
