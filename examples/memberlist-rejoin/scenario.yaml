name: memberlist-rejoin
question: Do the members of a memberlist cluster find each other again after a fault?
setup: CGO_ENABLED=0 GOOS=linux GOARCH=$SKEP_ARCH go build -o bin/member .
hunt: { nodes: app }
recovery: 20s

cluster:
  groups:
    app:
      count: 3
      files: [bin]
      command: [bin/member]
      env: { REJOIN: 0 }
      ready: { log: joined, within: 4m }

expect:
  metrics:
    - { metric: app.members, atLeast: 3 }
