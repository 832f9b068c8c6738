# After the member has stopped. Each sentinel has its own list, and knows nobody after a reset, so they go in turn.
size=$(echo $SKEP_MEMBERS | wc -w)
for m in $SKEP_MEMBERS; do
  ask="redis-cli -e -h $m -p 26379 sentinel"
  knows() { $ask master store | grep -A1 -x num-other-sentinels | tail -1; }
  $ask set store quorum $((size / 2 + 1)) || exit
  [ "$(knows)" -lt $size ] || $ask reset store
  for try in $(seq 15); do [ "$(knows)" = $((size - 1)) ] && continue 2; sleep 1; done
  exit 1
done
