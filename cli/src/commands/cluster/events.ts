import { writeFileSync } from 'node:fs';
import {
  type ApiClient,
  type ClusterEvent,
  causesOf,
  isForPeople,
  mergedOrder,
  originOf,
} from '@skep/contract';
import { type Command, Option } from 'commander';
import { eventsAfter, followEvents } from '../../api/event-stream.ts';
import { absolutePath, parseInteger } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { formatFields, printable } from '../../basics/terminal/format.ts';
import type { Output } from '../../basics/terminal/output.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';

interface EventsFlags extends ClusterFlags {
  readonly follow?: boolean;
  readonly merged?: boolean;
  readonly svg?: string;
  readonly after?: number;
}

const MAX_DRAWN = 2_000;

export function eventsCommand(perform: Perform): Command {
  return clusterCommand('events')
    .option('-f, --follow', 'keep printing new events until Ctrl-C')
    .option(
      '--after <sequence>',
      'show only events after this sequence number',
      parseInteger(0, Number.MAX_SAFE_INTEGER),
    )
    .addOption(
      new Option(
        '--merged',
        'sort events in causal order (by Lamport timestamp) instead of by arrival',
      ).conflicts('follow'),
    )
    .addOption(
      new Option(
        '--svg <file>',
        'write a space-time diagram of up to 2000 events; --after 0 includes the start-up',
      )
        .argParser(absolutePath)
        .conflicts('follow'),
    )
    .action((flags: EventsFlags) => perform(flags, (context) => showEvents(context, flags)));
}

async function showEvents(context: Context, flags: EventsFlags): Promise<void> {
  const { output, host, interrupts } = context;
  const { api, cluster, uid } = await connectToCluster(context, flags);
  const after = flags.after ?? 0;
  if (flags.follow) {
    const { clock } = host;
    const onEvent = (event: ClusterEvent) => {
      if (isForPeople(event)) show(output, event);
    };
    const onRestart = (reason: string) =>
      output.note(`skep: ${reason} Starting again with the oldest event.`);
    await followEvents({ api, cluster, uid, clock, signal: interrupts.signal, after, onEvent, onRestart });
    return;
  }
  if (flags.svg !== undefined) {
    await drawEvents(api, cluster, flags.after, flags.svg);
    output.note(`Wrote the diagram to ${flags.svg}`);
  }
  if (flags.merged) {
    const events: ClusterEvent[] = [];
    for await (const event of eventsAfter(api, cluster, after)) events.push(event);
    for (const merged of mergedLog(events)) {
      output.result(merged);
      output.line(describeMerged(merged));
    }
  } else if (flags.svg !== undefined) {
    output.result({ ok: true, svg: flags.svg });
  } else {
    for await (const event of eventsAfter(api, cluster, after)) show(output, event);
  }
}

function show(output: Output, event: ClusterEvent): void {
  output.result(event);
  output.line(describeEvent(event));
}

async function drawEvents(
  api: ApiClient,
  cluster: string,
  after: number | undefined,
  file: string,
): Promise<void> {
  const query = { limit: MAX_DRAWN, ...(after === undefined ? {} : { after }) };
  const answer = await api.drawEvents({ params: { cluster }, query });
  writeFileSync(file, await answer.text());
}

/** An event with the machine or service that recorded it, and the sequence numbers of its known causes. */
export type MergedEvent = ClusterEvent & {
  readonly origin: string;
  readonly causes: readonly number[];
};

/** Sorts events into a total order that does not depend on their order of arrival. */
function mergedLog(events: readonly ClusterEvent[]): readonly MergedEvent[] {
  const ordered = mergedOrder(events);
  const causes = ordered.map((): number[] => []);
  for (const { from, to } of causesOf(ordered)) causes[to]!.push(ordered[from]!.sequence);
  return ordered.map((event, place) => ({ ...event, origin: originOf(event), causes: causes[place]! }));
}

function describeEvent(event: ClusterEvent): string {
  return printable(`${timeOf(event.atMs)}  ${machineOf(event).padEnd(15)}  ${what(event)}`);
}

/** Formats the Lamport timestamp, the time on the control API's clock, the origin and the event. */
function describeMerged(event: MergedEvent): string {
  const { lamport, origin, happenedAtMs, atMs } = event;
  const machine = machineOf(event);
  const about = machine === '' || machine === origin ? '' : `${machine} `;
  const time = timeOf(happenedAtMs ?? atMs);
  return printable(`${String(lamport).padStart(7)}  ${time}  ${origin.padEnd(15)}  ${about}${what(event)}`);
}

function timeOf(atMs: number): string {
  return new Date(atMs).toISOString().slice(11, 23);
}

function machineOf({ slot, generation }: ClusterEvent): string {
  return slot === undefined ? '' : `${slot}@${generation}`;
}

function what({ kind, data }: ClusterEvent): string {
  return `${kind}  ${formatFields(data)}`.trimEnd();
}
