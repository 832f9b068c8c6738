/** Tells the failures of a hunt's runs apart, and puts faults and failures into words. */
import { type ExpectationOutcome, memberOf, prefixOf, type RunRecord } from '@skep/contract';
import type { Targets, TimedFault } from './targets.ts';

export interface Symptom {
  /** Equal for failures of the same expectation, and for the same crash. */
  readonly key: string;
  /** A clause without a full stop. */
  readonly text: string;
  readonly atMs: number | undefined;
  /** True if a program that gets no faults has failed. The test itself is then broken. */
  readonly isOutside: boolean;
}

/** The line with which Python, Node, Go, Rust, Java and C name the reason for a crash. */
const crashReason =
  /^(?:\w*(?:Error|Exception)|panic|fatal error|thread .* panicked|.*Assertion .* failed)\b.*/m;

function describe({ expectation, detail, violation }: ExpectationOutcome): [key: string, text: string] {
  if (expectation === 'programs') {
    const ending = /^The (.*?)\. It/s.exec(detail)?.[1] ?? detail;
    const reason = crashReason.exec(detail)?.[0];
    const text = `the ${ending}${reason ? ` (${reason})` : ''}`;
    const group = prefixOf(violation?.slot ?? '');
    return [
      `${group} ${text.replace(' before it was ready', '').replace(/0x\w+|(?<!code )\b\d+/g, '')}`,
      text,
    ];
  }
  if (expectation === 'assertions') return [detail.split(' failed on ')[0]!, `the assertion ${detail}`];
  if (expectation === 'invariants') return [detail.split(':')[0]!, `an invariant was violated: ${detail}`];
  // The end of the time window differs between runs.
  const [found, wanted] = detail.replace(/ until [\d.]+[a-z]+$/, '').split(`, expected ${expectation} `);
  if (wanted === undefined) return [expectation, `${expectation} failed: ${detail.split('\n')[0]}`];
  const verb = found!.startsWith('no ') ? 'had' : 'was';
  return [`${expectation} ${wanted}`, `${expectation} ${verb} ${found}, expected ${wanted}`];
}

/** The failures of a run, the earliest first. */
export function symptomsOf({ verdict, expectations, violations }: RunRecord, targets: Targets): Symptom[] {
  const broken = violations.map(({ invariant, detail }): ExpectationOutcome => {
    return { expectation: 'invariants', outcome: 'failed', detail: `${invariant}: ${detail}` };
  });
  const failed = expectations.filter(
    ({ expectation, outcome }) => outcome === 'failed' && expectation !== 'invariants',
  );
  return (verdict === 'failed' ? [...broken, ...failed] : [])
    .map((outcome) => {
      const [key, text] = describe(outcome);
      const { atMs, slot = '' } = outcome.violation ?? {};
      return {
        key,
        text,
        atMs,
        isOutside: outcome.expectation === 'programs' && !targets.nodes.includes(slot),
      };
    })
    .sort((one, other) => (one.atMs ?? 0) - (other.atMs ?? 0));
}

const listed = (words: readonly string[]) => words.join(', ').replace(/, (?=[^,]+$)/, ' and ');

function nodesInWords(nodes: readonly string[], { plan, nodes: pool }: Targets): string {
  const groupOf = (slot: string) => memberOf(plan.cluster, slot)?.group ?? prefixOf(slot);
  const isGroup = plan.hunt.nodes === groupOf(nodes[0]!) && nodes.length === pool.length && nodes.length > 1;
  if (isGroup) return `all ${nodes.length} nodes of ${plan.hunt.nodes}`;
  return listed(nodes.length > 4 ? [...nodes.slice(0, 3), `${nodes.length - 3} more`] : nodes);
}

function faultInWords({ atMs, fault }: TimedFault, targets: Targets): string {
  const was = fault.nodes.length > 1 ? 'were' : 'was';
  const cuts = { both: `${was} cut off from`, in: 'could not receive from', out: 'could not send to' };
  const what =
    fault.kind === 'partition'
      ? `${cuts[fault.way]} ${nodesInWords(fault.from!, targets)}`
      : fault.kind === 'degrade'
        ? fault.lossRate === 1
          ? 'were cut off from each other'
          : `lost ${Math.round(fault.lossRate! * 100)} % of the packets`
        : ({ crash: 'crashed', stop: 'stopped', restart: 'restarted' }[fault.kind as string] ??
          `${was} paused`);
  const disk = 'disk' in fault && fault.disk === 'lose' ? ' with disk loss' : '';
  const duration = 'forMs' in fault ? ` for ${fault.forMs! / 1_000} s` : '';
  return `${nodesInWords(fault.nodes, targets)} ${what}${disk} at ${atMs / 1_000} s${duration}`;
}

/** For example "store-1 crashed at 2 s for 40 s". A long timeline gets only its length and its first fault. */
export function faultsInWords(faults: readonly TimedFault[], targets: Targets): string {
  const [first, ...more] = faults.map((each) => faultInWords(each, targets));
  if (first === undefined) return 'no faults';
  return more.length > 2
    ? `${first} and ${more.length} more faults followed`
    : [first, ...more].join(', and ');
}
