"""Kills the leader of the ring, and prints how the other nodes replace it."""

from skep_swarm import Cluster

STEPS = {"node-killed", "node-dead", "elected", "redeployment-accepted", "redeployment-complete"}

with Cluster.start(bootstrap=3, peers=0) as cluster:
    old = cluster.leader()["slot"]
    print(f"{old} is the leader. Killing it.")
    before = cluster.last_sequence()
    cluster.kill(old)
    killed_ms = cluster.wait_for("node-killed", after=before)["atMs"]

    for event in cluster.events(after=before, follow=True, timeout=120):
        if event["kind"] in STEPS:
            print(f"{(event['atMs'] - killed_ms) / 1000:6.2f} s  {event['kind']:22} {event.get('slot', '')}")
        if event["kind"] == "redeployment-complete" and event.get("slot") == old:
            break

    print(f"{old} has been replaced, and {cluster.leader()['slot']} is the leader.")
