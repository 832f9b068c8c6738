#import "figures.typ": *

= Results

== A swarm against a single server

#let crowds = (1, 4, 16, 64)
#let crowd(from, leeches, metric: "leechesDownload") = ("swarm-size", "source=" + from + ",leeches=" + str(leeches), metric)
#let growth(from) = factor(median(..crowd(from, 64)) / median(..crowd(from, 1)))
@sizes shows why BitTorrent exists. The baseline is a single server: the same seeder, with leeches that upload nothing.
All links upload #given("scenarios/swarm-size.yaml", "8 Mbit/s"). From one leech to 64, the server's time grows
#growth("server")-fold, to #interval(..crowd("server", 64)). The swarm's time grows #growth("swarm")-fold, to
#interval(..crowd("swarm", 64)), because each new leech brings its own upload. The server sends
#value(..crowd("server", 64, metric: "seederUpload")), and the swarm's seeder #value(..crowd("swarm", 64, metric: "seederUpload")).

#figure(
  plot(
    (("server", orange, [Single server]), ("swarm", blue, [Swarm])).map(((from, colour, label)) => (
      points: crowds.map(leeches => (leeches, median(..crowd(from, leeches)) / 1000)),
      stroke: 1.2pt + colour, marks: true, label: [#label, #cell(..crowd(from, 64), form: "short")],
    )),
    [Leeches], [Median download (s)], height: 95pt, width: 290pt,
  ),
  caption: [Download time from a single server and in a swarm (#source("swarm-size")).],
) <sizes>

== The scheduler against the bound

#let names = (
  crowd: [20 leeches, a small file], size-4: [4 leeches], size-32: [32 leeches], size-128: [128 leeches],
  unequal: [Unequal links], far: [Long round trips], fast-seeder: [One fast seeder], pair: [One leech, a fast link],
  slow-leeches: [Slow leeches], equal-links: [48 leeches, equal links],
  fast-links: [Fast links], partition: [A partition], seeder-dies: [A seeder dies],
)
#let swarms = studies.bound.rows.filter(row => row.name in names)
#let slowest = swarms.map(row => row.slowest)
No schedule can beat the minimum time of Kumar and Ross. @bounds divides Skep's slowest download by it, in #swarms.len() swarms.
The factors range from #factor(calc.min(..slowest)) to #factor(calc.max(..slowest)), and
#swarms.filter(row => row.slowest <= row.goal).len() of the #swarms.len() swarms meet the goal that we set for them. We developed the
scheduler against these swarms, so they flatter it. The figure omits three more with churn or attackers, which have no exact bound.
#claim(swarms.all(row => row.unfinished == 0))[Every run finished.]

#figure(
  chart(
    swarms.map(row => (names.at(row.name), x => {
      place(horizon, rect(width: x(row.slowest), height: 8pt, fill: blue))
      place(horizon, rect(width: x(1), height: 8pt, fill: blue.lighten(72%)))
      place(horizon, dx: x(row.goal), line(angle: 90deg, length: 11pt, stroke: 1pt))
    }, [#factor(row.slowest)#sym.times])),
    calc.max(..slowest, ..swarms.map(row => row.goal)), sym.times,
  ),
  caption: [
    The slowest download divided by the bound, as the median of three runs (#source("bound")). The dark part is the time
    above the bound, and the tick is our goal.
  ],
) <bounds>

#let over(study, variant) = (study, variant, "lastOverBound")
#claim(median(..over("distribution-bound", "link-limit")) < slowest.sorted().at(5))[A long download comes closer than most of these.] With #given("scenarios/distribution-bound.yaml", "500 pieces"), the last of twelve leeches
takes #interval(..over("distribution-bound", "payload-limit")) the minimum if only payload counts against the rates. It
takes #value(..over("distribution-bound", "link-limit")) if headers and protocol messages count too.
#claim(median(..over("large-file", "1-gib")) < 1.15)[A large file on fast links comes as close.] With
#given("scenarios/large-file.yaml", "100 Mbit/s") in each direction, four leeches need
#value("large-file", "1-gib", "downloadLast") for #given("scenarios/large-file.yaml", "1 GiB"), or
#interval(..over("large-file", "1-gib")) the minimum.

== Textbook BitTorrent against real swarms <clustering>

#let seeder-rates = (fast-seeder: "240 KiB/s", equal-seeder: "80 KiB/s", slow-seeder: "20 KiB/s")
#let classes = ("fast", "medium", "slow")
#let rate(text) = given("examples/clustering/scenario.yaml", text)
#let class-time(seeder, class) = ("clustering", seeder, class + "Download")
#let own-shares(seeder) = classes.map(class => median("clustering", seeder, class + "Clustering"))
Legout et al. ran 40 real leeches in three upload classes @clustering-paper. Peers mostly unchoked their own class, faster
uploaders finished sooner, and both effects faded with a slow seeder. We repeat their experiment with the textbook strategy,
and classes that upload #rate("80 KiB/s"), #rate("20 KiB/s") and #rate("8 KiB/s") (@classes). _Clustering_ is the share of a class's
regular (not optimistic) unchokes that go to its own peers. By chance, it would be a third.

#figure(
  sheet(
    7, ([Seeder], [Fast finish], [Medium finish], [Slow finish], [Fast], [Medium], [Slow]),
    ..seeder-rates.pairs().map(((seeder, text)) => (
      rate(text), ..classes.map(class => cell(..class-time(seeder, class))),
      ..classes.map(class => cell("clustering", seeder, class + "Clustering", form: "short")),
    )),
  ),
  caption: [The download time of each class, and on the right its clustering (#source("clustering")).],
) <classes>

#claim(clearly-below(class-time("fast-seeder", "fast"), class-time("fast-seeder", "slow")))[With a fast seeder, the fast class finishes first.]
#claim(own-shares("fast-seeder").all(share => share > 0.4 and share < 0.7))[Each class then prefers its own peers, and gives them half to
two thirds of its regular unchokes]. With the slowest seeder,
#claim(not clearly-below(class-time("slow-seeder", "fast"), class-time("slow-seeder", "slow")) and own-shares("slow-seeder").all(share => share < 0.4))[all
classes finish together, and clustering almost disappears]. So all three findings appear.

== Other clients <clients>

#let clients = (
  skep: ([Skep], blue), qbittorrent: ([qBittorrent], green), libtorrent: ([libtorrent], orange), aria2: ([aria2], pink),
  transmission: ([Transmission], luma(90)),
)
#let swarm(client) = ("clients", client, "downloadMedian")
#let mixed(client, what) = ("clients", "mixed", client + what)
#let by-speed = clients.keys().sorted(key: client => median(..swarm(client)))
#let in-mix = clients.keys().sorted(key: client => median(..mixed(client, "Download")))
#let name(client) = clients.at(client).first()
One seeder sends #given("scenarios/clients.yaml", "3 MiB") to ten leeches in containers, with the same client on all. The other
clients are the versions in Debian 12. @client-times shows the distribution of all downloads.
#claim(by-speed.first() == "skep")[Skep has the lowest median], #interval(..swarm("skep")), and #name(by-speed.at(1)) follows with
#interval(..swarm(by-speed.at(1))). The download is short, which punishes clients that start slowly. In a swarm of all
five, the medians lie between #value(..mixed(in-mix.first(), "Download")) for #name(in-mix.first()) and
#value(..mixed(in-mix.last(), "Download")) for #name(in-mix.last()).
#claim(in-mix.first() != "skep")[So Skep leads only in a swarm of its own.]

#figure(
  {
    legend(clients.values())
    v(-14pt)
    plot(
      clients.pairs().map(((client, (_, colour))) => {
        let times = studies.clients.downloadsMs.at(client).sorted()
        let corners(index, ms) = (index, index + 1).map(count => (ms / 1000, 100 * count / times.len()))
        (points: times.enumerate().map(each => corners(..each)).join(), stroke: 1.2pt + colour)
      }),
      [Download time (s)], [Downloads finished (%)], height: 95pt,
    )
  },
  caption: [The distribution of download times over all runs, when all peers run the same client (#source("clients")).],
) <client-times>

#let racers = ("skep", "libtorrent", "qbittorrent", "aria2")
#let race(study, client) = (study, client, "downloadLast")
#let winner(study) = name(racers.sorted(key: client => median(..race(study, client))).first())
Without limits on the links, the processor and the disk decide (@races). The lowest median belongs to
#winner("transfer") for one large copy, and to #winner("swarm") for a swarm on one computer. Where the intervals overlap,
the order may be chance. Only Skep flushes its file to the disk before it stops the clock.

#figure(
  sheet(
    3, (
      [Client], [#given("tools/bench/transfer.ts", "1 GiB", found: "}, 1024)") to one leech],
      [#given("tools/bench/swarm.ts", "256 MiB", found: "}, 256)") to eight leeches],
    ),
    ..racers.map(client => (name(client), cell(..race("transfer", client)), cell(..race("swarm", client)))),
  ),
  caption: [The time until all copies are complete, over loopback (#source("transfer"), #source("swarm")).],
) <races>

== Seeders and leeches that die

#let ratio(seeders, leeches, seeder: "lives") = (
  "seeders-and-leeches", "seeders=" + str(seeders) + ",leeches=" + str(leeches) + ",seeder=" + seeder, "downloadMedian",
)
*More seeders help, but less than in proportion* (@ratios). Eight leeches need #value(..ratio(1, 8)) with one seeder and
#value(..ratio(4, 8)) with four, so four times the seeders are #factor(median(..ratio(1, 8)) / median(..ratio(4, 8))) times as fast.
One seeder is a bottleneck, because it must send every piece once. With several, the swarm's total upload is the limit.

*A seeder that returns.* We restart one seeder when the leeches have
#given("scenarios/seeders-and-leeches.yaml", "30 %", found: "atLeast: 30%") of the file. It keeps its disk, and needs
#given("scenarios/seeders-and-leeches.yaml", "15 s", found: "min: 15s") to boot.
#let delay(seeders) = seconds(median(..ratio(seeders, 8, seeder: "dies")) - median(..ratio(seeders, 8)))
That costs #delay(1) if it was the only seeder, and #delay(4) if it was one of four.

#figure(
  dots(..(1, 2, 4).map(seeders => (
    ([#seeders seeder#if seeders > 1 [s]], ..ratio(seeders, 8)), ([and one restarts], ..ratio(seeders, 8, seeder: "dies")),
  )).join()),
  caption: [
    Median download time of eight leeches (#source("seeders-and-leeches")). Each dot is a run, the tick is their median, and
    the band is its interval.
  ],
) <ratios>

*A seeder that stays dead.* If the only seeder dies when the leeches have half of the file, they exchange pieces until
they have #interval("seeder-dies", "at-50", "finalProgress").
#claim(most("seeder-dies", "at-50", "shareComplete") == 0)[No leech finishes], because the other pieces died with the seeder. If
it dies at #given("scenarios/seeder-dies.yaml", "90 %"), the leeches
#claim(median("seeder-dies", "at-90", "shareComplete") > 0)[can finish alone], and do so in
#runs-with("seeder-dies", "at-90", "shareComplete") runs. By then the seeder has sent each piece once.

*Leeches that die.* Four of eight leeches crash halfway, and are replaced. The last download takes
#interval("leeches-die", "none", "downloadLast") without the crash. It takes #interval("leeches-die", "keep", "downloadLast") if
the replacements keep the disks, and #interval("leeches-die", "lose", "downloadLast") if they start empty.

== Bootstrap nodes and leaders that die

#let step(variant, metric) = ("healing-steps", variant, metric)
A ring of five loses a random member, its leader or all members. They either crash or freeze, as a hung machine would.
@sequence follows one healing, and @healing compares the cases.

#figure(
  sequence("healing-steps"),
  caption: [
    The healing of a frozen leader, from the events of the first run (#source("healing-steps")). The rows are not to scale.
  ],
) <sequence>

#figure(
  steps(..(
    member-crashes: [A member crashes], leader-crashes: [The leader crashes], all-crash: [All crash],
    member-freezes: [A member freezes], leader-freezes: [The leader freezes], all-freeze: [All freeze],
  ).pairs().map(((variant, label)) => (label, "healing-steps", variant))),
  caption: [
    The median time of each healing step, and their sum (#source("healing-steps")). _Detect_ ends when the machine is known to be
    dead, _elect_ when a leader can act, _replace_ when the new machine makes contact, and _join_ when it serves.
  ],
) <healing>

A crash leaves evidence. The simulator assumes that the launcher notices it after #value(..step("leader-crashes", "healDetect")). On real processes,
that takes #value("fidelity-process", "crash", "healDetect"). In the simulator, a new
leader holds the lease #value(..step("leader-crashes", "healElect")) later.
#claim(median(..step("leader-crashes", "healReplace")) > ("healDetect", "healElect", "healJoin").map(metric => median(..step("leader-crashes", metric))).sum())[Most of the
time goes into starting the machine.] On a cloud, that step would take far longer.

A freeze leaves only silence, so detection takes the grace period: #interval(..step("leader-freezes", "healDetect")).
#claim(median(..step("leader-freezes", "healElect")) == 0)[The election adds nothing], because it finishes while the
ring still waits for its verdict. Electing a leader by mistake is cheap, and replacing a machine by mistake is not, so
the two use different timeouts. If all members freeze, the watchdog must wait too, and detection takes
#value(..step("all-freeze", "healDetect")).

#let pause(time, loss, metric) = ("false-alarms", "for=" + time + ",lossRate=" + loss, metric)
#let replaced(time, loss) = most(..pause(time, loss, "redeployments")) > 0
#let loss(share, found) = given("scenarios/false-alarms.yaml", share, found: found)
*Living nodes that look dead.* A detector that is quick but often wrong would be useless. We pause the leader, and then let
it continue. With up to #loss("5 %", "0.05") packet loss,
#claim(("0", "0.05").all(loss => not replaced("2s", loss) and not replaced("5s", loss)))[no pause of up to #loss("5 s", "5s") costs a machine].
A pause of #loss("10 s", "10s") does, in #marked("false-alarms", [#runs-with(..pause("10s", "0", "redeployments")) runs]) without loss.
Fencing makes that safe: the old machine learns that it was replaced, and exits.

At #loss("20 %", "20 %") loss, lease renewals and reports stall for seconds, because they use TCP.
#claim(studies.false-alarms.passed)[The ring is still healthy again within a minute in every run].

*Index nodes.* The only seeder announces three torrents and dies. All three index nodes are then replaced with empty disks,
one after the other. #claim(studies.index-heals.passed)[No run lost a torrent], and the last replacement knew all of them after
#interval("index-heals", "index-heals", "indexHealingTime"). Three torrents say nothing about copying a large index, however.

== Partitions

#let cut(time, metric) = ("partition", "for=" + time, metric)
We cut one bootstrap node and four leeches off from the other five nodes, which include the seeder (@outage). Both sides still
reach the control API, whose lease keeps them from acting at the same time. After a cut of
#given("scenarios/partition.yaml", "3 s"), the last download ends at #interval(..cut("3s", "downloadLast")), and
#claim(most(..cut("3s", "redeployments")) == 0)[no machine is replaced]. A cut of #given("scenarios/partition.yaml", "30 s") outlasts the grace
period, and the majority #claim(median(..cut("30s", "redeployments")) == 1)[replaces the isolated bootstrap node], although it is
alive. The last download then ends at #interval(..cut("30s", "downloadLast")).
#claim(judged("partition", "^Leaders").outcome == "passed")[No run had two leaders.]

#figure(
  {
    legend((([Leeches on the seeder's side], blue), ([Leeches that are cut off], orange)))
    v(-8pt)
    let series = studies.partition.example.series
    plot(
      range(2, 8).map(peer => (
        points: series.at("peer-" + str(peer) + " haveBytes").map(((ms, bytes)) => (ms / 1000, bytes / calc.pow(2, 20))),
        stroke: 1pt + if peer < 4 { blue } else { orange },
      )),
      [Time (s)], [Downloaded (MiB)], span: fault-span("partition", [partition]), height: 85pt,
    )
  },
  caption: [The progress of each leech during the first run with a long partition (#source("partition")).],
) <outage>

Downloads do not need the control API. They take #value("control-api-away", "away", "downloadMedian") while it is cut
off, and #value("control-api-away", "no-fault", "downloadMedian") otherwise.
#claim(most("control-api-away", "away", "redeployments") == 0)[When it returns, it does not take the nodes' silence for death.]

== Free riders and Sybils

#let study-of(variant) = if variant.contains("sybils") { "sybil-limits" } else { "reputation" }
#let attack(variant, metric) = (study-of(variant), variant, metric)
Three seeders serve forty leeches, which leave when they are done. Each peer uploads
#given("scenarios/reputation.yaml", "32 KiB/s"), or #given("scenarios/sybil-limits.yaml", "16 KiB/s") in the Sybil cases. Some leeches attack.
_Free riders_ never upload, and _colluding_ ones also praise each other. A _whitewasher_ keeps changing its address. The Sybil
attacker uploads as much as one honest peer. Its identities, in ten networks, praise each other and download without end.
@limits compares our policy with the limits that we set as goals.

#let outcomes = (passed: [met], failed: [*missed*], not-judged: [*not shown*])
#let goal(label, pattern) = {
  let (expectation, outcome, detail) = judged(study-of(pattern), pattern)
  let (side, limit, times) = expectation.match(regex("is at (most|least) (\S+)( times)?")).captures
  let limit = if limit.ends-with("%") { limit.replace("%", "\u{a0}%") } else [#limit#sym.times]
  (label, [#if side == "most" { sym.lt.eq } else { sym.gt.eq } #limit], detail.match(regex("measured ([^;]*)")).captures.first(), outcomes.at(outcome))
}
#figure(
  sheet(
    4, ([Case and metric], [Goal], [Measured], [Outcome]),
    goal([No attack: honest time #sym.div that without reputation], "^Honest.*“calm” is"),
    goal([Late joiners: the same], "^Late"),
    goal([Free riders: honest time #sym.div that without reputation], "^Honest.*“free-ride” is"),
    goal([Free riders: their time #sym.div honest time], "slowdown of “free-ride”"),
    goal([Colluders: that slowdown #sym.div the one without reputation], "“collude” is"),
    goal([Whitewashers: their rate #sym.div that of free riders], "“whitewash” is"),
    goal([10 Sybils: share of the honest upload], "share of “10-sybils” is at most 10%"),
    goal([1,000 Sybils: share of the honest upload], "share of “1000-sybils” is at most 10%"),
    goal([1,000 Sybils: that share #sym.div the share of 10], "“1000-sybils” is.*times"),
    goal([Corrupt pieces: share of the download], "“corrupt” is"),
    goal([Flood of reports: honest time #sym.div that without it], "“flood” is"),
  ),
  caption: [The goals for reputation (#source("reputation"), #source("sybil-limits")). _Not shown_ means that the interval includes the limit.],
) <limits>

Choking alone already slows free riders by #interval(..attack("free-ride-none", "attackerSlowdown")). Our policy
#claim(clearly-below(attack("free-ride-none", "attackerSlowdown"), attack("free-ride", "attackerSlowdown")))[raises this] to
#interval(..attack("free-ride", "attackerSlowdown")). Colluders are slowed by #value(..attack("collude", "attackerSlowdown")), so
#claim(not clearly-below(attack("free-ride-none", "attackerSlowdown"), attack("collude", "attackerSlowdown")))[the runs show no clear benefit against collusion].
#claim(judged("reputation", "“whitewash” is").outcome != "passed")[Changing addresses pays too, perhaps by more than we wanted to allow.]

Without a policy, a thousand Sybils take #value(..attack("1000-sybils-none", "attackerShare")) of the honest upload. With ours
they take #value(..attack("1000-sybils", "attackerShare")).
#claim(median(..attack("1000-sybils", "attackerBusyShare")) < median(..attack("1000-sybils", "attackerShare")))[They gain most in a new
swarm], where no peer has earned credit yet: in the middle third of the downloads, they get
#value(..attack("1000-sybils", "attackerBusyShare")). The limit for corrupt data
holds only for small pieces, here #given("scenarios/reputation.yaml", "16 KiB", found: "pieceSize: 16 KiB"), because each victim loses
a piece before it bans the sender.

#let share(policy) = ("sybil-policies", "reputation=" + policy, "attackerShare")
We compared the policies in a small swarm, with nine honest leeches and thirty Sybils. Without a policy, the Sybils get
#value("sybil-upload", "none-30", "attackerShare") of the upload. They get #value(..share("max-flow-2")) under BarterCast's max-flow,
#value(..share("eigentrust")) under EigenTrust, and #value(..share("shares")) under our policy. With only the groups and a node's
own experience, they get #value(..share("own")), so
#claim(median(..share("own")) < median("sybil-upload", "none-30", "attackerShare") / 2)[most of the defence needs no reports].

Two other Sybil attacks succeed. An attacker can occupy all connections of a seeder. Displacing the largest group
#claim(median("sybil-connections", "defended", "finalProgress") == 1)[stops an attacker with four networks]. Against
#given("scenarios/sybil-connections.yaml", "128 networks"), honest leeches get
#interval("sybil-connections", "many-networks", "finalProgress") of the file. An attacker can also surround a torrent's hash
in the DHT, and hide its seeder from the only leech. With a head start, eight identities succeed in
#marked("dht-eclipse", runs-with("dht-eclipse", "8-identities", "shareCutOff")) runs, and four in
#runs-with("dht-eclipse", "4-identities", "shareCutOff"). If the eight arrive after the leech's lookup, they succeed in
#runs-with("dht-eclipse", "8-too-late", "shareCutOff"). This DHT is too small for Skep's checks against such attacks.

== A program that is not ours <etcd>

#let series = studies.etcd.example.series
The same tools work without BitTorrent. One scenario starts three unchanged members of etcd, a store that uses Raft, as
processes in their own network namespaces. Skep's workload adds unique values through each member, and reads them back. Skep finds the leader in
etcd's own metrics, and cuts it off from the other members for #given("examples/etcd/scenario.yaml", "8 s", found: "for: 8s") (@writes).
All writes stop for #interval("etcd", "etcd-leader", "longestOutage").
#claim(median("etcd", "etcd-leader", "longestOutage") > 900 and median("etcd", "etcd-leader", "longestOutage") < 2500)[That fits etcd's
election timeout of one to two seconds.] The two connected members then accept writes again, and the third follows when the
cut ends. #claim(studies.etcd.passed)[No run lost an acknowledged write, or had a stale read.]

#figure(
  plot(
    (blue, orange, green).enumerate(start: 1).map(((member, colour)) => (
      points: series.at("store-" + str(member) + " applied").map(((ms, count)) => (ms / 1000, count)), stroke: 1.2pt + colour,
    )),
    [Time (s)], [Applied entries], span: fault-span("etcd", [leader cut off]), height: 75pt,
  ),
  caption: [The log entries that each member of etcd has applied, during the first run (#source("etcd")).],
) <writes>

== A swarm of real programs <gossip>

#let mesh(degree, churn, metric) = ("gossipsub", "D=" + str(degree) + ",churn=" + churn, metric)
#let meshes = (3, 6).map(degree => ((degree, "none"), (degree, "crashes"))).join()
#let of-gossip = given.with("examples/gossipsub/scenario.yaml")
Gossipsub forwards each message to about $D$ neighbours, its _mesh_, and announces it to some others. We run
#of-gossip("160", found: "count: 160") nodes of go-libp2p as processes, with the latencies of eight AWS regions and
#of-gossip("eight", found: "random: 8") neighbours on average (@meshes). With churn, #of-gossip("about 15 nodes") crash and return.
_Reach_ is the share of the running nodes that get a message within #of-gossip("3 s", found: "within: 3s").

#figure(
  sheet(
    size: 8pt, 5, ([$D$], [Churn], [Median delay], [Reach], [Duplicates per delivery]),
    ..meshes.map(((degree, churn)) => (
      [#degree], churn, ..("delayMedian", "reach", "duplicates").map(metric => cell(..mesh(degree, churn, metric))),
    )),
  ),
  caption: [Gossipsub by mesh degree and churn (#source("gossipsub")).],
) <meshes>

#let sparse-over-dense(metric) = median(..mesh(3, "none", metric)) / median(..mesh(6, "none", metric))
#claim(clearly-below(mesh(6, "none", "delayMedian"), mesh(3, "none", "delayMedian")))[The denser mesh is faster], by a factor of
#factor(sparse-over-dense("delayMedian")), and has #factor(1 / sparse-over-dense("duplicates")) times the duplicates.
#claim(meshes.all(((degree, churn)) => most(..mesh(degree, churn, "duplicates")) < degree))[In every run, the duplicates stay below $D$], as
theory predicts. #claim(meshes.all(key => median(..mesh(..key, "reach")) == 1))[This much churn costs no reach.]
All nodes share two cores with Skep's own processes, which have priority. So the delays include waiting for a core, and some crashes came later
than planned.

#let (ours, mininet) = ("Skep", "Mininet").map(tool => studies.nodes.rows.filter(row => row.tool == tool).last())
#let cost-of(row) = [#seconds(1000 * row.at("start (s)")) and #calc.round(row.at("memory (MiB)"))~MiB]
Skep itself has a cost. To start #ours.nodes idle nodes, it needs #marked("nodes", cost-of(ours)), and it then uses
#percent(ours.at("idle (cores)")) of a core. #claim(mininet.at("start (s)") < ours.at("start (s)"))[Mininet needs only]
#cost-of(mininet), but its hosts measure nothing.

== Faults that Skep finds by itself <hunt>

So far, we chose the faults. A _hunt_ needs only the programs, and a workload or other rules that must hold. It tries each kind of fault on one
node, on a majority and on all, and then random timelines. When a rule breaks, it removes faults, nodes and time for as long
as the failure remains. It then repeats the smallest timeline five times. A project can add its own commands as checks and as faults.

We tried it on five programs whose failures we already knew (@found), but named no fault. For the first three, we wrote a client
and a rule after reading the public report. Their controls, with a newer version or another setting, raised no alarm. The other
two need only the workload. The hunt found all five, and each failure appeared in at least four of five repeats. A sixth hunt also cut
the power and changed addresses. It found a failure in autobase, a library for logs with several writers. That failure has
several symptoms and does not appear in every run, and we found no promise that autobase survives power cuts. Two more hunts
found bugs in TinyBase and Hocuspocus, which synchronise shared documents. A short script shows each of them without Skep.

#figure(
  sheet(
    (auto, 1fr, auto), ([Program], [Failure], [Smallest fault]),
    [NATS 2.10.22], [Bug: it loses a stream that has three replicas @nats-bug], [All servers crash briefly],
    [etcd 3.4.23], [Bug: a watch delivers old revisions again @etcd-bug], [One member is cut off],
    [memberlist], [Known limitation: a member never rejoins @memberlist-issue], [One member is cut off],
    [Redis Sentinel], [By design: it loses acknowledged writes], [The primary is cut off],
    [PySyncObj 0.3.17], [Bug without a public report: it loses acknowledged writes], [A series of partitions],
    [autobase 7.28.1], [No public report: a writer crashes or hangs], [One power cut],
    [TinyBase 10.0.1], [No public report: a client receives nothing after it reconnects], [One TCP reset],
    [Hocuspocus 4.8.0], [No public report: it loses confirmed edits], [Its Redis crashes],
  ),
  caption: [The failures that the hunts in `examples/` find.],
) <found>
