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
  *Abstract.* BitTorrent spreads a file among many computers without a central server. Newcomers still need a few known
  machines to find the others. When those machines die, something must notice, decide and replace them. Skep is a
  BitTorrent system that does this itself. The same code runs in a simulator and as real programs, so you can repeat
  each experiment. You will learn why a machine that crashes is replaced in seconds, while one that hangs takes several
  times longer. You will learn how machines elect one decision maker, and why voting alone is not enough. You will see
  that downloads slow only gently as more computers join, but fail if the only complete copy leaves early. You will see
  how remembering who shared slows down selfish users, yet misses our goal against fake identities. Finally, you will
  see where the simulator agrees with real programs, and where it does not.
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

Run these commands in Skep's repository. Its folder `docs/report/data/` has one table of runs for each study. _Passed_ counts the runs that met their own expectations.
_Load_ is the load average at the end of a study on real machines, where known. The computer has two cores.
_Commit_ is the version of the code; for the three long studies, it can be a little later than the runs.

In #source("false-alarms"), runs failed because heavy loss got a living peer replaced or delayed the healing. Others
were inconclusive.
*#source("reputation") as a whole failed*, because it misses the limit for Sybils. Its command plans 1,000 runs, and we ran
only some of them.

#sheet(
  (auto, 1fr, auto, auto, auto, auto), ([], [Command], [Runs], [Passed], [Commit], [Load]),
  ..studies.pairs().map(((name, study)) => (
    [#source(name)#label("study-" + name)], text(size: 7.5pt, raw(study.command)),
    [#study.runs], [#study.passed], text(size: 7.5pt, raw(study.commit)),
    if is-real(name) [#study.at("load", default: "–")],
  )),
)
