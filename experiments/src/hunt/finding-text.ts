/** Describes a finding: in one sentence, and as a bug report for a reader who does not know Skep. */
import {
  buildName,
  cutsPower,
  faultWords,
  type HuntFaultKind,
  isCheck,
  needsRunningNode,
  programGroups,
  scriptFields,
  type TimelineEntry,
} from '@skep/contract';
import { placeholderOf } from '@skep/contract/cluster/known-secrets';
import { formatLogLine } from '@skep/contract/cluster/log-lines';
import { countOf } from '@skep/contract/words';
import {
  faultsIn,
  type HuntPlan,
  isDuringUpdate,
  type Targets,
  type Timed,
  type TimedFault,
  timedEntries,
} from '../plan/hunt/targets.ts';
import { hasSecrets, jsonWithoutEnv, SECRETS_NOTE, secretsOfPlan } from '../plan/plan-secrets.ts';
import { shellCommand } from '../plan/shell-command.ts';
import { type Finding, repeats } from './hunt.ts';
import { courseInWords, firstStageInWords, listed } from './symptoms.ts';
import type { NodeLine } from './unusual-lines.ts';

export interface ReportFacts {
  readonly targets: Targets;
  readonly unusualLines: readonly NodeLine[];
  /** The command that repeats the run, in the folder of the scenario. */
  readonly command: string;
  /** The text of the short scripts that the commands name, by their paths. */
  readonly scripts: ReadonlyMap<string, string>;
}

/** For each check: the failure in a few words, and the promise that it breaks. */
const checks: Record<string, readonly [failure: string, promise: string]> = {
  recovers: [
    'the nodes do not recover',
    'After the faults, the nodes accept new values and answer reads again.',
  ],
  converges: ['the nodes disagree', 'In the end, all nodes read the same values.'],
  integrity: ['a read has a value that nobody added', 'A read returns only values that were added.'],
  durable: ['acknowledged values are missing', 'In the end, every node reads every acknowledged value.'],
  linearizable: [
    'reads are not linearizable',
    'Adds and reads are linearizable. For example, a read has every value that was acknowledged before it.',
  ],
  ordered: [
    'reads disagree about the order',
    'All reads have the values in the same order, and no value twice.',
  ],
  programs: ['a program fails', 'No program exits by itself, and each becomes ready again after the faults.'],
  check: ['a check fails', 'After the recovery, the checks in the last steps exit with 0.'],
  assertions: ['an assertion fails', "The program's own assertions hold."],
};

const faultNames: Record<HuntFaultKind, string> = {
  crash: 'a crash',
  partition: 'a partition',
  pause: 'a pause',
  'one-way': 'a one-way partition',
  partial: 'a partial partition',
  loss: 'packet loss',
  stop: 'a restart',
  reset: 'a reset of connections',
  power: 'a power cut',
  move: 'a change of address',
  disk: 'a full disk',
};

const variables: Record<string, string> = {
  SKEP_ADDRESS: "the node's IP address",
  SKEP_DATA: "the node's data folder, which is empty at first",
  SKEP_GENERATION: "1 on the node's first machine, 2 on its second, and so on",
  SKEP_GROUP: "the name of the node's group",
  SKEP_INCARNATION: '1 at the first start of the program, and higher at each later start',
  SKEP_INDEX: "the node's position in its group, from 0",
  SKEP_NEIGHBOURS: 'the addresses of the nodes that it can reach',
  SKEP_NODES: 'the path of a JSON file with the name, the group and the address of each node',
  SKEP_PEERS: 'the addresses of all nodes of the group',
  SKEP_REGION: "the node's region",
  SKEP_SEED: 'a random number that is the same in each run',
  SKEP_SLOT: "the node's name, which is also its host name",
  SKEP_START: 'the path of a file that appears when all nodes are ready',
};

/** Explains the variables that occur in these commands and scripts. */
function variablesIn(texts: readonly string[], { cluster }: HuntPlan): string[] {
  const ofGroups = programGroups(cluster).map(({ name }) => [
    `SKEP_PEERS_${name.toUpperCase()}`,
    `the addresses of all nodes of ${name}`,
  ]);
  const used = new Set(texts.join('\n').match(/\bSKEP_[A-Z0-9_]+/g));
  const lines = [...Object.entries(variables), ...ofGroups]
    .filter(([name]) => used.has(name!))
    .map(([name, meaning]) => `- \`${name}\`: ${meaning}`);
  if (lines.length === 0) return ['Each node has its own IP address.'];
  return [
    'Each node has its own IP address. Its commands use these environment variables:',
    lines.join('\n'),
  ];
}

const POWER_CUT = `A power cut loses the writes that the program has not synced. SIGKILL alone keeps them. To make one:

- Keep each node's data folder on ext4 in a loop device. Run \`sync\` once when all nodes are ready.
- At the cut, drop all packets of the node, and kill its program with SIGKILL.
- Run \`xfs_io -x -c shutdown FOLDER\`, which ends the file system without a flush. Unmount it, and mount it again.
- Let the packets pass again when you start the program.`;

const UPDATE_ORDER = 'It goes from the highest number down, and each node keeps its data folder.';

const seconds = (ms: number) => `${ms / 1_000} s`;
const fenced = (text: string, language = 'text') => `\`\`\`\`${language}\n${text.trimEnd()}\n\`\`\`\``;

/** A command inside an item of a list. One with several lines needs a block of its own. */
const quoted = (command: string) =>
  command.trim().includes('\n')
    ? `this script\n${fenced(command, 'sh')}\n`.replaceAll('\n', '\n   ')
    : `\`\` ${command.trim()} \`\``;

/** For example "4 of 5 reruns". */
function countInWords({ reruns, isInProgress }: Finding): string {
  if (reruns === undefined) return 'not confirmed';
  const count = `${reruns.failed} of ${countOf(reruns.of, 'rerun')}${isInProgress ? ' so far' : ''}`;
  return reruns.failedOtherwise > 0
    ? `${count}; ${reruns.failedOtherwise} more failed in another way`
    : count;
}

/** Whether the update causes the failure. Undefined without an update, and if the runs do not show it. */
export function isReleaseToBlame(finding: Finding): boolean | undefined {
  const { oldVersion, run } = finding;
  if (oldVersion?.failsToo || run.stages?.keepsOldVersion) return false;
  // A rare failure may have spared the old version by luck.
  return oldVersion && oldVersion.passed === oldVersion.of && repeats(finding) ? true : undefined;
}

function blameInWords(finding: Finding): string {
  const { oldVersion } = finding;
  const isToBlame = isReleaseToBlame(finding);
  if (isToBlame === false)
    return 'The release is not the cause: the old version alone fails in the same way.';
  const verdict = isToBlame ? 'The release is the cause' : 'It is not known whether the release is the cause';
  if (oldVersion === undefined) return `${verdict}.`;
  return `${verdict}: the old version alone passed ${oldVersion.passed} of ${countOf(oldVersion.of, 'run')} with the same faults and restarts.`;
}

/** The faults, the failure and its count. With an update, a second sentence says whether that is the cause. */
export function findingInWords(finding: Finding, targets: Targets): string {
  const { run, symptom } = finding;
  const failure = `${symptom.text} (${countInWords(finding)}).`;
  if (run.stages) return `With ${courseInWords(run, targets)}: ${failure} ${blameInWords(finding)}`;
  if (run.timeline.length > 0) return `After ${courseInWords(run, targets)}, ${failure}`;
  return `This failure needs no fault. In a run of ${seconds(run.forMs!)} without faults, ${failure}`;
}

/** For example "  12.500 store-1 | panic: …". */
export const formatNodeLine = ({ atMs, slot, text }: NodeLine): string =>
  formatLogLine({ atMs, text: `${slot} | ${text}` }).trimEnd();

/** Says how to make a fault by hand. */
function instructionFor({ fault, role }: TimedFault): string {
  const nodes = role ? `the node at which the metric ${role} is 1` : listed(fault.nodes);
  const data = 'disk' in fault && fault.disk === 'lose' ? 'an empty data folder' : 'the same data folder';
  const time = 'forMs' in fault ? seconds(fault.forMs!) : '';
  const restart = `Start the program again ${time ? `${time} later` : 'at once'}, with ${data}.`;
  switch (fault.kind) {
    case 'crash':
    case 'restart':
      if (cutsPower(fault)) return `cut the power of ${nodes}. ${restart}`;
      return `kill the program on ${nodes} with SIGKILL. ${restart}`;
    case 'stop':
      return `stop the program on ${nodes} with SIGTERM. ${restart}`;
    case 'pause':
      return `freeze the program on ${nodes} with SIGSTOP. Send SIGCONT ${time} later.`;
    case 'move':
      return `give ${nodes} a new IP address, without telling the program.`;
    case 'reset':
      return `reset the open TCP connections of ${nodes} to the other nodes, for example with \`ss -K\`.`;
    case 'custom': {
      const again = fault.exits ? ' When the program has exited, start it again.' : '';
      const end = fault.end ? ` Run ${quoted(fault.end)} there ${time} later, until it succeeds.` : '';
      return `run ${quoted(fault.start)} on ${nodes}.${again}${end}`;
    }
    case 'partition': {
      const others = role
        ? `the others of ${listed([...fault.nodes, ...fault.from!].sort())}`
        : listed(fault.from!);
      const ways = {
        both: `between ${nodes} on one side and ${others} on the other`,
        in: `from ${others} to ${nodes}`,
        out: `from ${nodes} to ${others}`,
      };
      return `drop all packets ${ways[fault.way]} for ${time}.`;
    }
    case 'degrade':
      if (fault.lossRate === 1) return `drop all packets among ${nodes} for ${time}.`;
      return `drop ${Math.round(fault.lossRate! * 100)} % of the packets to and from ${nodes} for ${time}.`;
    case 'disk':
      return `fill the disk with the data of ${nodes}, for example with \`fallocate\`. Free that space ${time} later.`;
    case 'clock':
      return `make sure that ${nodes} is ${faultWords(fault)} for ${time}.`;
  }
}

/** A list gets double quotes, because its words may use variables. */
function commandLine(command: string | readonly unknown[]): string {
  if (typeof command === 'string') return command;
  const wordOf = (word: string) => (/^[\w./:=@,-]+$/.test(word) ? word : JSON.stringify(word));
  return command.map(String).map(wordOf).join(' ');
}

function setUpOf(plan: HuntPlan, scripts: Iterable<string>): string[] {
  const { cluster, setup, network, workload, messages } = plan;
  const groups = programGroups(cluster).flatMap(
    ({ name, count, command = [], env = {}, image, build, ready }) => {
      const names = count === 1 ? `${name}-1` : `${name}-1 to ${name}-${count}`;
      const exports = Object.keys(env).map((each) =>
        shellCommand(['export', `${each}=${placeholderOf(each)}`]),
      );
      const dockerfile = build ? `, with the programs of \`docker build ${buildName(build)}\`` : '';
      const source = image ? `, from the image \`${image}\`` : dockerfile;
      const signs = [
        ready?.tcp && `port ${ready.tcp} accepts connections`,
        ready?.http && `\`${ready.http}\` answers over HTTP`,
        ready?.log && `it has printed \`${ready.log}\``,
        ready?.command && `\`${commandLine(ready.command)}\` succeeds`,
      ].filter((sign) => typeof sign === 'string');
      return [
        `Start ${countOf(count, 'node')} (${names})${source}:`,
        fenced([...exports, commandLine(command) || "# the image's own command"].join('\n'), 'sh'),
        ...(ready ? [`A node is ready when ${listed(signs)}.`] : []),
      ];
    },
  );
  if (groups.length === 0) return ['Skep starts this cluster:', fenced(jsonWithoutEnv(cluster), 'json')];
  const commands = [
    ...groups,
    workload?.add ?? '',
    workload?.read ?? '',
    JSON.stringify([plan.hunt, plan.timeline]),
  ];
  return [
    ...(setup ? ['Prepare the programs:', fenced(setup, 'sh')] : []),
    ...groups,
    ...(plan.update
      ? ['The new version differs in these fields:', fenced(jsonWithoutEnv(plan.update), 'json')]
      : []),
    ...variablesIn([...commands, ...scripts], plan),
    ...(network ? [`The network has these conditions: \`${JSON.stringify(network)}\``] : []),
    ...(messages
      ? [
          `The programs print each message that they send and receive. The running nodes of ${[messages.nodes].flat().join(' and ')} should receive it within ${messages.withinMs / 1_000} s.`,
        ]
      : []),
    ...(workload
      ? [
          `During the whole test, the nodes of ${workload.nodes} together add about ${workload.rate} values per second. ` +
            (workload.quietRecovery
              ? 'They add nothing from the end of the last fault until the end of the recovery. '
              : '') +
            'Each value is a new word in `SKEP_VALUE`. It is *acknowledged* if this command exits with 0:',
          fenced(workload.add, 'sh'),
          'Each of these nodes also reads all values, from time to time and at the end:',
          fenced(workload.read, 'sh'),
        ]
      : []),
  ];
}

function checkInWords({ script, withinMs }: TimelineEntry): string {
  const { file, command, nodes } = scriptFields(script!);
  const place =
    nodes === undefined ? 'every node' : typeof nodes === 'string' ? nodes : JSON.stringify(nodes);
  return `Run ${quoted(command ?? file!)} on ${place}.${withinMs ? ` Repeat it for ${seconds(withinMs)} if it fails.` : ''}`;
}

/** The steps of a run whose faults happen during its last stage. */
function stepsDuringUpdate({ timeline, stages }: Finding['run'], plan: HuntPlan): string[] {
  const update = `a rolling update, with ${firstStageInWords(stages!)}. ${UPDATE_ORDER}`;
  return [
    'Wait until all nodes are ready.',
    ...(stages!.end
      ? [`Complete ${update}`, `Begin a rolling update to the ${stages!.end} version.`]
      : [`Begin ${update}`]),
    ...faultsIn(timeline).map((each) => {
      const needsProgram = needsRunningNode(each.fault) && each.fault.nodes.includes(each.during!);
      const wait = `${seconds(each.atMs)}${needsProgram ? ', and until its next program has been launched' : ''}`;
      return `When this update begins to change ${each.during}, wait ${wait}. Then ${instructionFor(each)}`;
    }),
    `Let the update end. Wait until the nodes are ready again, and give them ${seconds(plan.recoveryMs)} to recover.`,
  ];
}

function timedSteps(run: Finding['run'], plan: HuntPlan): string[] {
  const stepFor = (each: Timed) =>
    'fault' in each
      ? instructionFor(each)
      : `perform this action: \`${JSON.stringify(plan.hunt.actions![each.action])}\``;
  return [
    ...(run.stages ? [`Begin a rolling update, with ${firstStageInWords(run.stages)}. ${UPDATE_ORDER}`] : []),
    'Wait until all nodes are ready. The times below count from then.',
    ...(timedEntries(plan).length > 0
      ? [`Also perform these actions: \`\` ${JSON.stringify(timedEntries(plan))} \`\``]
      : []),
    ...run.timeline.map((each) => `At ${seconds(each.atMs)}, ${stepFor(each)}`),
    run.timeline.length === 0
      ? `Let the nodes run for ${seconds(run.forMs!)}, without any fault.`
      : `Wait until the nodes are ready again, and give them ${seconds(plan.recoveryMs)} to recover.`,
    ...(run.stages?.end ? [`Bring all nodes to the ${run.stages.end} version.`] : []),
  ];
}

function stepsOf({ run }: Finding, { plan }: Targets): string {
  const steps = [
    ...(isDuringUpdate(run.timeline) ? stepsDuringUpdate(run, plan) : timedSteps(run, plan)),
    ...plan.timeline.filter(isCheck).map(checkInWords),
  ];
  const list = steps.map((step, index) => `${index + 1}. ${step}`).join('\n');
  return faultsIn(run.timeline).some(({ fault }) => cutsPower(fault)) ? `${list}\n\n${POWER_CUT}` : list;
}

function frequencyOf(finding: Finding): string {
  const { reruns, control, run } = finding;
  const sentences = [
    reruns === undefined
      ? 'We saw it with these steps, but have not counted how often they fail.'
      : `We repeated these steps, and saw the same failure in ${countInWords(finding)}.`,
  ];
  if (run.timeline.length > 0 && control?.record.verdict === 'passed')
    sentences.push(`A run of ${seconds(control.forMs!)} without these faults passed.`);
  if (run.wasOverloaded) sentences.push('The computer was overloaded during the run shown here.');
  return sentences.join(' ');
}

/** The text of finding.md. */
export function findingReport(finding: Finding, facts: ReportFacts): string {
  const { targets, unusualLines, command, scripts } = facts;
  const { expectation, expected = 'met', detail } = finding.symptom.outcome;
  const { record, timeline } = finding.run;
  const [failure, promise] = checks[expectation] ?? [
    `${expectation} is not ${expected}`,
    `The measurement \`${expectation}\` is ${expected}.`,
  ];
  const kinds = [...new Set(faultsIn(timeline).map(({ kind }) => faultNames[kind as HuntFaultKind] ?? kind))];
  const { acknowledged, lost } = record.metrics;
  const blocks = [
    `# ${targets.plan.name}: ${failure}${kinds.length > 0 ? `, after ${listed(kinds)}` : ''}`,
    findingInWords(finding, targets),
    '## Set-up',
    ...(hasSecrets(targets.plan) ? [SECRETS_NOTE] : []),
    ...setUpOf(targets.plan, scripts.values()),
    '## Steps',
    stepsOf(finding, targets),
    '## Expected result',
    promise,
    '## Actual result',
    fenced(detail),
    ...(lost ? [`${lost} of ${acknowledged} acknowledged values are in none of the final reads.`] : []),
    '## How often',
    frequencyOf(finding),
  ];
  if (unusualLines.length > 0)
    blocks.push(
      '## Unusual log lines',
      'The runs without faults printed no such lines, apart from other numbers and ids. They need not be the cause. ' +
        'Errors come first, and the first column is the time in seconds.',
      fenced(unusualLines.map(formatNodeLine).join('\n')),
    );
  const files = [
    '`report.html`: the timeline of the run',
    ...(record.logs ? ['`merged.log`: the output of all nodes'] : []),
    ...(targets.plan.messages ? ['`messages.csv`: every message, and the nodes that missed it'] : []),
    ...(targets.plan.workload ? ['`history.ndjson`: every add and read'] : []),
    ...(record.keptData ? ['`data/`: the data folder of each node at the end'] : []),
  ];
  blocks.push(
    '## Files',
    `Skep ${record.versions.skep}, a tool that tests distributed systems under faults, made this run. Its folder has:`,
    files.map((line) => `- ${line}`).join('\n'),
    ...[...scripts].flatMap(([path, text]) => [
      `The commands use \`${path}\`:`,
      fenced(text, path.split('.').at(-1)),
    ]),
  );
  // A command, a script or a log line may repeat a value.
  const text = secretsOfPlan(targets.plan).hide(blocks.join('\n\n'));
  return `${text}\n\nWith Skep, this command repeats the steps in the folder of the test:\n\n${fenced(command, 'sh')}\n`;
}
