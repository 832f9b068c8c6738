name: redis-sentinel-hunt
question: Which faults make Redis Sentinel lose acknowledged writes?

cluster:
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
