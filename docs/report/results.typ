#import "figures.typ": *

= Results

== Seeders and leeches

#let ratio(seeders, leeches, seeder: "lives") = (
  "seeders-and-leeches", "seeders=" + str(seeders) + ",leeches=" + str(leeches) + ",seeder=" + seeder, "downloadMedian",
)
More seeders help, but far less than in proportion (@ratios). Eight leeches need #interval(..ratio(1, 8)) with one
seeder and #interval(..ratio(4, 8)) with four.
#claim(median(..ratio(4, 8)) > median(..ratio(1, 8)) / 2)[Four times the seeders do not even halve the time]. One seeder
is a bottleneck, because it must send every piece once. With several, the swarm's total upload is the limit.
#claim(median(..ratio(1, 16)) < 1.2 * median(..ratio(1, 8)))[Twice the leeches add little with one seeder], since each
new leech brings its own upload. So the ratio alone does not decide the time: two seeders with sixteen leeches have the
same ratio as one with eight, and #claim(clearly-below(ratio(2, 16), ratio(1, 8)))[are clearly faster].

#figure(
  dots(..(8, 16).map(leeches => (1, 2, 4).map(seeders => (
    [#seeders seeder#if seeders > 1 [s], #leeches leeches], ..ratio(seeders, leeches),
  ))).join()),
  caption: [Median download time by the numbers of seeders and leeches (#source("seeders-and-leeches")).],
) <ratios>

How close is this to the best possible? With a file of #given("scenarios/distribution-bound.yaml", "500 pieces"), the
last of twelve leeches takes #interval("distribution-bound", "payload-limit", "lastOverBound") the minimum of Kumar and
Ross. It takes #value("distribution-bound", "link-limit", "lastOverBound") if headers and protocol messages count
against the links too. Our usual small file takes #value("bad-links", "good", "lastOverBound") the minimum, so short
downloads are a weak point.

== Peers that die

*A seeder that returns.* We restart one seeder when the leeches have
#given("scenarios/seeders-and-leeches.yaml", "30 %", found: "atLeast: 30%") of the file. It keeps its disk, and needs
#given("scenarios/seeders-and-leeches.yaml", "15 s", found: "min: 15s") to boot. If it was the only seeder, eight leeches
need #value(..ratio(1, 8, seeder: "dies")) instead of #value(..ratio(1, 8)). With four seeders, they
#claim(median(..ratio(4, 8, seeder: "dies")) < 1.1 * median(..ratio(4, 8)))[hardly notice]:
#value(..ratio(4, 8, seeder: "dies")) instead of #value(..ratio(4, 8)).

*A seeder that stays dead.* Now the only seeder dies and is not replaced.
#claim(("at-10", "at-50", "at-90").all(at => calc.max(..summary("seeder-dies", at, "shareComplete").values) == 0))[No leech
finishes in any run], even if the leeches already have #given("scenarios/seeder-dies.yaml", "90 %") on average. They
exchange pieces until they have #interval("seeder-dies", "at-90", "finalProgress"), and then stop. Pieces spread so quickly that all
leeches hold nearly the same ones. None of them has the rest.

*Leeches that die.* Four of eight leeches crash halfway through their downloads, and are replaced. The last download
takes #interval("leeches-die", "none", "downloadLast") without the crash. It takes
#interval("leeches-die", "keep", "downloadLast") if the replacements keep the disks, and
#interval("leeches-die", "lose", "downloadLast") if they start empty.
#claim(median("leeches-die", "lose", "downloadLast") < 1.25 * median("leeches-die", "none", "downloadLast"))[Losing half
of a download costs little], because the seeder's link is the bottleneck and the other leeches have upload to spare.

== Bootstrap nodes and leaders that die

#let step(variant, metric) = ("healing-steps", variant, metric)
A ring of five loses a random member, its leader or all members. They either crash or freeze, as a hung machine would.
@healing and @healing-table divide the healing into four steps.

#let healings = (
  ([A member crashes], "healing-steps", "member-crashes"), ([The leader crashes], "healing-steps", "leader-crashes"),
  ([The same, on processes], "healing-steps-real", "leader-crashes"), ([All crash], "healing-steps", "all-crash"),
  ([A member freezes], "healing-steps", "member-freezes"), ([The leader freezes], "healing-steps", "leader-freezes"),
  ([The same, on processes], "healing-steps-real", "leader-freezes"), ([All freeze], "healing-steps", "all-freeze"),
)
#figure(
  steps(..healings),
  caption: [
    The median time of each healing step (#source("healing-steps"), #source("healing-steps-real")). _Detect_ ends when
    the machine is known to be dead, _elect_ when a leader can act, _replace_ when the new machine makes contact, and
    _join_ when it serves.
  ],
) <healing>

#figure(
  sheet(
    size: 7.8pt, 5, ([Fault], [Detect], [Elect], [Replace], [Join]),
    ..healings.map(((label, ..key)) => (label, ..healing-steps.keys().map(metric => cell(..key, metric)))),
  ),
  caption: [The same times, with their intervals (#source("healing-steps"), #source("healing-steps-real")).],
) <healing-table>

A crash leaves evidence. The leader's crash is detected after #value(..step("leader-crashes", "healDetect")), and a new
leader holds the lease #value(..step("leader-crashes", "healElect")) later.
#claim(median(..step("leader-crashes", "healReplace")) > 2 * median(..step("leader-crashes", "healDetect")))[Most of the
time goes into starting the machine.] On a cloud, that step would take far longer.

A freeze leaves only silence, so detection takes the grace period: #value(..step("leader-freezes", "healDetect")).
#claim(median(..step("leader-freezes", "healElect")) == 0)[The election adds nothing], because it finishes while the
ring still waits for its verdict. Electing a leader by mistake is cheap, and replacing a machine by mistake is not, so
the two use different timeouts.

If all members crash, the watchdog has evidence and acts at once. If all freeze, it must wait, and detection takes
#value(..step("all-freeze", "healDetect")). This case needs peers that still report. If the control API hears no node
at all, it assumes that its own network has failed, and replaces nobody.

== Living nodes that look dead

#let pause(time, loss, metric) = ("false-alarms", "for=" + time + ",lossRate=" + loss, metric)
#let (pauses, losses) = (("2s", "5s", "10s"), ("0", "0.05", "0.2"))
#let is-spared(loss) = ("2s", "5s").all(time => calc.max(..summary(..pause(time, loss, "redeployments")).values) == 0)
#let loss(share, found) = given("docs/report/scenarios/false-alarms.yaml", share, found: found)
A detector that is quick but often wrong would be useless. We pause the leader of five, and then let it continue
(@alarms). With up to #loss("5 %", "0.05") packet loss,
#claim(is-spared("0") and is-spared("0.05"))[no pause below the grace period costs a machine].
#claim(median(..pause("10s", "0", "redeployments")) == 1)[A longer pause does.] This is the price of not waiting for ever.
Fencing makes it safe: the old machine learns that it was replaced, and exits.

#figure(
  sheet(
    4, ([Pause], [No loss], [#loss("5 %", "0.05") loss], [#loss("20 %", "0.2]") loss]),
    ..pauses.map(time => (time.replace("s", " s"), ..losses.map(loss => runs-with(..pause(time, loss, "redeployments"))))),
  ),
  caption: [
    Runs in which a living node was replaced (#source("false-alarms")). Inconclusive runs are left out. The
    `problem` column of the data shows that some of them also replaced a node.
  ],
) <alarms>

#claim(not is-spared("0.2"))[Heavy loss breaks this.] The ring's own messages use UDP and are retried quickly, but reports
and lease renewals use TCP, which then stalls for seconds. Leaders lose their lease, and living peers count as silent.
Replacing them violates one of our invariants, which says that a node is not replaced for being slow.
A pause of #given("docs/report/scenarios/false-alarms.yaml", "2 s", found: "2s") leads to
#value(..pause("2s", "0", "elections")) new leases without loss, and to #value(..pause("2s", "0.2", "elections")) with heavy
loss. Skep therefore needs a reasonably good path to its control API.

== Partitions

#let cut(time, metric) = ("partition", "for=" + time, metric)
We cut one bootstrap node and four leeches off from the other five nodes, which include the seeder. Both sides still
reach the control API, whose lease keeps them from acting at the same time. After a cut of
#given("scenarios/partition.yaml", "3 s"), the last download ends at #interval(..cut("3s", "downloadLast")), and
#claim(calc.max(..summary(..cut("3s", "redeployments")).values) == 0)[no machine is replaced]. A cut of
#given("scenarios/partition.yaml", "30 s") outlasts the grace period, and the majority
#claim(median(..cut("30s", "redeployments")) == 1)[replaces the isolated bootstrap node], although it is alive.
#claim(studies.partition.passed == studies.partition.runs)[No run had two leaders.] The last download ends at
#interval(..cut("30s", "downloadLast")).
#claim(median(..cut("30s", "downloadLast")) - median(..cut("3s", "downloadLast")) > 33000)[That is a longer delay than
the cut itself.] A likely cause is that peers double their wait after each failed connection, so they do not notice at
once when the network returns.

Downloads do not need the control API. They take #value("control-api-away", "away", "downloadMedian") while it is cut
off, and #value("control-api-away", "no-fault", "downloadMedian") otherwise.
#claim(calc.max(..summary("control-api-away", "away", "redeployments").values) == 0)[When it returns, it does not take the nodes' silence for death.]

== Convergence of the index

#let index(count, metric) = ("index-convergence", "index=" + str(count), metric)
The only seeder announces three torrents and dies. An index node is then replaced with an empty disk, so it can learn
the torrents only from the other index nodes.
#claim(studies.index-convergence.passed == studies.index-convergence.runs)[No run lost a torrent.] With three index
nodes, the replacement serves after #value(..index(3, "healingTime")) and knows all torrents after
#interval(..index(3, "indexHealingTime")). With two it takes #value(..index(2, "indexHealingTime")), and with five
#value(..index(5, "indexHealingTime")).
#claim((2, 3, 5).all(count => median(..index(count, "indexHealingTime")) - median(..index(count, "healingTime")) <= 200))[
The copy adds almost nothing to the machine's boot time], which varies at random. This shows that the protocol
converges, but three torrents say nothing about copying a large index.

== Free riders and Sybils

#let policies = ("none", "own", "max-flow-2", "eigentrust", "shares")
#let attack(name, policy, metric) = ("reputation", "attack=" + name + ",reputation=" + policy, metric)
#let riders(policy) = ("reputation-real", "reputation=" + policy, "attackerSlowdown")
Three seeders serve forty leeches, which leave when they are done. Each peer uploads
#given("docs/report/scenarios/reputation.yaml", "32 KiB/s"), or #given("docs/report/scenarios/reputation.yaml", "16 KiB/s") in the Sybil cases. Some leeches attack (@attacks). _Free riders_ never
upload, and _colluding_ ones also praise each other. A _whitewasher_ keeps changing its address. The Sybil attacker
uploads as much as one honest peer. Its identities, in ten networks, praise each other and download without end.

#let row(label, name, metric) = (label, ..policies.map(policy => cell(..attack(name, policy, metric), form: "short")))
#figure(
  sheet(
    6, ([Attack and metric], [none], [own], [max-flow], [EigenTrust], [shares]),
    row([No attack: honest download time], "none", "honestDownload"),
    row([Free riders: their time #sym.div honest time], "free-ride", "attackerSlowdown"),
    row([Colluding free riders: the same], "collude", "attackerSlowdown"),
    row([Free riders: rate of each], "free-ride", "attackerRate"),
    row([Whitewashers: rate of each], "whitewash", "attackerRate"),
    row([10 Sybils: share of all honest upload], "10-sybils", "attackerShare"),
    row([#h(1em) while the swarm is busy], "10-sybils", "attackerBusyShare"),
    row([1,000 Sybils: share of all honest upload], "1000-sybils", "attackerShare"),
    row([#h(1em) while the swarm is busy], "1000-sybils", "attackerBusyShare"),
  ),
  caption: {
    let counts = studies.reputation.variants.values().map(variant => variant.redeployments.values.len())
    [
      Medians by policy (#source("reputation")). The cells have #calc.min(..counts) to #calc.max(..counts) runs, so
      small differences may be chance. _Busy_ means the middle third of the honest downloads.
    ]
  },
) <attacks>

Choking alone already slows free riders by #interval(..attack("free-ride", "none", "attackerSlowdown")). Our policy
#claim(clearly-below(attack("free-ride", "none", "attackerSlowdown"), attack("free-ride", "shares", "attackerSlowdown")))[
raises this] to #interval(..attack("free-ride", "shares", "attackerSlowdown")), and
#claim(median(..attack("none", "shares", "honestDownload")) < 1.03 * median(..attack("none", "none", "honestDownload")))[costs
an honest swarm almost nothing]. Forty real processes show
#claim(clearly-below(riders("none"), riders("shares")) and clearly-below(riders("own"), riders("shares")))[the same order],
with lower factors (@riders). That study has faster links without latency, so the factors are not comparable. Collusion
#claim(median(..attack("collude", "shares", "attackerSlowdown")) < (median(..attack("free-ride", "shares", "attackerSlowdown")) +
  median(..attack("free-ride", "none", "attackerSlowdown"))) / 2)[removes most of the benefit]: our policy is then
#claim(not clearly-below(attack("collude", "own", "attackerSlowdown"), attack("collude", "shares", "attackerSlowdown")))[no
better than own experience].

#figure(
  dots(..("none", "own", "shares").map(policy => (policy, ..riders(policy))), unit: sym.times, per: 1),
  caption: [Free riders' time divided by honest leeches' time, on real processes (#source("reputation-real")).],
) <riders>

Without a policy, a thousand Sybils take #value(..attack("1000-sybils", "none", "attackerShare")) of the honest upload.
With ours they take #interval(..attack("1000-sybils", "shares", "attackerShare")), and
#claim(median(..attack("1000-sybils", "shares", "attackerShare")) <= median(..attack("10-sybils", "shares", "attackerShare")))[do
no better than ten]. But
#claim(median(..attack("1000-sybils", "own", "attackerShare")) < median(..attack("1000-sybils", "none", "attackerShare")) / 2)[most
of this defence needs no reports]. The policy _own_ achieves it with groups and its own experience.

*Our design promised at most #given("docs/report/scenarios/reputation.yaml", "10 %", found: "atMost: 10%"), and
#claim(policies.all(policy => median(..attack("10-sybils", policy, "attackerShare")) > 0.1))[every policy misses that].*
Ten Sybils get #interval(..attack("10-sybils", "shares", "attackerShare")) under ours. In a new swarm, no peer has earned
credit yet, and the Sybils are the first to connect. Once the swarm is busy, their share falls to
#interval(..attack("10-sybils", "shares", "attackerBusyShare")). That holds only on slow links, where downloads last
long enough for credit to build up. A small swarm fares worse. Among nine honest leeches, two Sybils get
#interval("sybil-upload", "shares-2", "attackerShare") despite our policy, and thirty get
#interval("sybil-upload", "shares-30", "attackerShare").

Peers can also send corrupt pieces. Each victim loses a piece before it bans the sender. With pieces of
#given("docs/report/scenarios/reputation.yaml", "16 KiB", found: "pieceSize: 16 KiB"), #value(..attack("corrupt", "shares", "corruptShare"))
of the download is corrupt and fetched again. That
#claim(median(..attack("corrupt", "shares", "corruptShare")) < 0.02)[meets our limit] of
#given("docs/report/scenarios/reputation.yaml", "2 %", found: "atMost: 2%"), but we chose small pieces for this case. With the study's
usual pieces, which are four times as large, trial runs missed the limit.

Two other Sybil attacks succeed. An attacker can occupy all connections of a seeder. Displacing the largest group
#claim(median("sybil-connections", "defended", "finalProgress") == 1)[stops an attacker with four networks]. Against
#given("scenarios/sybil-connections.yaml", "128 networks"), honest leeches get
#value("sybil-connections", "many-networks", "finalProgress") of the file. An attacker can also surround a torrent's hash
in the DHT, and hide its seeder from the only leech. With a head start, eight identities succeed in
#marked("dht-eclipse", runs-with("dht-eclipse", "8-identities", "shareCutOff")) runs, and four in
#runs-with("dht-eclipse", "4-identities", "shareCutOff"). If the eight arrive after the leech's lookup, they succeed in
#runs-with("dht-eclipse", "8-too-late", "shareCutOff"). This DHT is too small for Skep's checks against such attacks.
`npm run bench -- sybil` measures those checks in a large DHT.

== Other clients <clients>

#let clients = (qbittorrent: [qBittorrent], libtorrent: [libtorrent], aria2: [aria2], skep: [Skep], transmission: [Transmission])
#let swarm(client) = ("clients", client, "downloadMedian")
#let mixed(client) = median("clients", "mixed", client + "Download")
#let copy(client) = ("transfer", client, "downloadLast")
One seeder sends #given("scenarios/clients.yaml", "3 MiB") to twenty leeches in containers, with the same client on all
(@client-swarms). The other clients are the versions in Debian 12.
#claim(clients.keys().filter(client => median(..swarm(client)) < median(..swarm("skep"))).len() == 3)[Skep is fourth of five.]
Its seeder uploads #value("clients", "skep", "seederUpload"), and qBittorrent's only
#value("clients", "qbittorrent", "seederUpload"), so Skep spends more of the scarcest link on repeated pieces. Each
client counts its own upload, however. The
download is short, which punishes clients that start slowly.

#figure(
  dots(..clients.pairs().map(((client, label)) => (label, ..swarm(client)))),
  caption: [Median download time when all peers run the same client (#source("clients")).],
) <client-swarms>

In a swarm of all five, the medians
#claim(clients.keys().all(client => mixed(client) >= mixed("libtorrent") and mixed(client) <= mixed("transmission")))[lie between]
#value("clients", "mixed", "libtorrentDownload") for libtorrent and
#value("clients", "mixed", "transmissionDownload") for Transmission. A Skep leech uploads
#value("clients", "mixed", "skepUpload") there, and a Transmission leech #value("clients", "mixed", "transmissionUpload").
So choking hardly rewards uploading in such a short download.

Without limits on the links, the processor decides. Copying #given("tools/bench/transfer.ts", "1 GiB", found: "}, 1024)")
between two processes takes Skep #interval(..copy("skep")), libtorrent #interval(..copy("libtorrent")) and aria2
#interval(..copy("aria2")).
This benchmark is sensitive to other work on the computer. Earlier runs, in `tools/bench/RESULTS.md`, range from a tie to a
clear lead for libtorrent.

== Scale

#let size(peers, metric) = ("swarm-size", "peers=" + str(peers), metric)
#let ring(members) = ("ring-size", "bootstrap=" + str(members), "healDetect")
@sizes shows why BitTorrent exists. From 4 to 256 peers, a plain server's time would grow 85-fold. The swarm's time
#claim(median(..size(256, "downloadMedian")) < 3 * median(..size(4, "downloadMedian")))[grows less than threefold]. In
theory it need not grow at all, because every leech uploads as fast as the seeder. But the seeder uploads
#value(..size(4, "seederUpload")) in the smallest swarm and #value(..size(256, "seederUpload")) in the largest. This suggests
that it repeats pieces before it has sent each one once, while the swarm waits for the last.

#figure(
  dots(..(4, 16, 64, 256).map(peers => ([#peers peers], ..size(peers, "downloadMedian")))),
  caption: [Median download time by the number of peers, of which one is the seeder (#source("swarm-size")).],
) <sizes>

A larger ring #claim(median(..ring(27)) < 1.1 * median(..ring(3)))[does not detect more slowly]. A frozen leader is found
dead after #value(..ring(3)) in a ring of 3, #value(..ring(9)) in a ring of 9, and #value(..ring(27)) in a ring of 27.

== Cost on AWS

@costs comes from `skep aws cost` and its price table of #data.costs.first().prices.compiled. It is an estimate, not a bill.
Each node is one small instance with a disk and a public address. The table leaves out taxes and traffic
between zones. These instances cost extra if their processors stay busy; the last column shows the worst case.

#figure(
  sheet(
    4, ([Peers], [Per hour], [Per day], [Extra per hour, at most]),
    ..data.costs.map(cost => ([#cost.peers], dollars(cost.perHour), dollars(cost.perDay), dollars(cost.creditsPerHour))),
  ),
  caption: [
    Estimated cost with three bootstrap nodes and a control API. The command is
    `npx skep aws cost spec.yaml --region us-east-1`, where the file sets `peers`.
  ],
) <costs>
