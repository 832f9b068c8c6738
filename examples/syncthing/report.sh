#!/bin/sh
# Writes the time into this node's own file every second. Reports the age of the oldest copy of any node's file,
# and the highest such age so far.
mkdir -p "$SKEP_DATA/shared"
worst=0
while sleep 1; do
  now=$(date +%s)
  echo "$now" >"$SKEP_DATA/time" && mv "$SKEP_DATA/time" "$SKEP_DATA/shared/$SKEP_SLOT"
  set -- "$SKEP_DATA"/shared/store-*
  # The move must wait until the nodes are connected, or it would break nothing.
  [ $# -eq 3 ] || continue
  [ -n "$age" ] || echo 'has all files'
  oldest=$(sort -n "$@" | head -n 1)
  age=$(((now - oldest) * 1000))
  [ "$age" -le "$worst" ] || worst=$age
  echo "{\"metrics\": {\"ageMs\": $age, \"worstAgeMs\": $worst}}"
done
