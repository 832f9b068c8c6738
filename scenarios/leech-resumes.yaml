# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: leech-resumes
question: How much time does a leech save if it keeps its disk after a crash?
description: >
  The only leech dies at 70 %. Its replacement starts with an empty disk or with the old one.

# On Kubernetes and AWS, a disk ends with its machine.
runners: [sim, process, docker]

vary:
  timeline.0.fault.disk: [lose, keep]
repeats: 5
measure: [downloadLast, seederUpload]

cluster: { bootstrap: 1, peers: 2 }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 2 Mbit/s, down: 8 Mbit/s } } }
content:
  - { name: image.bin, bytes: 4 MiB, pieceSize: 64 KiB }

timeline:
  - when: { metric: progress, of: peer-2, atLeast: 70% }
    fault: { kind: restart, nodes: peer-2, disk: keep }

expect:
  downloads: { within: 1m }
  variants:
    - { metric: downloadLast, of: disk=keep, atMost: 0.8, times: disk=lose }

limit: 3m
