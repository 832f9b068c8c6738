name: nats-lost-stream
question: Does NATS JetStream keep a stream that has three replicas?
setup: |
  export CGO_ENABLED=0 GOOS=linux GOARCH=$SKEP_ARCH GOMODCACHE=$(go env GOMODCACHE)
  for v in 2.10.22 2.10.23; do
    [ ! -e bin/$v/for-$SKEP_ARCH ] || continue
    rm -rf bin/$v
    # For another architecture, Go chooses a subfolder.
    GOPATH=$PWD/bin/$v go install github.com/nats-io/nats-server/v2@v$v
    mv "$(find bin/$v -name nats-server)" bin/$v
    touch bin/$v/for-$SKEP_ARCH
  done
hunt: { nodes: store }
recovery: 20s

cluster:
  groups:
    store:
      count: 3
      files: [bin]
      env: { VERSION: 2.10.22 }
      command: >
        exec bin/$VERSION/nats-server --jetstream --store_dir $SKEP_DATA --name $SKEP_SLOT --cluster_name store
        --cluster nats://$SKEP_ADDRESS:6222 --routes nats://store-1:6222,nats://store-2:6222,nats://store-3:6222
      ready: { tcp: 4222 }
    client: { after: [store], files: [client.py], command: [python3, -u, client.py], ready: { log: streams, within: 2m } }

expect:
  metrics:
    - { metric: client.streams, atLeast: 1, holds: always }
    - { metric: client.stalledMs, atMost: 10s }
