#!/bin/sh
# Starts one Redis server. redis-1 is the first primary, and the others copy its data.

# Redis has no Prometheus endpoint, so this loop prints its role as a metric.
while sleep 0.25; do
  echo "{\"metrics\": {\"isPrimary\": $(redis-cli role 2>&1 | grep -cx master)}}"
done &

# Redis records its role in this file, so a restart must keep it.
config=$SKEP_DATA/redis.conf
if [ ! -e "$config" ]; then
  touch "$config"
  [ "$SKEP_SLOT" = redis-1 ] || echo "replicaof ${SKEP_PEERS%% *} 6379" >"$config"
fi
exec redis-server "$config" --dir "$SKEP_DATA" --appendonly yes --protected-mode no --repl-diskless-sync-delay 0 \
  --min-replicas-to-write "$MIN_REPLICAS" --min-replicas-max-lag 1
