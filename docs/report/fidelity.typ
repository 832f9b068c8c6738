#import "figures.typ": *

#let links = (good: [Good links], slow: [Half the rate], lossy: [Packet loss], transatlantic: [Two continents])
#let gap(variant) = median("bad-links-real", variant, "downloadMedian") / median("bad-links", variant, "downloadMedian") - 1
We ran one scenario with six leeches on both runners (@agreement).
#claim(("good", "slow").all(variant => calc.abs(gap(variant)) < 0.1))[On short, clean links, the medians differ by less than a tenth].
With loss or distance, #claim(("lossy", "transatlantic").all(variant => gap(variant) < 0 and gap(variant) > -1 / 6))[real
processes were faster, by up to a sixth]. Differences of that
size between simulated variants should therefore not be trusted. Loss
#claim(median("bad-links-real", "lossy", "downloadMedian") < 1.03 * median("bad-links-real", "good", "downloadMedian"))[has no
visible effect on processes], so the simulator's model of loss remains unconfirmed.

This is a limited check. Both runners run the same protocol code, and both model the links in software. It does not
show how Skep behaves on the internet.

#figure(
  dots(..links.pairs().map(((variant, label)) => (
    ([#label, simulated], "bad-links", variant, "downloadMedian"), ([on processes], "bad-links-real", variant, "downloadMedian"),
  )).join()),
  caption: [Median download time in the simulator (#source("bad-links")) and on processes (#source("bad-links-real")).],
) <agreement>

#let both(variant, metric) = (("healing-steps", variant, metric), ("healing-steps-real", variant, metric))
#let crash = both("leader-crashes", "healDetect")
#let (detect, replace) = (both("leader-freezes", "healDetect"), both("leader-freezes", "healReplace"))

Healing agrees only where the protocol sets the time. A frozen leader is detected after #value(..detect.first()) in the
simulator and #value(..detect.last()) on processes. Its replacement takes #value(..replace.first()) in the simulator, but
#claim(median(..replace.last()) < median(..replace.first()) / 2)[only #value(..replace.last()) on processes]. The process
launcher wakes a frozen process, which then exits on request. The simulated launcher cannot, and waits for its timeout.
It also learns of a crash later: after #value(..crash.first()) instead of #value(..crash.last()).
Simulated times for stopping and starting machines are assumptions, not results.
