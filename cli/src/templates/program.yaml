name: NAME
question: Does every replica have all acknowledged values, once the faults are over?
hunt: { longest: 3s }

cluster:
  reportInterval: 250ms
  groups:
    # Replace the file and the command with your own program.
    store: { count: 3, files: [NAME.mjs], command: [node, NAME.mjs], ready: { tcp: 7000 } }

# Each node runs these commands many times, so they must start quickly. They must also fail after an error.
# For a server with HTTP, write something like: curl -fs -d $SKEP_VALUE $SKEP_ADDRESS:7000
workload:
  nodes: store
  add: bash -c 'exec 3<>/dev/tcp/$SKEP_ADDRESS/7000 && echo $SKEP_VALUE >&3 && grep -q stored <&3'
  read: cat $SKEP_DATA/log
recovery: 5s
