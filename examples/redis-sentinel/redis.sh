#!/bin/sh
# Starts one Redis server. redis-1 is the first primary, and the others copy its data.

# Redis has no Prometheus endpoint, so this loop prints its role as a metric.
while sleep 0.25; do
  echo "{\"metrics\": {\"isPrimary\": $(redis-cli role 2>&1 | grep -cx master)}}"
done &

[ "$SKEP_SLOT" = redis-1 ] || set -- --replicaof "${SKEP_PEERS_REDIS%% *}" 6379
exec redis-server --dir "$SKEP_DATA" --protected-mode no --repl-diskless-sync-delay 0 \
  --min-replicas-to-write "$MIN_REPLICAS" --min-replicas-max-lag 1 "$@"
