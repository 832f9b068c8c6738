// The report's text. Build it with `npm run report`; README.md explains how numbers get here.
#import "figures.typ": *

#let title = [Skep: BitTorrent swarms that heal themselves, and how to measure them]
#set document(title: title)
#set page(paper: "a4", margin: (x: 28mm, y: 26mm), numbering: "1")
#set text(font: "Libertinus Serif", size: 11pt, lang: "en", region: "gb")
#set par(justify: true, leading: 0.6em, spacing: 0.95em)
#set heading(numbering: "1.1")
#show heading: set block(above: 1.35em, below: 0.75em)
#show raw: set text(font: "DejaVu Sans Mono", size: 0.9em)
#show figure: set block(above: 1.3em, below: 1.3em)
#show figure.where(kind: table): set figure.caption(position: top)
#show figure.caption: caption => align(left, text(size: 9pt, caption))

#align(center, text(size: 17pt, weight: "bold", block(width: 85%, par(justify: false, title))))
#align(center)[The Skep authors. Data up to #studies.values().map(study => study.date).sorted().last().]

#let short = cell.with(form: "short")
#let crowd(source) = short("swarm-size", "source=" + source + ",leeches=64", "leechesDownload")
#let client(name) = short("clients", name, "downloadMedian")
#let others = ("qbittorrent", "libtorrent", "aria2", "transmission").sorted(key: name => median("clients", name, "downloadMedian"))
#let detect(fault) = short("fidelity-process", fault, "healDetect")
#let riders(variant) = factor(median("reputation", variant, "attackerSlowdown"))

#pad(x: 9mm, y: 3mm)[
  *Abstract.* Skep deploys a peer-to-peer system, breaks it and measures it. Its BitTorrent nodes run unchanged in a
  simulator, as processes, in containers and on an emulated AWS, and replace their own dead machines. On processes, a
  crashed leader is detected after #detect("crash"), but a frozen one only after #detect("freeze"). In simulation, one
  seeder serves 64 leeches in #crowd("swarm"), where a single server needs #crowd("server"). In containers, Skep needs
  #client("skep") for a file that takes four other clients #client(others.first()) to #client(others.last()), but it is
  fastest only in a swarm of its own. Reputation makes free riders #riders("free-ride") times slower than honest peers,
  against #riders("free-ride-none") times without it, but may miss three goals. Textbook BitTorrent shows the clustering
  that Legout and others measured in real swarms. Skep also measures 160 real gossipsub nodes, and finds known bugs in NATS and
  etcd. Each study ran on a single computer, and none in a real cloud.
]

#include "background.typ"
#include "design.typ"
#include "results.typ"
#include "conclusions.typ"

#[
  #set text(size: 8.5pt)
  #set par(justify: false, spacing: 0.6em)
  #bibliography("references.bib", title: [References], style: "ieee")
]

#heading(numbering: none)[Appendix: the studies]

#let distinct(field) = cited.map(name => studies.at(name).at(field)).dedup()
`npm run results -- NAME` runs a study again. Its table of runs is in `docs/results/data/`, and its answer is in
`docs/results/README.md` or `tools/bench/RESULTS.md`. #claim(cited.all(name => studies.at(name).passed))[Every study is complete and meets its own expectations.]
Those exclude the goals that this report calls missed or not shown.
The data are from the commits #distinct("commit").map(raw).join(", ", last: " and "), on #distinct("machine").map(each => each.split(" with ").first()).dedup().join(" and ").

#let entry(name) = {
  let (runs, command, ..) = studies.at(name)
  let runner = command.match(regex("--runner (\\w+)"))
  let place = if runner != none { runner.captures.first() } else if is-real(name) { "benchmark" } else { "sim" }
  ([#source(name)#label("study-" + name)], raw(name), [#place], if runs > 0 [#runs] else [–])
}
#let half = calc.ceil(cited.len() / 2)
#align(center, sheet(
  size: 8pt, 8, 2 * ([], [Name], [Runner], [Runs]),
  ..range(half).map(row => (row, row + half).map(at => if at < cited.len() { entry(cited.at(at)) } else { 4 * ([],) })),
))
