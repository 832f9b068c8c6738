# Sentinels find each other. Only the quorum must follow the size.
for m in $SKEP_MEMBERS; do
  [ $m = $SKEP_MEMBER ] || redis-cli -e -h $m -p 26379 sentinel set store quorum $(($(echo $SKEP_MEMBERS | wc -w) / 2 + 1)) || exit
done
