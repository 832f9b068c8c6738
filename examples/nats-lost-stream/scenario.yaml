name: nats-lost-stream
question: Does NATS JetStream keep a stream that has three replicas?
runners: [process]
setup: |
  for v in 2.10.22 2.10.23; do
    [ -x bin/$v/nats-server ] || GOBIN=$PWD/bin/$v go install github.com/nats-io/nats-server/v2@v$v || exit
  done
hunt: { nodes: store, recovery: 20s }

cluster:
  groups:
    store:
      count: 3
      env: { VERSION: 2.10.22 }
      command: >
        exec bin/$VERSION/nats-server --jetstream --store_dir $SKEP_DATA --name $SKEP_SLOT --cluster_name store
        --cluster nats://$SKEP_ADDRESS:6222 --routes nats://store-1:6222,nats://store-2:6222,nats://store-3:6222
      ready: { tcp: 4222 }
    client: { after: [store], command: [python3, -u, client.py], ready: { log: streams, within: 2m } }

expect:
  metrics:
    - { metric: client.streams, atLeast: 1, holds: always }
    - { metric: client.stalledMs, atMost: 10s }
