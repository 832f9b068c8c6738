#import "figures.typ": *

= Limitations and threats to validity

*No real network.* Every run took place on one computer with two cores, including those on Kubernetes. Links were simulated
or limited in software. We did not measure Skep on AWS, behind real home routers or in the public DHT.

*Small, short swarms.* Most studies move a few megabytes between a few dozen peers with equal links. Start-up effects
weigh heavily there. Real swarms are larger, last longer and have unequal links, and choking matters more in them. We
tuned our scheduler on such short swarms, and left the other clients at their defaults.

*What the simulator omits.* It has no processor time, no bottleneck shared between machines, and only NewReno for
congestion control. It always runs Skep's code, so it predicts nothing about other clients.

*Few runs, many comparisons.* Most variants have five or ten runs. The intervals cover the variation between runs,
and not errors of the model. We did not adjust them for the number of comparisons.

*We wrote the attackers.* We also changed our policy and its scenario while we watched these attacks, and we measured them
only in the simulator. Our max-flow and EigenTrust are simplified, and we did not tune them.
`docs/how-to/use-reputation.md` lists further ways to gain upload.

*Bootstrap nodes are trusted.* The ring tolerates crashes and silence, but not lies. A hijacked leader can have healthy
machines replaced, up to a budget.

= Findings

+ *Evidence matters more than the election.* An election takes a fraction of a second. A crash is known almost at once,
  but silence costs the whole grace period. A system should therefore use every proof of death that it can get.
+ *Elections need a fence.* A frozen or isolated leader cannot know that it was replaced. Terms, a lease and generations,
  all checked in one place, prevented a second leader or machine in every simulated run. The price is that healing stops
  without the control API.
+ *The seeder's first copy sets the pace.* A swarm comes close to the bound when the seeder repeats no piece. Until that
  copy is complete, the swarm cannot survive without the seeder or its disk.
+ *Reputation needs time.* It slows free riders, and bounds what many identities gain. But it knows nothing in a new
  swarm, and peers that collude or change their address escape part of it.
+ *Simulation comes close where timeouts or link rates set the time.* It does not where a machine's boot, shutdown
  or processor does.

= What succeeded, and what did not

#let cost(at) = [#dollars(data.costs.at(at).perHour) for #data.costs.at(at).peers peers]
#figure(
  sheet(
    (auto, auto, 1fr), ([Goal], [Outcome], [Remark]),
    [Torrent creation, seeding], [Works], [Exchanges files with other clients (@clients); tested only on private networks],
    [The healing ring], [Works], [Measured in the simulator, on processes and on Kubernetes],
    [Index replicas], [Works], [They survive the loss of every disk, one after the other],
    [Search], [Works], [Tested, but not measured here; a hijacked index node can invent names],
    [Reputation], [Partly], [Slows free riders and Sybils, but the runs do not confirm every limit (@limits)],
    [Tests of dying nodes], [Works], [Runs repeat exactly only in the simulator],
    [Docker], [Works], [Runs the comparison of clients, and a cluster from a Compose file],
    [AWS], [Unproven], [
      Passes tests against emulators only (@deployment). `skep aws cost` estimates an hour at #cost(0) and #cost(1).
    ],
    [Python, GUI], [Works], [Bindings, a dashboard and a playground in the browser; tested, but not measured here],
  ),
  caption: [The original goals of @goals.],
) <outcomes>

@outcomes sums up. Skep also differs from those goals in five ways.

- *The ring does not replace machines itself.* Its leader asks the control API. A ring alone cannot stop a frozen leader from
  acting, and cannot recover when most members are dead.
- *Reputation is local.* A node weighs only its own counts and its neighbours' reports. A global score needs every peer's
  reports, which an open swarm cannot collect.
- *The experiments ran in a simulator, and not on AWS.* We had no account. Simulated runs also repeat exactly, and cost nothing.
- *The GUI is a web page, and Python drives the `skep` command.* Both therefore use the same code as every other user.
- *Skep runs other programs, and runs on Kubernetes.* We had not planned this. The tools that deploy, break and measure our
  swarm turned out to need nothing from BitTorrent.

The next steps follow from the results. The scheduler should come closer to the bound in large swarms. Reputation needs an
answer to collusion and to changing addresses. Above all, these studies should run on a real network.
