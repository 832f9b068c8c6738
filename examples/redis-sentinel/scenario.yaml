# yaml-language-server: $schema=../../docs/reference/scenario.schema.json
name: redis-sentinel
question: How many acknowledged writes does Redis lose, when its primary is cut off together with a client?
measure: [client.lost]

cluster:
  reportInterval: 250ms
  groups:
    redis:
      count: 3
      files: [redis.sh]
      command: sh redis.sh
      env: { MIN_REPLICAS: 0 }
      # A replica is ready when it has copied the primary's data.
      ready: { command: "redis-cli role | grep -qx 'master\\|connected'" }
    sentinel:
      count: 3
      after: [redis]
      files: [sentinel.sh]
      command: sh sentinel.sh
      # A sentinel is ready when it can reach enough others to replace the primary.
      ready: { command: redis-cli -p 26379 sentinel ckquorum store | grep -q 'OK 3' }
    client:
      after: [sentinel]
      files: [client.py]
      command: [python3, client.py]
      ready: { log: acknowledged }

vary:
  - { name: default }
  - { name: min-replicas, set: { cluster.groups.redis.env.MIN_REPLICAS: 1 } }
repeats: 5

timeline:
  - { at: 2s, fault: { kind: partition, nodes: [{ highest: redis.isPrimary }, client], for: 8s } }

for: 30s
limit: 2m
sampleInterval: 250ms
expect:
  metrics:
    # The count of lost writes is final only when the client has moved to the new primary.
    - { metric: client.failovers, atLeast: 1, within: 1m }
    - { metric: redis.isPrimary.sum, atLeast: 1, atMost: 1, holds: atEnd }
    - { metric: client.lost, atLeast: 1 }
  variants:
    - { metric: client.lost, of: min-replicas, atMost: 0.5, times: default }
