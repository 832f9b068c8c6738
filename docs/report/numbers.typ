// The functions through which the report's text reads its data. tools/report/build.ts provides the data.
#let data = json(bytes(sys.inputs.data))
#let studies = data.studies

/// The studies that the report cites, in the order of their numbers.
#let cited = (
  "fidelity", "fidelity-process", "fidelity-kubernetes", "swarm-size", "distribution-bound", "large-file", "bound",
  "clustering",
  "clients", "transfer", "swarm", "seeders-and-leeches", "seeder-dies", "leeches-die", "healing-steps", "false-alarms",
  "partition", "control-api-away", "index-heals", "reputation", "sybil-limits", "sybil-upload", "sybil-policies",
  "sybil-connections", "dht-eclipse", "etcd", "gossipsub", "nodes", "update",
)

/// The study's number, linked to its command in the appendix.
#let source(study) = link(label("study-" + study), "S" + str(cited.position(name => name == study) + 1))

/// Whether the study ran on real processes or containers.
#let is-real(study) = studies.at(study).class != "simulated"

#let summary(study, variant, metric) = studies.at(study).variants.at(variant).at(metric)

/// The median over the runs, for use in a `claim`. An unfinished time is infinite.
#let median(..key) = { let value = summary(..key).value; if value == none { float.inf } else { value } }

/// The largest value of any run.
#let most(..key) = calc.max(..summary(..key).values)

/// Whether the 95 % interval of the first result lies below that of the second.
#let clearly-below(one, other) = {
  let (low, high) = (one, other).map(key => summary(..key).at("interval", default: none))
  low != none and high != none and low.at(1) < high.at(0)
}

/// Prints a median without its source, for a table whose caption names the study. The test checks each record.
#let cell(study, variant, metric, form: "long") = {
  let text = summary(study, variant, metric).at(form)
  [#metadata((study: study, variant: variant, metric: metric, text: text))<number>]
  text.replace(regex(" (s|ms|%|[KMG]iB)"), found => "\u{a0}" + found.captures.first())
}

#let marked(study, body) = [#body#text(size: 0.78em, fill: luma(100))[~\[#source(study)\]]]

/// Prints a median and its source.
#let value(study, ..key) = marked(study, cell(study, ..key, form: "short"))

/// Prints a median, its 95 % interval and its source.
#let interval(study, ..key) = marked(study, cell(study, ..key))

/// Prints in how many runs a metric was above zero.
#let runs-with(study, variant, metric) = {
  let values = summary(study, variant, metric).values
  let text = str(values.filter(value => value > 0).len()) + " of " + str(values.len())
  [#metadata((study: study, variant: variant, metric: metric, text: text))<number>#text]
}

/// Prints a share or a ratio that the text has computed from medians.
#let percent(share) = [#calc.round(100 * share)~%]
#let factor(ratio) = str(calc.round(ratio, digits: if ratio < 2 { 2 } else if ratio < 10 { 1 } else { 0 }))
#let seconds(ms) = [#calc.round(ms / 1000, digits: 1)~s]

/// Prints `body`. If new data contradict it, it is red and the build fails.
#let claim(holds, body) = if holds { body } else [#metadata(repr(body))<contradicted>#text(fill: red, body)]

/// The judgement of the expectation or goal of a study whose description matches `pattern`.
#let judged(study, pattern) = {
  let all = studies.at(study).expectations + studies.at(study).at("goals", default: ())
  let found = all.filter(each => each.expectation.contains(regex(pattern)))
  assert(found.len() == 1, message: study + " has " + str(found.len()) + " expectations that match " + pattern)
  found.first()
}

/// Prints a parameter. Stops the build if `file` no longer contains `found`, which defaults to the parameter.
#let given(file, parameter, found: none) = {
  let wanted = if found == none { parameter } else { found }
  assert(read("/" + file).contains(wanted), message: file + " no longer contains " + wanted + ". Update the report.")
  parameter.replace(" ", "\u{a0}")
}

/// Prints the default of a duration in the cluster spec.
#let setting(name) = [#(data.settings.at(name) / 1000)~s]

#let dollars(amount) = {
  let cents = int(calc.round(amount * 100))
  "$" + str(calc.quo(cents, 100)) + "." + str(100 + calc.rem(cents, 100)).slice(1)
}
