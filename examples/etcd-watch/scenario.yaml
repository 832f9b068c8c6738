name: etcd-watch
question: Does a watch in etcd deliver each revision once, and in order?
hunt: { nodes: store }
recovery: 20s

cluster:
  groups:
    store:
      count: 3
      build: .
      env: { ETCD_SNAPSHOT_COUNT: 100 }
      command: |
        etcd --version | grep -q 3.4.23 || { echo 'This example needs etcd 3.4.23. Install it from Debian 12.'; exit 1; }
        for peer in $SKEP_PEERS; do members="$members${members:+,}$peer=http://$peer:2380"; done
        exec etcd --name $SKEP_ADDRESS --data-dir $SKEP_DATA/etcd --initial-cluster $members --pre-vote \
          --listen-peer-urls http://$SKEP_ADDRESS:2380 --initial-advertise-peer-urls http://$SKEP_ADDRESS:2380 \
          --listen-client-urls http://$SKEP_ADDRESS:2379 --advertise-client-urls http://$SKEP_ADDRESS:2379 \
          --logger zap --log-level error
      ready: { http: ':2379/health', within: 4m }
    client: { after: [store], files: [client.js], command: [node, client.js], ready: { log: writes } }

expect:
  metrics:
    - { metric: client.backwards, atMost: 0, holds: always }
    - { metric: client.stalledMs, atMost: 10s }
