#import "figures.typ": *

= Design

A cluster has one _control API_ and many nodes (@parts). Each node fills a _slot_: a role and a number that outlive
the machine. The slot's _generation_ counts its machines. A _launcher_ starts and stops machines, and is the main part
that differs between the five runners: the simulator, local processes, Docker, Kubernetes and AWS. A node can also run
any other program, which Skep starts, breaks and measures in the same way (@etcd).

#figure(parts, caption: [The parts of a cluster. File data flows between peers, and does not need the control API.]) <parts>

== Three choices

*All input and output goes through one interface.* Only the _Host_ touches clocks, random numbers, sockets and disks.
One Host uses the operating system, and another simulates all four. Both pass the same tests. The protocol code
cannot tell them apart, so the simulator runs the product itself and not a model of it.

*The ring detects, but the control API decides.* The bootstrap nodes form a _ring_ and watch each other, because they
see the network as peers do. The control API holds the only record of who may act. This gives up availability: healing
waits while the control API is away. In return, Skep needs no replicated log.

*Decide, commit, then act.* Each decision is a pure function of the stored state and a request. The store commits the
result only if the state is unchanged. Starting or stopping a machine is itself a stored row, so a control API that
crashes continues where it stopped.

== How nodes communicate

*DHT.* Peers find each other through BitTorrent's DHT @bep5, which they enter through the bootstrap nodes. A seeder
stores its address at the nodes closest to the torrent's hash, and a leech asks those nodes. Downloads use the standard
wire protocol, so other clients can take part (@clients). Outside a cluster, Skep also uses what the open network
needs: trackers, peer exchange, encryption, uTP, port mapping, web seeds and v2 torrents. The scenarios use none of these,
except for a tracker when other clients take part.

*Heartbeats.* Twice per second, each ring member pings its successor and one other member. Without an answer, it asks
three others to try, as in SWIM. Every node also reports to the control API, by default every #setting("reportIntervalMs").
The answer holds all commands that apply to the node, so a lost answer does no harm.

*Gossip.* Suspicions and deaths travel inside the pings, and members compare their whole state from time to time.
Each pair of members shares a key that authenticates their messages. Messages also carry a Lamport timestamp. Skep
uses it to sort the cluster's log, but never to decide anything.

*Index replication.* A seeder announces its torrent to two index nodes. Each index node numbers its changes, and asks
the others in turn for the changes after the last number that it saw. Two versions of a row differ only in the time
of the last announcement, and the later one wins. The index is therefore a conflict-free replicated data type @crdt,
and needs no leader.

== The scheduler

A swarm is fastest when the seeder sends each piece once, and every leech passes it on at once. Skep's scheduler aims
at that with ordinary BitTorrent messages. A seeder suggests each unsent piece to one peer, and holds back second copies
until it has sent the first. A leech keeps its queue of requests as short as the link's delay allows, because a long
queue ties it to pieces that others may soon have. Each peer uploads to only a few others at a time, so that a piece
arrives whole and can travel on. A user's _strategy_ can replace these rules. The strategy _textbook_ has only Cohen's.

== Fault tolerance

A machine counts as dead for one of two reasons. _Evidence_ acts at once: the launcher saw the machine exit, or its
port refuses connections. _Silence_ must last for a grace period, by default #setting("graceMs"), because the machine
may only be slow. During that time, a living member can refute the suspicion.

If the dead member was the leader, the others elect a new one as in Raft. An election alone is not enough: an old
leader that was only frozen may wake up and still believe that it leads. So the winner must also get a lease of
#setting("leaseMs") from the control API, which grants it only for a higher term and rejects requests from older terms.

The leader then asks for a replacement. The control API raises the slot's generation, which _fences_ the old machine:
its reports and requests are rejected from then on. The launcher confirms that the old machine is gone before it
starts the new one. Each launch has a token, so a repeated request cannot create a second machine.

If most of the ring is dead, no election can succeed. The control API's _watchdog_ then takes the lease and replaces
the members itself. Without evidence of their deaths, it first waits #setting("watchdogMs").

== Reputation

Choking cannot guide a seeder, which receives nothing. So each peer tells its neighbours what share of its download
came from each other peer. A node then gives peer $c$ the priority

$ p(c) = r(c) + 1/2 sum_(b != c) r(b) dot s_b (c), $

where $r(b)$ counts the verified bytes that the node received from $b$, and $s_b (c)$ is the share that $b$ reports for
$c$. A witness's shares add up to one, so naming more identities only divides the same credit. A seeder has no
$r(b)$, and gives each network prefix one small vote instead.

A second defence needs no reports. Addresses are cheap, but networks are not, so a node treats each network prefix as one
group. A group gets a second upload slot only when every group has one, unless its peer sends data. When all
connections are taken, a newcomer displaces a peer of the largest group.

== Deployment <deployment>

One container image holds the node and the control API. On one computer, Skep starts a container for each machine. A Compose
file starts the same cluster without the `skep` command. On Kubernetes, a Helm chart installs the control API, which starts
a pod for each machine. No Kubernetes controller restarts these pods, because healing is the ring's job.

On AWS, `cdk deploy` creates one CloudFormation stack, and `cdk destroy` removes it (@aws). Each node has its own EC2 instance.
The control API has no right to launch or terminate instances. It calls Lambda functions, which can act only on instances
with the deployment's tag. A stolen control API therefore cannot touch the rest of the account's instances. Every deployment
can have a time to live, which a scheduled function enforces even if all other parts have failed.

#figure(aws-parts, kind: image, caption: [The parts of a deployment on AWS.]) <aws>

#let rolled = studies.update.rows.first()
*Rolling updates.* Each machine has a _revision_: what it was launched with. After a second `cdk deploy`, the control API replaces
the outdated machines through the same steps as dead ones. Bootstrap nodes go one at a time with the leader last, and peers go in
batches. The update never takes the last copy of a torrent. If a new machine fails, it stops, and CloudFormation rolls back. One
simulated update at the estimated speeds of EC2 replaced #rolled.launched machines in #marked("update")[#calc.round(rolled.seconds / 60)~minutes].
#claim(rolled.state == "complete" and rolled.failedLookups == 0)[All #rolled.lookups lookups during that time found the file.]

*Nodes with data.* A user's program keeps its disk, its address and its secrets when Skep replaces its machine. The disks outlast
the stack, and snapshots can take their place. A _rehearsal_ performs an update and its rollback on a cluster of its own. Its workload
shows whether either loses acknowledged writes. A group can also open ports to outsiders, at addresses that outlive their machines.

*Quorums and upgrades.* A program such as etcd keeps its own list of members. Skep runs the user's commands to add or remove one
member at a time, and stores each step, so that the change survives a crash. An upgrade of Skep itself replaces only the control
API. The programs keep their processes, because the new control API also serves the agents of earlier releases.

*Tests on the nodes.* Every node can test its ring, its DHT, a transfer, its disk and its clock. A user can also send a script
in shell, Python or TypeScript. The control API gives it to all nodes as a command, and collects one verdict. On AWS, the
function `run-tests` starts both kinds of test.

*Only emulators have tested AWS,* because we had no account. The tests run the real CDK command, functions and image, with
containers in place of instances. They deploy a cluster, replace its nodes and its control API, update it, and destroy it. The emulator applies
permissions and security groups as AWS's documents describe them. It cannot show real quotas or boot times. Docker, Compose and Kubernetes ran
for real.

= Method

A _scenario_ is a file that describes a cluster, its links, its content and a timeline of faults. A _study_ repeats each
variant of a scenario with consecutive random seeds. The appendix lists the studies. A small mark
such as \[#source("fidelity")\] after a number names its study.

*Statistics.* The peers of one swarm affect each other, so each run gives one value per metric. We report the median
over the runs. Brackets hold its 95~% bootstrap interval, widened for small samples as Hesterberg advises @hesterberg.
With five runs, this interval is about the range of the runs. Downloads that do not finish count as the slowest.

*Runners.* The simulator models link rates, latency, loss, TCP's congestion control and disks, but not processor time.
The process runner starts each node as a process on one computer, and delays and limits its traffic in user space. The
comparison of clients runs in Docker, with limits in the kernel. Our Kubernetes cluster has two nodes, both on the same
computer. Unless we say otherwise, a study is simulated, and one seeder shares #given("scenarios/partition.yaml", "4 MiB")
over links that upload #given("scenarios/partition.yaml", "2 Mbit/s").

*Safety.* Every simulated run also checks invariants, for example that no slot has two machines and no term has two
leaders. To test the checks, the test suite plants bugs, and requires a search over random faults to find each one.

== Does the simulator agree with real machines? <fidelity>

#include "fidelity.typ"
