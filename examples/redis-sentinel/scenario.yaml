# yaml-language-server: $schema=../../docs/reference/scenario.schema.json
name: redis-sentinel
question: How many acknowledged writes does Redis lose, when its primary is cut off together with a client?
measure: [lost]

cluster:
  reportInterval: 250ms
  groups:
    redis:
      count: 3
      build: .
      files: [redis.sh, sentinel.sh]
      command: sh sentinel.sh & exec sh redis.sh
      env: { MIN_REPLICAS: 0 }
      # A node is ready when its sentinel can reach enough others to replace the primary.
      ready: { command: redis-cli -p 26379 sentinel ckquorum store | grep -q 'OK 3' }

# Each node writes to its own server, so a primary that is cut off keeps its client. Replicas refuse the writes.
workload:
  nodes: redis
  add: redis-cli -e sadd values $SKEP_VALUE
  read: redis-cli -e smembers values
  # The study counts the losses, so they must not fail a run.
  promises: []
# The sentinels need about ten seconds to turn the old primary into a replica.
recovery: 15s

vary:
  - { name: default }
  - { name: min-replicas, set: { cluster.groups.redis.env.MIN_REPLICAS: 1 } }
repeats: 5

timeline:
  - { at: 2s, fault: { kind: partition, nodes: { highest: redis.isPrimary }, for: 8s } }

limit: 2m
sampleInterval: 250ms
expect:
  variants:
    - { metric: lost, of: min-replicas, atMost: 0.5, times: default }
