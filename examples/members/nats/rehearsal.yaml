name: nats-members
question: Does NATS JetStream keep a stream while it grows and shrinks?
cluster: cluster.yaml
update: { groups: { db: { count: 5 } } }
workload:
  nodes: db
  add: python3 -S jetstream.py add
  read: python3 -S jetstream.py read
