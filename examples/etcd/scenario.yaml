name: etcd-leader
question: How long until writes succeed again, when a partition cuts off etcd's leader?
measure: [longestOutage]

cluster:
  reportInterval: 250ms
  groups:
    store:
      count: 3
      build: .
      command: |
        for peer in $SKEP_PEERS; do members="$members${members:+,}$peer=http://$peer:2380"; done
        exec etcd --name $SKEP_ADDRESS --data-dir $SKEP_DATA/etcd --initial-cluster $members --pre-vote \
          --listen-peer-urls http://$SKEP_ADDRESS:2380 --initial-advertise-peer-urls http://$SKEP_ADDRESS:2380 \
          --listen-client-urls http://$SKEP_ADDRESS:2379 --advertise-client-urls http://$SKEP_ADDRESS:2379
      ready: { http: ':2379/health' }
      scrape: ':2379/metrics'
      metrics:
        isLeader: etcd_server_is_leader
        applied: etcd_server_proposals_applied_total

workload:
  nodes: store
  add: etcdctl --endpoints $SKEP_ADDRESS:2379 put k/$SKEP_VALUE 1
  read: etcdctl --endpoints $SKEP_ADDRESS:2379 get --prefix k/ --keys-only
  promises: [durable, linearizable]
recovery: 8s

timeline:
  - at: 3s
    when: { metric: store.isLeader.sum, atLeast: 1, atMost: 1 }
    fault: { kind: partition, nodes: { highest: store.isLeader }, from: store, for: 8s }

limit: 2m
sampleInterval: 250ms
expect:
  metrics:
    # etcd waits for one to two seconds before it elects a new leader.
    - { metric: longestOutage, atLeast: 800ms, atMost: 8s }
    - { metric: store.isLeader.sum, atLeast: 1, atMost: 1, holds: atEnd }
