#!/bin/sh
# Starts one sentinel. Two of them must agree that the primary has been silent for a second.
cat >"$SKEP_DATA/sentinel.conf" <<END
sentinel monitor store ${SKEP_PEERS_REDIS%% *} 6379 2
sentinel down-after-milliseconds store 1000
sentinel failover-timeout store 2000
END
exec redis-server "$SKEP_DATA/sentinel.conf" --sentinel
