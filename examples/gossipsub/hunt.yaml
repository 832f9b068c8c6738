name: gossipsub-hunt
question: Does every node get the messages again after a fault?
setup: CGO_ENABLED=0 GOOS=linux GOARCH=$SKEP_ARCH go build -o bin/node .
cluster:
  groups:
    node:
      count: 8
      files: [bin]
      command: [bin/node]
      env: { D: 3, PUBLISHERS: 8, MESSAGES: 10000 }
      ready: { log: p2p }
network: { topology: { random: 4 }, latency: 20ms }
messages: { nodes: node, within: 3s, warmUp: 23s, reach: 100% }
# A node redials every 5 s, but libp2p first waits after a failed dial.
recovery: 30s
