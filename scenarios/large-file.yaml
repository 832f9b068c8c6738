# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: large-file
question: Does a large file come closer to the theoretical minimum time than a small one?
description: >
  One seeder shares 16 MiB or 1 GiB with four leeches over links of 100 Mbit/s. The bound counts only payload, but
  the links also carry headers and protocol messages.

vary:
  - { name: 16-mib, set: { content.0.bytes: 16 MiB } }
  - { name: 1-gib }
repeats: 5
measure: [lastOverBound, downloadLast, seederUpload]

cluster: { bootstrap: 1, peers: 5, reportInterval: 5s, grace: 30s }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 100 Mbit/s, down: 100 Mbit/s } } }
content:
  - { name: image.bin, bytes: 1 GiB }

expect:
  downloads: { within: 3m }

sampleInterval: 5s
limit: 4m
