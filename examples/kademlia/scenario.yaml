name: kademlia
question: How do churn and the bucket size k change the success and the time of lookups?
setup: test -d lib || python3 -m pip install --quiet --target lib kademlia==2.2.3

cluster:
  groups:
    seed: &node
      count: 1
      files: [node.py, lib]
      command: [python3, node.py]
      env: { PYTHONPATH: lib, K: 8 }
      ready: { log: joined }
    dht: { <<: *node, count: 40, after: [seed] }

network:
  latency: { regions: [us-east-1, eu-west-1, ap-northeast-1] }

# The nodes store their keys in the first three seconds.
timeline:
  - { at: 3s, churn: { group: dht, for: 10s, stay: 15s, returnAfter: 4s, leaveBy: crash } }
recovery: 1s

vary:
  cluster.groups.dht.env.K: [8, 2]
  timeline.0.churn.stay: [120s, 15s]
repeats: 5

# The window is the time of the churn. Without it, the lookups after the churn would hide its effect.
measure:
  - { metric: dht.foundShare.mean, from: 3s, until: 13s, label: Found within 500 ms }
  - { metric: dht.lookupMs.p50, from: 3s, until: 13s, label: Median lookup }
  - { metric: dht.lookupMs.p95, from: 3s, until: 13s, label: "Lookup time, p95" }
