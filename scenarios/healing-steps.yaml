# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: healing-steps
question: How long does each step of a healing take?
description: >
  A ring of five loses a random member, its leader or all members. They crash, or they freeze as a hung machine
  would.

vary:
  - { name: member-crashes, set: { timeline.0.fault.nodes: { some: 1, of: bootstrap } } }
  - { name: leader-crashes }
  - { name: all-crash, set: { timeline.0.fault.nodes: bootstrap } }
  - name: member-freezes
    set: { timeline.0.fault: { kind: pause, nodes: { some: 1, of: bootstrap }, for: 12s } }
  - { name: leader-freezes, set: { timeline.0.fault: { kind: pause, nodes: leader, for: 12s } } }
  - { name: all-freeze, set: { timeline.0.fault: { kind: pause, nodes: bootstrap, for: 40s } } }
repeats: 10
measure: [healDetect, healElect, healReplace, healJoin]

cluster: { bootstrap: 5, peers: 2 }
network: { latency: 10ms }
timeline:
  - { at: 2s, fault: { kind: crash, nodes: leader } }

expect:
  healed: { within: 1m }
  metrics:
    - { metric: redeployments, atLeast: 1 }
limit: 2m

# Replacing a machine can take 6 minutes at the estimated speeds of EC2.
byRunner:
  aws: { expect.healed.within: 7m, limit: 8m }
