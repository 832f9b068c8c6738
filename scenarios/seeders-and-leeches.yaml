# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: seeders-and-leeches
question: How do seeders, leeches and a dying seeder change download times?
description: >
  One, two or four seeders share a file with 8 or 16 leeches. In half of the runs, the first seeder dies
  when the leeches have 30 % of the file. Its replacement keeps the disk, but needs 15 s to boot.

# On Kubernetes and AWS, a disk ends with its machine.
runners: [sim, process, docker]

vary:
  content.0.seeders: [1, 2, 4]
  content.0.leeches: [8, 16]
  seeder:
    lives: { timeline: [] }
    dies: {}
repeats: 6
measure: [downloadMedian, downloadLast]

cluster: { bootstrap: 1, peers: 20 }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 2 Mbit/s, down: 8 Mbit/s } } }
content:
  - { name: image.bin, bytes: 4 MiB, pieceSize: 64 KiB }

timeline:
  - when: { metric: progress, atLeast: 30% }
    fault: { kind: restart, nodes: peer-1, disk: keep }

expect:
  downloads: { within: 2m }
  variants:
    - { metric: downloadMedian, of: 'seeders=4,leeches=8,seeder=lives', atMost: 0.9,
        times: 'seeders=1,leeches=8,seeder=lives' }
    - { metric: downloadMedian, of: 'seeders=1,leeches=8,seeder=dies', atLeast: 1.1,
        times: 'seeders=1,leeches=8,seeder=lives' }

limit: 3m
sim: { boot: { min: 15s, max: 15s } }
