// The report's plots, tables and diagram. The plots draw the runs in docs/report/data/.
#import "numbers.typ": *

// Okabe and Ito's colours, which readers with colour blindness can tell apart.
#let (blue, orange, green) = (rgb("#0072b2"), rgb("#e69f00"), rgb("#009e73"))
#let (pink, red) = (rgb("#cc79a7"), rgb("#d55e00"))
#let row-height = 13pt

/// Draws labelled rows over a shared axis from 0 to at least `most`. Each row is a label, a function that draws
/// with a scale, and a text for the right side.
#let chart(rows, most, unit) = {
  set text(size: 8.5pt)
  set par(justify: false)
  let power = calc.pow(10.0, calc.floor(calc.log(most / 6)))
  let step = (1, 2, 5, 10).map(factor => factor * power).find(step => most / step <= 6)
  let ticks = range(calc.ceil(most / step) + 1).map(count => count * step)
  let x(value) = 100% * value / ticks.last()
  let lane(draw) = box(width: 100%, height: row-height, {
    for tick in ticks { place(dx: x(tick), line(angle: 90deg, length: row-height, stroke: 0.4pt + luma(215))) }
    draw(x)
  })
  let axis = box(width: 100%, height: 11pt, for tick in ticks {
    place(left, dx: x(tick) - 20pt, dy: 3pt, box(width: 40pt, align(center)[#calc.round(tick, digits: 3)~#unit]))
  })
  grid(
    columns: (auto, 1fr, auto), column-gutter: (8pt, 16pt), align: (right + horizon, left, left + horizon),
    ..rows.map(((label, draw, note)) => (label, lane(draw), note)).flatten(), [], axis, [],
  )
}

/// One dot per run, a tick for the median and a band for its interval. Each row is a label, a study, a variant
/// and a metric. `per` is the size of `unit` in the data. Runs on real machines are orange.
#let dots(..rows, unit: "s", per: 1000) = {
  let draw(key, x) = {
    let found = summary(..key)
    let colour = if is-real(key.first()) { orange } else { blue }
    if "interval" in found {
      let (low, high) = found.interval.map(value => x(value / per))
      place(horizon, dx: low, rect(width: high - low, height: 8pt, fill: colour.lighten(72%)))
    }
    for value in found.values {
      place(horizon, dx: x(value / per) - 1.4pt, circle(radius: 1.4pt, fill: colour.transparentize(25%)))
    }
    place(horizon, dx: x(found.value / per), line(angle: 90deg, length: 10pt, stroke: 0.9pt))
  }
  let most = calc.max(..rows.pos().map(((_, ..key)) => summary(..key).values).flatten())
  chart(rows.pos().map(((label, ..key)) => (label, draw.with(key), cell(..key))), most / per, unit)
}

#let healing-steps = (healDetect: luma(110), healElect: red, healReplace: green, healJoin: pink)

/// The median of each healing step, stacked. Each row is a label, a study and a variant.
#let steps(..rows) = {
  let draw(key, x) = {
    let at = 0
    for (metric, colour) in healing-steps {
      let seconds = median(..key, metric) / 1000
      place(horizon, dx: x(at), rect(width: x(seconds), height: 8pt, fill: colour))
      at += seconds
    }
  }
  let totals = rows.pos().map(((_, ..key)) => healing-steps.keys().map(metric => median(..key, metric)).sum())
  let legend = healing-steps.pairs().map(((metric, colour)) => [#box(square(size: 6pt, fill: colour)) #metric.slice(4)])
  text(size: 8.5pt, legend.join(h(12pt)))
  v(-4pt)
  chart(rows.pos().map(((label, ..key)) => (label, draw.with(key), [])), calc.max(..totals) / 1000, "s")
}

/// A table with a header row.
#let sheet(size: 8.5pt, columns, header, ..cells) = {
  set text(size: size)
  set par(justify: false)
  table(
    columns: columns, align: left, stroke: none, inset: (x: 4pt, y: 3pt),
    table.hline(stroke: 0.7pt), table.header(..header.map(strong)), table.hline(stroke: 0.4pt),
    ..cells.pos().flatten(), table.hline(stroke: 0.7pt),
  )
}

#let parts = {
  set text(size: 8.5pt)
  set par(justify: false)
  let part(title, detail, colour) = rect(
    width: 100%, radius: 3pt, inset: 6pt, fill: colour.lighten(88%), stroke: 0.5pt + colour, [*#title* \ #detail],
  )
  let arrow(body) = text(size: 8pt, body)
  grid(
    columns: (1fr, 1fr, 1fr), gutter: 5pt, align: center + horizon,
    grid.cell(colspan: 2, part([Control API], [records the slots and the lease, and decides], orange)),
    part([Launcher], [simulator, processes, Docker or EC2], orange),
    grid.cell(colspan: 2, arrow[#sym.arrow.t reports, lease and replacement requests #h(2em) #sym.arrow.b commands]),
    arrow[#sym.arrow.b starts and stops machines],
    part([Bootstrap nodes], [ring: heartbeats, gossip, votes \ entry to the DHT], blue),
    part([Index nodes], [pull changes from each other \ answer searches], blue),
    part([Peers], [find each other in the DHT \ trade pieces and reputation reports], blue),
  )
}
