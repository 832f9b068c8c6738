#import "numbers.typ": *

= Limitations and threats to validity

*No real network.* Every run took place on one computer with two cores. Links were simulated or limited in software.
We did not measure Skep on AWS, behind real home routers or in the public DHT.

*Small, short swarms.* Most studies move a few megabytes between a few dozen peers with equal links. Start-up effects
weigh heavily there. Real swarms are larger, last longer and have unequal links, and choking matters more in them.

*What the simulator omits.* It has no processor time, no bottleneck shared between machines, and only NewReno for
congestion control. It always runs Skep's code, so it predicts nothing about other clients.

*Few runs, many comparisons.* Most variants have five to twenty runs. The intervals cover the variation between runs,
and not errors of the model. We did not adjust them for the number of comparisons. The reputation study is incomplete:
it plans twenty runs for each variant, and the appendix shows how many it has.

*A busy computer.* Other work ran during the studies on real processes and containers. This may have slowed them, and
clients that need more processor time may have suffered more. The studies also come from different commits.

*We wrote the attackers.* We also changed our policy and its scenario while we watched these attacks, and did not tune
the other policies. Our max-flow and EigenTrust are simplified versions, not their authors' programs. Tests of real
processes found further ways to gain upload, which `docs/reference/known-attacks.md` lists.

*Bootstrap nodes are trusted.* The ring tolerates crashes and silence, but not lies. A hijacked leader can have healthy
machines replaced, up to a budget.

= Findings

+ *Evidence matters more than the election.* An election takes a fraction of a second. A crash is known almost at once,
  but silence costs the whole grace period. A system should therefore use every proof of death that it can get.
+ *Elections need a fence.* A frozen or isolated leader cannot know that it was replaced. Terms, a lease and generations,
  all checked in one place, prevented a second leader or machine in every simulated run. The price is that healing stops without the control API,
  and that a very lossy path to it gets living nodes replaced.
+ *Leeches are easy to replace, but the only seeder is not.* Restarting half of the leeches cost little. Until the
  leeches hold every piece between them, the swarm needs a second seeder, or the first one must return with its disk.
+ *Reputation needs time.* It slows free riders, and dividing each witness's weight stops identities from multiplying
  credit. But it knows nothing in a new swarm, which is when Sybils gain most. Limits per network did more against them.
+ *Simulation comes close where timeouts or link rates set the time.* It does not where a machine's boot, shutdown
  or processor does.

= What succeeded, and what did not

#import "figures.typ": sheet
#figure(
  sheet(
    (auto, auto, 1fr), ([Planned feature], [Outcome], [Remark]),
    [BitTorrent with a DHT], [Works], [Exchanges files with five other clients, but is slower than three in a swarm],
    [A ring that heals itself], [Works], [In the simulator, on processes and in containers],
    [Lamport clocks], [Works], [They order the log; no decision depends on them],
    [Index nodes], [Works], [A hijacked index node can invent names],
    [Reputation against free riders], [Works], [Collusion removes most of the benefit],
    [Reputation against Sybils], [Goal missed], [Two to four times the planned limit in our studies],
    [Bans for corrupt data], [Partly], [The limit holds only with small pieces],
    [Repeatable experiments], [Works], [Runs repeat exactly only in the simulator],
    [Python bindings, browser playground], [Works], [Tested, but not measured in this report],
    [Deployment on AWS], [Unproven], [Passes tests against emulators only],
    [Warm spares], [Removed], [Too little gain for their code],
    [Use in the public network], [Unproven], [Has uTP, v2 torrents, web seeds and port mapping; tested only on private networks],
  ),
  caption: [The planned features.],
) <features>

@features sums up. The next steps follow from its lower half and from the results. Seeders should repeat fewer pieces
in short downloads. Peers should reconnect sooner after a partition. A new seeder should not commit its upload to the
first peers that connect. Above all, these studies should run on a real network.
