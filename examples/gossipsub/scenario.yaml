name: gossipsub
question: What do mesh degree and churn do to reach, delay and duplicates?
description: |
  160 go-libp2p nodes in eight regions have eight neighbours on average. Gossipsub forwards each message to about D of them.
  With churn, about 15 nodes crash within half a minute, and each returns after about 10 s.
setup: CGO_ENABLED=0 GOOS=linux GOARCH=$SKEP_ARCH go build -o bin/node .

cluster:
  groups:
    node:
      count: 160
      files: [bin]
      command: [bin/node]
      # The messages end with the churn. Messages in the calm time after it would hide its effect.
      env: { D: 3, PUBLISHERS: 8, MESSAGES: 17, GOMAXPROCS: 1 }
      ready: { log: p2p }
network:
  topology: { random: 8 }
  latency:
    regions: [us-east-1, us-west-2, eu-west-1, eu-central-1, ap-south-1, ap-northeast-1, ap-southeast-2, sa-east-1]

# The nodes connect during the first 20 s.
messages: { nodes: node, within: 3s, warmUp: 23s }
for: 50s
recovery: 1s
sampleInterval: 2s

vary:
  cluster.groups.node.env.D: [3, 6]
  churn:
    none: {}
    crashes:
      timeline: [{ at: 20s, churn: { group: node, for: 28s, stay: 5m, returnAfter: 10s, leaveBy: crash } }]
measure: [delayMedian, delayP99, reach, duplicates]
repeats: 5
