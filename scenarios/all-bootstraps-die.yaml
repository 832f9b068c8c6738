# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: all-bootstraps-die
question: Does the cluster recover if all bootstrap nodes die?
description: >
  All three bootstrap nodes crash or freeze. No leader is left, so the control API's watchdog must replace
  the ring. Two peers join during the outage.

vary:
  - { name: crash }
  - { name: freeze, set: { timeline.0.fault: { kind: pause, nodes: bootstrap, for: 40s } } }
repeats: 5
measure: [healDetect, healReplace, downloadLast]

cluster: { bootstrap: 3, peers: 6 }
network:
  latency: 10ms
  links: { byRole: { peer: { up: 2 Mbit/s, down: 8 Mbit/s } } }
content:
  - { name: image.bin, bytes: 4 MiB, pieceSize: 64 KiB }

timeline:
  - { at: 3s, fault: { kind: crash, nodes: bootstrap } }
  - { at: 5s, join: { count: 2 } }

expect:
  downloads: { within: 2m }
  healed: { within: 1m }
  metrics:
    - { metric: redeployments, atLeast: 3, atMost: 3 }

limit: 3m

# Replacing a machine can take 6 minutes at the estimated speeds of EC2.
# Frozen nodes may wake before that. The expectation `healed` still requires a replacement for each crashed node.
byRunner:
  aws:
    expect.downloads.within: 8m
    expect.healed.within: 7m
    expect.metrics.0.atLeast: 1
    limit: 9m
