name: store-members
question: Does etcd keep its data while it grows, loses a disk and shrinks?
cluster: store.yaml
update: { groups: { db: { count: 5 } } }
loseDisk: db-2
workload:
  nodes: db
  add: etcdctl put test/$SKEP_VALUE 1
  read: etcdctl get --prefix test/ --keys-only
