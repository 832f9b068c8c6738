name: ipfs
question: How long does `ipfs get` take, with and without NAT?
setup: sh make-key.sh

vary:
  - { name: open, set: { cluster.groups.home.nat: null } }
  - { name: behind-nat }
repeats: 5
measure: [home.getMs.p50, origin.sentBytes.sum, home.sentBytes.sum]

cluster:
  shaping: kernel
  groups:
    origin: &kubo
      files: [start.sh, add.sh, get.sh, swarm.key]
      command: [sh, start.sh]
      ready: { log: Daemon is ready }
    home: { <<: *kubo, count: 8, nat: symmetric, after: [origin] }
network:
  latency: 20ms
  links: { default: { up: 20 Mbit/s } }

timeline:
  - { at: 0s, script: { nodes: origin, command: sh add.sh } }
  - { at: 10s, script: { nodes: home, command: sh get.sh, limit: 1m } }
recovery: 2s
