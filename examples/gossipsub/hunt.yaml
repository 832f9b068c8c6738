name: gossipsub-hunt
question: Does every node get the messages again after a fault?
setup: CGO_ENABLED=0 go build -o bin/node .
cluster:
  groups:
    node:
      count: 8
      files: [bin]
      command: [bin/node]
      env: { D: 3, PUBLISHERS: 8, PUBLISH_SECONDS: 3600 }
      ready: { log: p2p }
network: { topology: { random: 4 }, latency: 20ms }
messages: { nodes: node, within: 3s, warmUp: 18s, reach: 100% }
# A node redials within 16 s, but libp2p first waits after a failed dial.
recovery: 30s
