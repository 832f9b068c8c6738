#!/bin/sh
# Starts one sentinel. Two of them must agree that the primary has been silent for a second.

# The sentinel records the current primary in this file, so a restart must keep it.
config=$SKEP_DATA/sentinel.conf
if [ ! -e "$config" ]; then
  primary=${SKEP_PEERS%% *}
  # A sentinel looks for replicas only every ten seconds. If it started before them, it would have none to promote.
  until [ "$(redis-cli -h "$primary" info replication 2>&1 | grep -c state=online)" = 2 ]; do sleep 0.2; done
  cat >"$config" <<END
sentinel monitor store $primary 6379 2
sentinel down-after-milliseconds store 1000
sentinel failover-timeout store 2000
END
fi
exec redis-server "$config" --sentinel
