#import "figures.typ": *

#let runners = ("fidelity", "fidelity-process", "fidelity-kubernetes")
#let (sim, process, pods) = runners
#let gap(study, variant, metric) = calc.abs(median(study, variant, metric) / median(sim, variant, metric) - 1)
#let widest(variant, metric) = calc.max(..(process, pods).map(study => gap(study, variant, metric)))
We ran one scenario file on three runners (@agreement). Three leeches download #given("scenarios/fidelity.yaml", "2 MiB"),
while the ring's leader crashes or freezes, or while the links lose packets.

#let row(label, variant, metric) = (label, ..runners.map(study => cell(study, variant, metric)))
#figure(
  sheet(
    4, ([], [Simulator], [Processes], [Kubernetes]),
    row([Download, no loss], "crash", "downloadMedian"),
    row([Download, #given("scenarios/fidelity.yaml", "5 %") loss], "loss", "downloadMedian"),
    row([Detect a freeze], "freeze", "healDetect"), row([Detect a crash], "crash", "healDetect"),
    row([Replace after a freeze], "freeze", "healReplace"), row([Replace after a crash], "crash", "healReplace"),
  ),
  caption: [The same scenario on three runners (#runners.map(source).join(", ")).],
) <agreement>

#claim(widest("crash", "downloadMedian") < 0.15 and widest("freeze", "healDetect") < 0.15)[The runners agree where a link's rate
or a timeout sets the time.] The real medians differ from the simulated one by at most
#percent(widest("crash", "downloadMedian")) for the download without loss, and #percent(widest("loss", "downloadMedian"))
with loss. For detecting a freeze, they differ by at most #percent(widest("freeze", "healDetect")). Smaller differences
between simulated variants should not be trusted. These links are slow and short, so loss costs little. On faster or
longer ones, its cost depends on TCP's congestion control, and the runners can differ widely.

#claim(widest("freeze", "healReplace") > 0.25 or widest("crash", "healReplace") > 0.25)[They disagree about starting and
stopping machines.] The simulator's times for those steps, and for noticing a crash, are assumptions. For example, its launcher waits for a timeout
before it kills a frozen machine, while the process launcher wakes it and asks it to exit. This is also a limited check:
all three runners model the links in software, so it does not show how Skep behaves on the internet.
