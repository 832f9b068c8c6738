name: NAME
question: Does every replica have all entries of the log, once the faults are over?
hunt: { nodes: store, recovery: 3s, longest: 3s }

cluster:
  reportInterval: 250ms
  groups:
    # Replace these files and commands with your own program and a client for it.
    store: { count: 3, files: [NAME.mjs], command: [node, NAME.mjs], ready: { log: entries } }
    client: { after: [store], files: [NAME.mjs], command: [node, NAME.mjs], ready: { log: acknowledged } }

# A hunt judges these at the end of the recovery time. Add `holds: always` to a rule that must never break.
expect:
  metrics:
    - { metric: store.missing, atMost: 0 }
    - { metric: client.stalledMs, atMost: 2s }
