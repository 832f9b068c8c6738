/** The dialogs that inject faults. Each names the node and the consequences before anything happens. */

import type { Fault } from '@skep/contract';
import { ApiError } from '@skep/contract/api/api-error';
import { currentDisks, describeDisks } from '@skep/contract/cluster/disk-names';
import { traitsOf } from '@skep/contract/cluster/roles';
import { roleOf } from '@skep/contract/cluster/slot-names';
import { isPathFault, isProcessFault, takesDown } from '@skep/contract/faults/kinds';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { formatDuration } from '../model/format.ts';
import { attempt, Choice, Dialog, Field, show, tell, type Values } from '../shell/dialog.tsx';
import { amend } from '../shell/route.ts';
import { api } from '../shell/session.ts';
import type { Player } from './player.ts';
import { Warnings } from './warnings.tsx';

type Kind = Exclude<Fault['kind'], 'stop' | 'move' | 'reset' | 'custom'>;

interface Form {
  readonly action: string;
  readonly confirm: string;
  title(subject: string): string;
  /** The consequences, if the fault does not simply kill or silence the node. */
  readonly effect?: string;
  readonly fields?: ComponentChildren;
  build(nodes: string[], values: Values): Fault;
}

const duration = (value: string) => <Field label="For how long" name="for" value={value} />;

const forms: Readonly<Record<Kind, Form>> = {
  crash: {
    action: 'Kill',
    confirm: 'Kill it',
    title: (subject) => `Kill ${subject}?`,
    build: (nodes) => ({ kind: 'crash', nodes }),
  },
  restart: {
    action: 'Restart',
    confirm: 'Restart it',
    title: (subject) => `Restart ${subject}?`,
    effect: 'Its machine is killed, and a new one starts at once.',
    fields: (
      <Choice label="Its disk" name="disk" options={{ keep: 'Keep the data', lose: 'Lose the data' }} />
    ),
    build: (nodes, { text }) => ({ kind: 'restart', nodes, disk: text('disk') as 'keep' | 'lose' }),
  },
  pause: {
    action: 'Pause',
    confirm: 'Pause it',
    title: (subject) => `Pause ${subject}?`,
    fields: duration('4s'),
    build: (nodes, { ms }) => ({ kind: 'pause', nodes, forMs: ms('for') }),
  },
  partition: {
    action: 'Cut off',
    confirm: 'Cut it off',
    title: (subject) => `Cut off ${subject}?`,
    fields: duration('15s'),
    build: (nodes, { ms }) => ({ kind: 'partition', nodes, way: 'both', forMs: ms('for') }),
  },
  degrade: {
    action: 'Slow down',
    confirm: 'Slow it down',
    title: (subject) => `Slow down ${subject}?`,
    effect: 'All its traffic is delayed, and its link can be limited.',
    fields: (
      <>
        {duration('30s')}
        <Field label="Extra delay" name="delay" value="200ms" />
        <Field label="Link rate" name="rate" value="1 Mbit/s" placeholder="no limit" isOptional />
        <Field label="Lost packets in %" name="loss" value={0} range={[0, 100]} />
      </>
    ),
    build: (nodes, { ms, rate, number }) => ({
      kind: 'degrade',
      nodes,
      forMs: ms('for'),
      delayMs: ms('delay'),
      lossRate: number('loss') / 100,
      ...(rate('rate') > 0 && { upBytesPerSecond: rate('rate'), downBytesPerSecond: rate('rate') }),
    }),
  },
  clock: {
    action: 'Skew clock',
    confirm: 'Skew it',
    title: (subject) => `Skew the clock of ${subject}?`,
    effect: 'Its time of day becomes wrong. Timeouts and leases do not use that clock, so they should hold.',
    fields: (
      <>
        {duration('60s')}
        <Field label="Seconds to add" name="skew" value={3_600} range={[-86_400, 86_400]} />
      </>
    ),
    build: (nodes, { ms, number }) => ({
      kind: 'clock',
      nodes,
      forMs: ms('for'),
      skewMs: 1_000 * number('skew'),
    }),
  },
  disk: {
    action: 'Fill disk',
    confirm: 'Fill it',
    title: (subject) => `Fill the disk of ${subject}?`,
    effect: 'Its writes fail, so its downloads stop until there is room again. No real disk fills up.',
    fields: duration('30s'),
    build: (nodes, { ms }) => ({ kind: 'disk', nodes, forMs: ms('for'), full: true }),
  },
};

/** A fault acts on the processes of a program, and its machine stays. */
const programEffects: Partial<Record<Kind, string>> = {
  crash: 'All processes of its program are killed. It stays down until you restart it.',
  restart: 'All processes of its program are killed, and it starts again at once.',
  pause: 'All processes of its program freeze, and then continue.',
  partition: 'Its program runs on, but cannot reach any other node.',
  disk: 'Its program gets the error "No space left on device" in SKEP_DATA. No real disk fills up.',
};

export const faultActions = Object.entries(forms).map(
  ([kind, { action }]) => [kind as Kind, action] as const,
);

export function reachesPrograms({ recording: { spec } }: Player, kind: Kind): boolean {
  if (isPathFault({ kind })) return spec?.shaping === 'kernel';
  return kind === 'disk' ? spec?.powerCuts === true : isProcessFault({ kind });
}

/** Why this cluster cannot take a fault, or undefined if it can. */
export function refusalOf(player: Player, kind: Kind): string | undefined {
  const { spec, kind: cluster } = player.recording;
  if (isProcessFault({ kind })) return undefined;
  if (!cluster.hasEngine)
    return reachesPrograms(player, kind) ? undefined : 'This fault would not reach the programs.';
  const isMix = Object.values(spec?.groups ?? {}).some(({ client }) => client);
  return isMix ? 'A cluster with other BitTorrent clients cannot take this fault.' : undefined;
}

/** Asks before it injects a fault. With several `candidates`, the user chooses one. */
export function askFault(player: Player, kind: Kind, candidates: readonly string[]): void {
  player.showActionMoment();
  const refusal = refusalOf(player, kind) ?? (candidates.length === 0 && 'The cluster has no such node now.');
  if (refusal) tell(refusal);
  else if (kind === 'crash' && player.isSimulated) void attempt(() => killAtOnce(player, candidates[0]!));
  else show(<FaultDialog player={player} kind={kind} candidates={candidates} />);
}

/** The picture shows a kill a moment later. Until then, a second key press would hit the same node. */
const REPEATED_KILL_MS = 1_000;
let lastKill = { slot: '', atMs: 0 };

async function killAtOnce({ recording }: Player, slot: string): Promise<string> {
  if (slot === lastKill.slot && performance.now() - lastKill.atMs < REPEATED_KILL_MS) return '';
  lastKill = { slot, atMs: performance.now() };
  await api.injectFault({ params: { cluster: recording.name }, body: { kind: 'crash', nodes: [slot] } });
  amend({ node: undefined });
  // The headline tells the result, and a notice would cover it.
  return '';
}

function FaultDialog({
  player,
  kind,
  candidates,
}: {
  player: Player;
  kind: Kind;
  candidates: readonly string[];
}) {
  const [slot, setSlot] = useState(candidates[0]!);
  const [inject] = useState(() => injector(player.recording.name));
  const form = forms[kind];
  const { leader } = player.actionMoment;
  const isLeader = leader === slot;

  async function confirm(values: Values) {
    const fault = form.build([slot], values);
    if ('forMs' in fault && fault.forMs === 0) throw new Error('Enter a duration above zero, such as 4s.');
    const losesDisk = 'disk' in fault && fault.disk === 'lose' && traitsOf(slot).faultTarget === 'program';
    const disks = losesDisk ? await api.listDisks({ query: { cluster: player.recording.name } }) : [];
    const own = currentDisks(disks).filter((disk) => disk.slot === slot);
    const act = () => inject(fault, own.length > 0).then(() => amend({ t: undefined, node: undefined }));
    if (own.length === 0) return act();
    show(
      <Dialog title={`Empty the disk of ${slot}?`} confirm="Empty it" onConfirm={act} isHarmful>
        <p>This deletes all data on the disk of {describeDisks(own)}. You cannot undo this.</p>
      </Dialog>,
    );
  }

  return (
    <Dialog
      title={form.title(isLeader ? `${slot}, the leader` : slot)}
      confirm={form.confirm}
      onConfirm={confirm}
      isHarmful
    >
      <p>
        {(traitsOf(slot).faultTarget === 'program' && programEffects[kind]) ||
          form.effect ||
          consequences(player, kind, slot, isLeader)}
      </p>
      {candidates.length > 1 && (
        <label class="field">
          Node
          <select onChange={({ currentTarget }) => setSlot(currentTarget.value)}>
            {candidates.map((each) => (
              <option key={each} value={each}>
                {each === leader ? `${each}, the leader` : each}
              </option>
            ))}
          </select>
        </label>
      )}
      {form.fields}
      {takesDown({ kind }) && <Warnings player={player} slot={slot} />}
    </Dialog>
  );
}

function consequences(
  { recording: { spec, nodes } }: Player,
  kind: Kind,
  slot: string,
  isLeader: boolean,
): string {
  const isHealed = spec!.heal.some((role) => role === roleOf(slot));
  if (kind !== 'crash') {
    const fate = isHealed ? 'it is replaced' : 'it counts as dead';
    return `No other node hears from it. If that lasts longer than the grace period of ${formatDuration(spec!.graceMs)}, ${fate}.${kind === 'partition' && isHealed ? ' A replacement is cut off too, until the fault ends.' : ''}`;
  }
  const ring = [...nodes.values()].filter(({ role }) => role === 'bootstrap');
  const left = ring.filter((node) => node.state === 'serving' && node.slot !== slot).length;
  const leadership =
    2 * left <= ring.length
      ? 'The ring has no majority without it, so the control API steps in. '
      : isLeader && 'The others elect a new leader. ';
  return `${leadership || ''}${isHealed ? 'The cluster then asks for a new machine.' : 'This cluster does not replace such nodes.'}`;
}

/** A fault request is not idempotent. After a lost answer, this looks for the fault before it sends it again. */
function injector(cluster: string): (fault: Fault, emptyDisk: boolean) => Promise<void> {
  const params = { cluster };
  let knownIds: Set<string> | undefined;
  const hasArrived = async ({ kind, nodes }: Fault) => {
    const faults = await api.listFaults({ params });
    knownIds ??= new Set(faults.map(({ id }) => id));
    return faults.some(
      ({ id, fault }) => !knownIds!.has(id) && fault.kind === kind && fault.nodes[0] === nodes[0],
    );
  };
  return async (body, emptyDisk) => {
    if (await hasArrived(body)) return;
    try {
      await api.injectFault({ params, body, ...(emptyDisk && { query: { emptyDisk: 'true' } }) });
    } catch (error) {
      if ((error instanceof ApiError && error.problem) || !(await hasArrived(body))) throw error;
    }
  };
}

export const endFault = ({ recording }: Player, fault: string) =>
  attempt(async () => {
    await api.cancelFault({ params: { cluster: recording.name, fault } });
    return 'Ended the fault. A node that is cut off keeps it until it expires.';
  });
