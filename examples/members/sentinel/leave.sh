# Before the member stops: hand over, and fail until another node is the primary.
primary=$(redis-cli -e -p 26379 sentinel get-master-addr-by-name store) || exit
echo "$primary" | grep -qxF "$(getent hosts $SKEP_MEMBER | cut -d' ' -f1)" || exit 0
redis-cli -p 26379 sentinel failover store
exit 1
