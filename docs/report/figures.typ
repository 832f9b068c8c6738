// The report's plots, tables and diagram. The plots draw the runs in docs/results/data/.
#import "numbers.typ": *

// Okabe and Ito's colours, which readers with colour blindness can tell apart.
#let (blue, orange, green) = (rgb("#0072b2"), rgb("#e69f00"), rgb("#009e73"))
#let (pink, red) = (rgb("#cc79a7"), rgb("#d55e00"))
#let row-height = 13pt

/// Round numbers from 0 to at least `largest`.
#let ticks-to(largest) = {
  let power = calc.pow(10.0, calc.floor(calc.log(largest / 7)))
  let step = (1, 2, 5, 10).map(each => each * power).find(step => largest / step <= 7)
  range(calc.ceil(largest / step) + 1).map(count => count * step)
}

#let legend(entries) = text(size: 8.5pt, entries.map(((label, colour)) => [
  #box(square(size: 6pt, fill: colour)) #label
]).join(h(10pt)))

/// Draws labelled rows over a shared axis from 0 to at least `largest`. Each row is a label, a function that draws
/// with a scale, and a text for the right side.
#let chart(rows, largest, unit) = {
  set text(size: 8.5pt)
  set par(justify: false)
  let ticks = ticks-to(largest)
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
/// and a metric that is a time.
#let dots(..rows) = {
  let draw(key, x) = {
    let found = summary(..key)
    if "interval" in found {
      let (low, high) = found.interval.map(value => x(value / 1000))
      place(horizon, dx: low, rect(width: high - low, height: 8pt, fill: blue.lighten(72%)))
    }
    for value in found.values {
      place(horizon, dx: x(value / 1000) - 1.4pt, circle(radius: 1.4pt, fill: blue.transparentize(25%)))
    }
    place(horizon, dx: x(found.value / 1000), line(angle: 90deg, length: 10pt, stroke: 0.9pt))
  }
  let largest = calc.max(..rows.pos().map(((_, ..key)) => most(..key)))
  chart(rows.pos().map(((label, ..key)) => (label, draw.with(key), cell(..key))), largest / 1000, "s")
}

/// Lines over two axes. Each line has `points`, a `stroke`, and maybe a `label` for its end or `marks` for its
/// points. `span` shades a part of the x axis, and names it.
#let plot(lines, x-title, y-title, span: none, height: 105pt, width: 330pt) = {
  set text(size: 8.5pt)
  set par(justify: false)
  let points = lines.map(each => each.points).join()
  let (xs, ys) = (0, 1).map(axis => ticks-to(calc.max(..points.map(point => point.at(axis)))))
  let at((x, y)) = (width * x / xs.last(), height * (1 - y / ys.last()))
  let put((x, y), side, body) = place(
    dx: x - (if side == right { 103pt } else if side == center { 50pt } else { -5pt }), dy: y - 6pt,
    box(width: 100pt, height: 12pt, align(side + horizon, body)),
  )
  pad(top: 16pt, bottom: 24pt, box(width: width, height: height, align(left + top, {
    if span != none {
      let (from, until) = (span.from, span.until).map(x => at((x, 0)).first())
      place(dx: from, rect(width: until - from, height: height, fill: luma(238)))
      put(((from + until) / 2, -7pt), center, text(fill: luma(90), span.label))
    }
    for y in ys {
      place(dy: at((0, y)).last(), line(length: width, stroke: 0.4pt + luma(205)))
      put(at((0, y)), right, [#calc.round(y, digits: 3)])
    }
    for x in xs { put((at((x, 0)).first(), height + 7pt), center, [#calc.round(x, digits: 3)]) }
    put((width / 2, height + 19pt), center, x-title)
    place(dx: -34pt - height / 2, dy: height / 2 - 6pt, rotate(-90deg, box(width: height, height: 12pt, align(center + horizon, y-title))))
    for each in lines {
      let corners = each.points.map(at)
      place(curve(stroke: each.stroke, curve.move(corners.first()), ..corners.slice(1).map(curve.line)))
      if "marks" in each {
        for (x, y) in corners { place(dx: x - 2pt, dy: y - 2pt, circle(radius: 2pt, fill: stroke(each.stroke).paint)) }
      }
      if "label" in each { put(corners.last(), left, text(fill: stroke(each.stroke).paint, each.label)) }
    }
  })))
}

/// The example run's first event of a kind.
#let event(study, kind) = studies.at(study).example.events.find(each => each.kind == kind)

/// The time of the example run's fault, for a `plot`.
#let fault-span(study, label) = {
  let (atMs, data, ..) = event(study, "fault")
  (from: atMs / 1000, until: (atMs + data.forMs) / 1000, label: label)
}

/// The events of the example run as a sequence diagram. Time runs down, and not to scale.
#let sequence(study) = {
  set text(size: 8pt)
  set par(justify: false)
  let (old, new, others, api, machine) = range(5)
  let lanes = ([Old leader], [New leader], [Other members], [Control API], [Replacement])
  let rows = (
    ("fault", old, old, [freezes]),
    ("member-suspected", others, old, [pings get no answer: the members suspect it]),
    ("election-started", new, others, [asks for votes]),
    ("vote-granted", others, new, [a majority votes]),
    ("agent-lease-granted", api, new, [grants the lease for the new term]),
    ("member-dead", new, others, [grace period over: it is dead]),
    ("redeployment-accepted", new, api, [asks for a replacement, which fences the old machine]),
    ("generation-gone", api, old, [has stopped it, by force after a timeout]),
    ("node-launched", api, machine, [starts it]),
    ("node-serving", machine, api, [serves]),
  )
  let x(lane) = 72pt + lane * 80pt
  let step = 15.5pt
  box(width: 100%, height: (rows.len() + 1) * step, align(left + top, {
    for (lane, name) in lanes.enumerate() {
      place(dx: x(lane) - 40pt, box(width: 80pt, align(center, strong(name))))
      place(dx: x(lane), dy: 10pt, line(angle: 90deg, length: rows.len() * step + 4pt, stroke: 0.6pt + luma(190)))
    }
    for (row, (kind, from, to, label)) in rows.enumerate() {
      let y = (row + 1.6) * step
      let since = (event(study, kind).atMs - event(study, "fault").atMs) / 1000
      place(dy: y - 4pt, box(width: 34pt, align(right)[#calc.round(since, digits: 2)~s]))
      let colour = if to == old { red } else { blue }
      place(dx: x(from) - 2pt, dy: y - 2pt, circle(radius: 2pt, fill: colour))
      if from != to {
        let back = if to > from { -5pt } else { 5pt }
        place(line(start: (x(from), y), end: (x(to), y), stroke: 0.7pt + colour))
        place(polygon(fill: colour, (x(to), y), (x(to) + back, y - 2.2pt), (x(to) + back, y + 2.2pt)))
      }
      place(dx: x(calc.min(from, to)) + 7pt, dy: y - 8.5pt, box(fill: white, outset: (y: 1pt), label))
    }
  }))
}

#let healing-steps = (healDetect: luma(110), healElect: red, healReplace: green, healJoin: pink)

/// The median of each healing step, stacked. Each row is a label, a study and a variant.
#let steps(..rows) = {
  let draw(key, x) = {
    let at = 0
    for (metric, colour) in healing-steps {
      let length = median(..key, metric) / 1000
      place(horizon, dx: x(at), rect(width: x(length), height: 8pt, fill: colour))
      at += length
    }
  }
  let totals = rows.pos().map(((_, ..key)) => healing-steps.keys().map(metric => median(..key, metric)).sum())
  legend(healing-steps.pairs().map(((metric, colour)) => (metric.slice(4), colour)))
  v(-4pt)
  chart(
    rows.pos().zip(totals).map((((label, ..key), total)) => (label, draw.with(key), seconds(total))),
    calc.max(..totals) / 1000, "s",
  )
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

#let part(title, detail, colour) = rect(
  width: 100%, radius: 3pt, inset: 6pt, fill: colour.lighten(88%), stroke: 0.5pt + colour, [*#title* \ #detail],
)
#let arrow(body) = text(size: 8pt, body)

/// Boxes and arrows in three columns.
#let diagram(..cells) = {
  set text(size: 8.5pt)
  set par(justify: false)
  grid(columns: (1fr, 1fr, 1fr), gutter: 5pt, align: center + horizon, ..cells)
}

#let parts = diagram(
  grid.cell(colspan: 2, part([Control API], [records the slots and the lease, and decides], orange)),
  part([Launcher], [one for each runner], orange),
  grid.cell(colspan: 2, arrow[#sym.arrow.t reports, lease and replacement requests #h(2em) #sym.arrow.b commands]),
  arrow[#sym.arrow.b starts and stops machines],
  part([Bootstrap nodes], [ring: heartbeats, gossip, votes \ entry to the DHT], blue),
  part([Index nodes], [pull changes from each other \ answer searches], blue),
  part([Peers], [find each other in the DHT \ trade pieces and reputation reports], blue),
)

#let aws-parts = diagram(
  part([CloudFormation], [`cdk deploy`, `cdk destroy`], green),
  part([Control API], [one EC2 instance; state in DynamoDB], orange),
  part([Schedules], [`watchdog` heals, `reap` ends \ expired instances], green),
  arrow[#sym.arrow.b builds, starts and ends the cluster],
  arrow[#sym.arrow.b replaces machines #h(1em) #sym.arrow.t starts tests],
  arrow[#sym.arrow.b run without the control API],
  grid.cell(colspan: 3, part([Lambda functions], [`build`, `deploy`, `run-tests`, `teardown` and others; only they may launch or terminate instances], orange)),
  arrow[#sym.arrow.b `build`], grid.cell(colspan: 2, arrow[#sym.arrow.b `deploy`, `teardown`]),
  part([CodeBuild and ECR], [build and store the node image], green),
  grid.cell(colspan: 2, part([EC2 instances], [one node each; they pull the image, and report to the control API], blue)),
)
