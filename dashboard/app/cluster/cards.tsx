/** The right column: where the healing time went, the active faults, and the events in words. */

import { diskOnReturn } from '@skep/contract/cluster/disk-names';
import { describeParts, describeProgress, progressOf } from '@skep/contract/cluster/revision-words';
import { prefixOf } from '@skep/contract/cluster/slot-names';
import { type Healing, machineOf, type Step, stepNames } from '@skep/contract/events/story';
import { countWhile } from '@skep/contract/study/readings';
import { countOf, shortList } from '@skep/contract/words';
import { useMemo, useState } from 'preact/hooks';
import { formatClock, formatDuration } from '../model/format.ts';
import { fateOf } from '../model/headline.ts';
import { faultLabel } from '../model/lines.ts';
import { isOpen } from '../model/moment.ts';
import { Action } from '../shell/dialog.tsx';
import { Sign } from '../shell/sign.tsx';
import { isPhone } from '../shell/theme.ts';
import { endFault } from './faults.tsx';
import { showLog } from './log.tsx';
import { addNode, cancelRedeployment, cancelUpdate } from './operations.tsx';
import type { Player } from './player.ts';

const stepColours: Partial<Record<Step, string>> = { suspected: 'doubt', noticed: 'dead', elected: 'ink' };
const replacementSteps: readonly Step[] = ['decided', 'gone', 'launched', 'joined', 'serving'];

export function HealingCard({ player }: { player: Player }) {
  const { healings, timeMs } = player.moment.value;
  // A leader's death is the better story, unless another healing is under way or clearly newer.
  const newest = healings.at(-1);
  const healing =
    healings.findLast((each) => isOpen(each, timeMs)) ??
    healings.findLast(({ wasLeader, fromMs }) => wasLeader && newest!.fromMs - fromMs < 3_000) ??
    newest;
  if (healing === undefined)
    return (
      <div class="card">
        <h2>Nothing to heal</h2>
        <p>When a node dies, this card shows how the others notice it and have it replaced.</p>
      </div>
    );
  const { slot, fromMs, endMs = Infinity, steps, generation } = healing;
  const isOver = endMs <= timeMs;
  const title = !isOver ? 'Healing' : steps.serving === undefined ? 'Did not replace' : 'Healed';
  const canCancel =
    !isOver && steps.decided !== undefined && player.may('cancelRedeployment') && player.isFollowing.value;
  return (
    <div class="card">
      <h2>
        {title} {slot} <b>{formatDuration(Math.min(timeMs, endMs) - fromMs)}</b>
      </h2>
      <p>
        {healing.wasLeader ? 'The leader' : 'It'} {fateOf(healing)}.{' '}
        {isOver ? 'This is where the time went.' : 'The steps so far:'}
      </p>
      <Steps healing={healing} timeMs={timeMs} />
      {isOver && (
        <Action kind="plain" onClick={() => player.playFrom(fromMs - 1_000)}>
          Replay this
        </Action>
      )}
      {canCancel && (
        <Action kind="plain" onClick={() => cancelRedeployment(player, slot, generation + 1)}>
          Cancel the replacement
        </Action>
      )}
    </div>
  );
}

function Steps({
  healing: { steps, fromMs, endMs, wasLeader },
  timeMs,
}: {
  healing: Healing;
  timeMs: number;
}) {
  const isExpected = (step: Step) =>
    endMs === undefined && (replacementSteps.includes(step) || (step === 'elected' && wasLeader));
  const shown = (Object.keys(stepNames) as Step[])
    .filter((step) => steps[step] !== undefined || isExpected(step))
    .sort((a, b) => (steps[a] ?? Number.MAX_VALUE) - (steps[b] ?? Number.MAX_VALUE));
  const spanMs = Math.max(1, (endMs ?? timeMs) - fromMs);
  const percent = (ms: number) => `${((100 * ms) / spanMs).toFixed(1)}%`;
  return (
    <ol class="steps">
      {shown.map((step, place) => {
        const startMs = place === 0 ? fromMs : (steps[shown[place - 1]!] ?? Infinity);
        const doneMs = steps[step] ?? Infinity;
        const look = doneMs <= timeMs ? '' : startMs <= timeMs ? 'now' : 'todo';
        const bar = { left: percent(startMs - fromMs), width: percent(Math.min(timeMs, doneMs) - startMs) };
        return (
          <li key={step} class={look}>
            <span>{stepNames[step]}</span>
            <span class="bar">
              {look !== 'todo' && (
                <i style={{ ...bar, background: `var(--${stepColours[step] ?? 'new'})` }} />
              )}
            </span>
            <span>{look === '' ? formatDuration(doneMs - startMs) : look === 'now' ? '…' : ''}</span>
          </li>
        );
      })}
    </ol>
  );
}

/** Only the live view knows the updates and the revisions, so a replay shows nothing here. */
export function UpdateCard({ player }: { player: Player }) {
  const { isDeleting } = player.moment.value;
  const { update } = player.recording;
  if (isDeleting || !player.isFollowing.value) return null;
  if (update === undefined) return <OutdatedCard player={player} />;
  const { finished, total } = progressOf(update);
  const hasFailed = update.state === 'failed';
  const blamed = update.starting.find((name) => hasFailed && update.message?.includes(` ${name}`));
  const failed = blamed === undefined ? undefined : machineOf(blamed);
  return (
    <section class="card" aria-label="Rolling update">
      <h2>
        Rolling update {update.id} {hasFailed ? 'has failed' : `is ${update.state}`}
      </h2>
      <progress aria-label="Updated nodes" value={finished} max={total} style={{ width: '100%' }} />
      <p>{describeProgress(update)}</p>
      {update.warnings.map((warning) => (
        <p key={warning}>{warning}</p>
      ))}
      {hasFailed && <p>Correct the cause and repeat it, or apply the earlier spec.</p>}
      <div class="row">
        {update.state === 'running' && player.may('cancelUpdate') && (
          <Action onClick={() => cancelUpdate(player)}>Cancel the update</Action>
        )}
        {failed && (
          <Action onClick={() => showLog(player, failed.slot, failed.generation)}>
            Log of {failed.slot}
          </Action>
        )}
      </div>
    </section>
  );
}

function OutdatedCard({ player }: { player: Player }) {
  const current = player.moment.value.nodes.flatMap(({ slot }) => player.recording.nodes.get(slot) ?? []);
  const outdated = current.filter((node) => node.outdated && !node.stop);
  if (outdated.length === 0) return null;
  return (
    <section class="card" aria-label="Outdated machines">
      <h2>{countOf(outdated.length, 'outdated machine')}</h2>
      <p>
        {shortList(outdated.map(({ slot }) => slot))} (changed:{' '}
        {describeParts(outdated.flatMap((node) => node.outdated ?? []))}).
      </p>
      <p>
        To update this cluster, run
        <br />
        <code>skep nodes redeploy --outdated</code>
      </p>
    </section>
  );
}

export function MissingCard({ player }: { player: Player }) {
  const { missing } = player.moment.value;
  const [slot] = missing;
  if (slot === undefined) return null;
  return (
    <section class="card" aria-label="Missing nodes">
      <h2>{countOf(missing.length, 'missing node')}</h2>
      <p>
        The spec declares {shortList(missing)}. {slot} would return with{' '}
        {diskOnReturn(player.recording.spec!, slot)}.
      </p>
      {player.may('addNode') && (
        <div class="row">
          <Action onClick={() => addNode(player, { group: prefixOf(slot), slot })}>Bring {slot} back</Action>
        </div>
      )}
    </section>
  );
}

export function ActiveFaults({ player }: { player: Player }) {
  const { faults, timeMs } = player.moment.value;
  if (faults.length === 0) return null;
  return (
    <ul class="card faults" aria-label="Active faults">
      {faults.slice(-4).map((fault) => (
        <li key={fault.id}>
          <Sign name="cut" />
          <span>
            {faultLabel(fault)}, {formatDuration(fault.untilMs - timeMs)} left
          </span>
          {player.may('cancelFault') && player.isFollowing.value && (
            <Action onClick={() => endFault(player, fault.id!)}>End it</Action>
          )}
        </li>
      ))}
    </ul>
  );
}

export function Feed({ player }: { player: Player }) {
  const [filter, setFilter] = useState('');
  const [hasDetails, setHasDetails] = useState(false);
  const [pages, setPages] = useState(1);
  const { lines, startMs } = player.recording;
  const { timeMs } = player.moment.value;
  const count = countWhile(lines, ({ atMs }) => atMs <= timeMs);
  const limit = pages * (isPhone.value ? 10 : 60);
  const list = useMemo(() => {
    const fitting = [];
    for (let place = count - 1; place >= 0 && fitting.length <= limit; place--) {
      const line = lines[place]!;
      if ((hasDetails || !line.isDetail) && line.text.toLowerCase().includes(filter.toLowerCase()))
        fitting.push({ ...line, place });
    }
    return (
      <ol aria-label="Events">
        {fitting.slice(0, limit).map(({ atMs, sign, text, isDetail, place }) => (
          <li key={place} class={isDetail ? 'detail' : ''}>
            <button type="button" title="Go to this moment" onClick={() => player.stopAt(atMs)}>
              <time>{formatClock(atMs - startMs)}</time>
              <Sign name={sign} />
              <span>{text}</span>
            </button>
          </li>
        ))}
        {fitting.length > limit && (
          <li>
            <button type="button" class="older" onClick={() => setPages(pages + 1)}>
              Show older events
            </button>
          </li>
        )}
      </ol>
    );
  }, [lines, count, limit, filter, hasDetails]);
  return (
    <div class="feed">
      <header>
        <h2>What happened</h2>
        <input
          type="search"
          aria-label="Filter the events"
          placeholder="Filter"
          onInput={({ currentTarget }) => setFilter(currentTarget.value)}
        />
        <button
          type="button"
          class="plain"
          aria-pressed={hasDetails}
          onClick={() => setHasDetails(!hasDetails)}
        >
          Details
        </button>
      </header>
      {list}
    </div>
  );
}
