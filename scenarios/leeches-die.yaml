# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: leeches-die
question: What does it cost if half of the leeches crash in the middle of their download?
description: >
  Four of eight leeches crash when the swarm has half of the file. Their replacements keep the disks or lose them.

# On Kubernetes and AWS, a disk ends with its machine.
runners: [sim, process, docker]

vary:
  - { name: none, set: { timeline: [] } }
  - { name: keep }
  - { name: lose, set: { timeline.0.fault.disk: lose } }
repeats: 10
measure: [downloadLast, seederUpload]

cluster: { bootstrap: 1, peers: 9 }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 2 Mbit/s, down: 8 Mbit/s } } }
content:
  - { name: image.bin, bytes: 4 MiB, pieceSize: 64 KiB }
timeline:
  - when: { metric: progress, atLeast: 50% }
    fault: { kind: restart, nodes: [peer-2, peer-3, peer-4, peer-5], disk: keep }

expect:
  downloads: { within: 2m }
limit: 3m
