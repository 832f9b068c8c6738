# yaml-language-server: $schema=../../docs/reference/scenario.schema.json
name: small-swarm
question: Does a file get from one emulated instance to another?

cluster:
  bootstrap: 1
  peers: 2

content:
  - name: sample.bin
    bytes: 4 MiB
    seeders: 1

expect:
  downloads: { within: 2m }

limit: 5m
