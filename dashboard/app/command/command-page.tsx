/** The page of one `skep run` or `skep hunt`: its runs, each of them live or as a replay, and its verdict. */
import { computed } from '@preact/signals';
import { type CommandRun, type CommandState, verdictWords } from '@skep/contract/study/command-state';
import { useLayoutEffect } from 'preact/hooks';
import { Empty, Playing } from '../app.tsx';
import { Refresher, usePlayer } from '../cluster/use-player.ts';
import { countOf } from '../model/format.ts';
import type { SignName } from '../model/lines.ts';
import { Bar } from '../shell/bar.tsx';
import { Action, Problem } from '../shell/dialog.tsx';
import { usePoll } from '../shell/hooks.ts';
import { route, visit, visitCluster } from '../shell/route.ts';
import { api } from '../shell/session.ts';
import { Sign } from '../shell/sign.tsx';
import { Table } from '../shell/table.tsx';
import { command, followCommand, isGone, loadReplay, report } from './follow.ts';

const signs: Record<CommandRun['state'], SignName> = {
  running: 'new',
  postponed: 'gone',
  cancelled: 'gone',
  passed: 'done',
  failed: 'dead',
  inconclusive: 'doubt',
};
const showsReport = computed(() => route.value.view === 'report');
const openRun = computed(() => {
  const { kind, runs = [], outcome } = command.value ?? {};
  const isOnlyRun = kind === 'run' && outcome === undefined;
  const run = isOnlyRun ? runs[0] : runs.find(({ id }) => id === route.value.run);
  return run && canOpen(run) ? run : undefined;
});

function canOpen({ id, state, hasBundle = false }: CommandRun): boolean {
  return isGone.value ? id === command.value?.outcome?.run : state === 'running' || hasBundle;
}

export function CommandPage() {
  useLayoutEffect(() => {
    void followCommand();
  }, []);
  const state = command.value;
  const run = openRun.value;
  if (state === undefined) return <Empty title={isGone.value ? 'The command does not answer' : 'Loading…'} />;
  const RunView = run?.hasBundle && showsReport.value ? RunReport : RunCluster;
  return (
    <>
      <Bar>
        <nav aria-label="Views">
          {(state.kind !== 'run' || state.outcome) && (
            <button type="button" aria-current={!run} onClick={() => visit({ run: undefined })}>
              {state.outcome ? 'Verdict' : 'All runs'}
            </button>
          )}
          {run && (
            <button type="button" aria-current>
              {run.label}: {run.state}
            </button>
          )}
        </nav>
      </Bar>
      <main>{run ? <RunView key={`${run.id} ${run.state}`} run={run} /> : <Overview state={state} />}</main>
    </>
  );
}

function Overview({ state: { kind, name, runs, findings, outcome } }: { state: CommandState }) {
  const running = runs.filter(({ state }) => state === 'running').length;
  const [standing, progress] = isGone.value
    ? ['has no verdict', 'The command does not answer, and may have been killed. See the terminal.']
    : ['is running', `${countOf(runs.length - running, 'run has', 'runs have')} ended, ${running} running.`];
  const hasFound = findings.length > 0;
  const ending = outcome && (hasFound ? 'found a failure' : verdictWords[outcome.verdict]);
  return (
    <section class="result command" id="stage" tabIndex={-1} aria-label="Runs">
      <h1>
        The {kind} {name} {ending ?? standing}.
      </h1>
      <p class="verdict">
        <Sign name={signs[outcome?.verdict ?? (isGone.value ? 'inconclusive' : 'running')]} size={22} />
        <span>{outcome?.reason ?? progress}</span>
      </p>
      {findings.map((finding) => (
        <p key={finding}>
          <b>Finding:</b> {finding}
        </p>
      ))}
      {outcome && (
        <p class="hint">
          The command has ended, so this page cannot be reloaded.{' '}
          {outcome.folder && `The report and its data are in ${outcome.folder}.`}
        </p>
      )}
      <Table heads={['Run', 'State', kind === 'hunt' ? 'Faults and result' : 'Result', 'Open']}>
        {runs.toReversed().map((run) => (
          <RunRow key={run.id} run={run} />
        ))}
      </Table>
      {report.value && <Report html={report.value} />}
    </section>
  );
}

function RunRow({ run }: { run: CommandRun }) {
  const { id, label, state, faults, reason, hasBundle } = run;
  return (
    <tr>
      <td>{label}</td>
      <td>
        <Sign name={signs[state]} /> {state === 'running' && isGone.value ? 'unknown' : state}
      </td>
      <td class="words">
        {faults && <div>{faults}</div>}
        <small>{reason}</small>
      </td>
      <td>
        {canOpen(run) && (
          <Action onClick={() => visitCluster({ run: id })}>{hasBundle ? 'Replay' : 'Watch'}</Action>
        )}{' '}
        {hasBundle && !isGone.value && (
          <Action onClick={() => visit({ run: id, view: 'report' })}>Report</Action>
        )}
      </td>
    </tr>
  );
}

/** A report's links lead to files, which a page cannot open. A click would replace the report with an error. */
const withoutLinks = (html: string) => html.replace(/<a href="[^"]*"/g, '<a');

/** A report quotes the nodes, so it gets no rights. */
const Report = ({ html }: { html: string }) => (
  <iframe class="report" title="Report" sandbox="" srcdoc={withoutLinks(html)} />
);

function RunReport({ run: { id } }: { run: CommandRun }) {
  const load = async () => (await api.getRunReport({ params: { run: id } })).text();
  const { value, error } = usePoll(id, load, 1_000, () => true);
  return value ? <Report html={value} /> : <Empty title={error ?? 'Loading…'} />;
}

function RunCluster({ run: { id, hasBundle } }: { run: CommandRun }) {
  // The clusters of different runs may have the same name, so the command offers each under its run's id.
  const load = async () => ({ ...(await api.getCluster({ params: { cluster: id } })), name: id });
  const cluster = usePoll(hasBundle ? undefined : id, load, 500, () => true).value;
  const { player, error } = usePlayer(hasBundle ? id : undefined, cluster, {
    load: loadReplay,
    followsRun: true,
  });
  const waiting = hasBundle ? 'Loading…' : 'Waiting for the nodes…';
  const loading = (
    <Empty title={error ? 'This run cannot be replayed' : waiting}>
      <Problem text={error} />
    </Empty>
  );
  if (player === undefined) return loading;
  if (player.live?.lostAtMs.value !== undefined) return <Empty title="Waiting for the verdict…" />;
  return (
    <>
      {player.live && <Refresher player={player} live={player.live} />}
      <Playing player={player} loading={loading} />
    </>
  );
}
