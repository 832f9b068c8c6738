name: memberlist-rejoin
question: Do the members of a memberlist cluster find each other again after a fault?
runners: [process]
setup: go build -o bin/member .
hunt: { nodes: app, recovery: 20s }

cluster:
  groups:
    app:
      count: 3
      command: [bin/member]
      env: { REJOIN: 0 }
      ready: { log: joined, within: 4m }

expect:
  metrics:
    - { metric: app.members, atLeast: 3 }
