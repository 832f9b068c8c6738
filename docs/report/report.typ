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

#pad(x: 9mm, y: 3mm)[
  *Abstract.* BitTorrent spreads a file without a central server, but new peers still need a few known machines to
  find each other. When those machines die, something must notice, decide and replace them. Skep is a BitTorrent
  system that does this itself. The same code runs in a simulator, as processes and in containers, so every
  experiment here can be repeated. You will learn why a crashed machine is replaced in seconds while a frozen one
  takes several times longer, and why elections alone cannot prevent two leaders. You will see that a swarm slows
  only gently as it grows, yet fails completely if its only seeder leaves early. You will also see a reputation system
  slow down selfish peers, and miss its own goal against fake identities. Finally, the report shows where the
  simulator agrees with real processes, where it does not, and how to read results that have confidence intervals.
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

#pagebreak(weak: true)
#heading(numbering: none)[Appendix: the studies]

`docs/report/data/` has one table of runs for each study. _Passed_ counts the runs that met their own expectations.
_Load_ is the load average at the end of a study on real machines, where known. The computer has two cores.
_Commit_ is the version of the code; for the three long studies, it can be a little later than the runs.

In #source("seeder-dies"), a run does not pass if its leeches stop below #given("scenarios/seeder-dies.yaml", "95 %", found: "atLeast: 95%") of the file.
In #source("false-alarms"), heavy loss keeps some clusters from healing in time, and makes other runs inconclusive.

#sheet(
  (auto, 1fr, auto, auto, auto, auto), ([], [Command], [Runs], [Passed], [Commit], [Load]),
  ..studies.pairs().map(((name, study)) => (
    [#source(name)#label("study-" + name)], text(size: 7.5pt, raw(study.command)),
    [#study.runs], [#study.passed], text(size: 7.5pt, raw(study.commit)),
    if is-real(name) [#study.at("load", default: "–")],
  )),
)
