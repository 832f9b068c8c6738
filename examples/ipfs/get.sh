#!/bin/sh
# Fetches the origin's file, and reports the time. Wrong bytes fail the script, and so the run.
set -e
origin_tag() { jq -er ".[] | select(.group == \"origin\") | .tags.$1" "$SKEP_NODES"; }
until cid=$(origin_tag cid); do sleep 0.1; done

start=$(date +%s%3N)
ipfs get --progress=false --output ~/file "$cid"
end=$(date +%s%3N)

echo "$(origin_tag sha256)  $HOME/file" | sha256sum --check
echo "{\"observe\": {\"getMs\": $((end - start))}}"
