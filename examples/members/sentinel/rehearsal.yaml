name: sentinel-members
question: Does Redis Sentinel keep its data while it grows and shrinks?
cluster: cluster.yaml
update: { groups: { db: { count: 5 } } }
# Only the primary accepts writes.
workload:
  nodes: db
  add: redis-cli -e sadd values $SKEP_VALUE
  read: redis-cli -e smembers values
