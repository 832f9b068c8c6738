#import "numbers.typ": *

#set terms(separator: [*.* ])

= The problem

A server that sends a file to many computers needs time in proportion to their number. BitTorrent avoids this. It
cuts the file into pieces, and every downloader passes its pieces on. A peer with the whole file is a _seeder_, a
peer that still downloads is a _leech_, and together they form a _swarm_.

A swarm has no server, but it is not free of infrastructure. A new peer needs a _bootstrap node_, a known address
through which it joins the others. A user who has only a file's name needs an _index node_ to search. These
machines fail like any others. Peers can also cheat: they can take without giving, or pose as many peers.

This report asks three questions.

+ Can the bootstrap nodes replace their own dead members, quickly and without replacing living ones?
+ How do deaths, network partitions and cheating peers change the time of a download?
+ Can a simulator that runs the production code answer such questions as real processes would?

We built Skep to answer them. It contains a BitTorrent client, a self-healing cluster, a simulator and a tool for
repeated experiments, all in TypeScript. Its algorithms are known ones. The contribution is their combination in one
program, in which a reader can break any part and measure the result.

== The original goals <goals>

We set these goals before we built Skep. @outcomes says what became of each.

/ Torrents: Create torrents, seed them and download them, with a DHT instead of a central tracker.
/ A healing ring: The bootstrap nodes watch each other, elect a leader and replace dead members.
/ Index and search: Replicated index nodes let users find a torrent by its name, and survive the loss of a replica.
/ Reputation: Peers that upload get better service, and cheating stays within the limits of @limits.
/ Tests of dying nodes: Repeatable experiments show what happens when seeders, leeches and bootstrap nodes die.
/ Deployment: The same cluster runs in Docker and on AWS.
/ Interfaces: Users control it from Python, and watch it in a graphical interface (GUI).

= Previous work

*BitTorrent.* Cohen introduced two rules @cohen. A leech fetches the rarest piece first. It uploads only to the few
peers that send it the most, and to one random peer; refusing the others is called _choking_. Legout et al. measured
real swarms and found these rules sufficient for good piece diversity and fair exchange @legout. They do not stop a
determined cheater, however. BitThief downloads without uploading @bitthief, and BitTyrant gains by uploading just
enough @bittyrant. Levin et al. explain choking as an auction, and propose to share upload in proportion to
contributions @propshare. Qiu and Srikant give a fluid model of a swarm's population @qiu. Kumar and Ross give the
minimum time for distributing a file @kumar, which we use as a yardstick.

*Finding peers.* Kademlia is a distributed hash table (DHT) in which a lookup takes a logarithmic number of steps
@kademlia. BitTorrent's public DHT is a variant of it @bep5, with millions of nodes @wang-size. Jimenez et al. cut
its median lookup time to a fraction of a second, with changes that stay compatible @jimenez. Wang and
Kangasharju observed fake identities attacking it @wang-sybil.

*Detecting failures.* In an asynchronous network, a slow process cannot be told from a dead one, so a failure
detector can be wrong @chandra. SWIM keeps the cost per member constant. Each member probes another, asks others to
try before it gives up, and spreads suspicions on the probes themselves @swim. Lifeguard reduces SWIM's false alarms,
because a member that is slow itself becomes more patient @lifeguard. Spreading news between random pairs goes back
to the epidemic algorithms of Demers et al. @demers.

*Agreeing on a leader.* Raft divides time into numbered _terms_. Each member votes once per term, so a term has at
most one leader @raft. A _lease_ is a right that expires unless its holder renews it @leases. Lamport's logical
clocks order events by cause and effect, without synchronised time @lamport.

*Reputation.* EigenTrust computes one global trust value per peer from everyone's ratings @eigentrust. BarterCast,
built for the Tribler client @tribler, instead lets each peer compute a maximum flow over the transfers that it has
heard of @bartercast. One-hop reputations ask only shared acquaintances @onehop. All face the _Sybil attack_, in which
one attacker runs many identities @sybil. Seuken and Parkes show that accounting with transitive trust cannot be fully
Sybil-proof under their assumptions @seuken. MeritRank aims only to bound the attacker's gain @meritrank,
and so does Skep.

*Testing distributed systems.* Testground runs test plans for peer-to-peer software on processes, containers and
clusters @testground. Jepsen injects faults into real databases and checks their histories @jepsen. Both run in real
time, so a run cannot be repeated exactly. Mininet emulates hosts and switches with Linux network namespaces @mininet.
Shadow runs unmodified Linux programs on a simulated network @shadow.
FoundationDB was written for deterministic simulation: one random seed decides every event, so a failure can be
replayed @foundationdb. Antithesis does the same for any program, with a hypervisor @antithesis. Skep follows FoundationDB, and adds Testground's idea of one experiment for several runners.
