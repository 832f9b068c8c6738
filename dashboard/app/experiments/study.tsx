/** One study: its question, its answer, and its progress while it runs. */
import type { RunView, StudyAnswer, StudyView } from '@skep/contract';
import { hasEnded } from '@skep/contract/study/run-state';
import { useState } from 'preact/hooks';
import { pagesOf } from '../cluster/source.ts';
import { countOf } from '../model/format.ts';
import type { SignName } from '../model/lines.ts';
import { Action, attempt, Dialog, Problem, save, show } from '../shell/dialog.tsx';
import { usePoll } from '../shell/hooks.ts';
import { amend, route, visitCluster } from '../shell/route.ts';
import { api, isAdmin } from '../shell/session.ts';
import { Meter, Sign } from '../shell/sign.tsx';
import { Table } from '../shell/table.tsx';
import { Curves, colourOf, formatValue, rangeOf, Strip, type Variant } from './charts.tsx';
import type { Draft } from './start-study.tsx';

const signs: Readonly<Record<string, SignName>> = { passed: 'done', failed: 'dead' };

export const runCountOf = ({ runs }: StudyView) => Object.values(runs).reduce((sum, count) => sum + count);

/** A study's answer changes only when a run finishes. The old answer stays in view while the new one loads. */
function useAnswer(study: StudyView | undefined) {
  const load = () => api.getStudyAnswer({ params: { study: study!.id } });
  const finished = (answer: StudyAnswer) => answer.variants.reduce((sum, { runs }) => sum + runs.length, 0);
  return usePoll(
    study?.id,
    load,
    2_000,
    (answer) => finished(answer) === runCountOf(study!) || hasEnded(study!),
  );
}

interface StudyProps {
  readonly study: StudyView;
  readonly others: readonly StudyView[];
  readonly edit: (draft: Omit<Draft, 'runners'>) => void;
}

export function Study({ study, others, edit }: StudyProps) {
  const { value: answer, error } = useAnswer(study);
  const other = others.find(({ id }) => id === route.value.compare);
  const compared = useAnswer(other).value?.variants ?? [];
  const [lit, setLit] = useState<number | undefined>(undefined);
  const variants = [
    ...(answer?.variants ?? []),
    ...compared.map((variant) => ({ ...variant, name: `${variant.name} (compared)` })),
  ];
  const hasCurves = variants.some(({ curve }) => curve.length > 0);
  return (
    <>
      <h1>{study.question}</h1>
      <Problem text={error} />
      {study.warnings
        ?.filter((warning) => !answer?.warnings.includes(warning))
        .map((warning) => (
          <p key={warning} class="hint">
            {warning}
          </p>
        ))}
      {!hasEnded(study) && <Progress study={study} />}
      {answer && study.runs.finished > 0 && (
        <p class="verdict">
          <Sign name={hasEnded(study) ? (signs[answer.verdict] ?? 'doubt') : 'new'} size={22} />
          <span>
            <b>{hasEnded(study) ? answer.headline : 'So far:'}</b> {answer.sentence}
          </span>
        </p>
      )}
      {study.state === 'cancelled' && (
        <p class="hint">{countOf(study.runs.cancelled, 'run was', 'runs were')} cancelled.</p>
      )}
      {answer && (
        <>
          <div class={hasCurves ? 'two' : ''}>
            {hasCurves && (
              <figure>
                <figcaption>
                  Complete downloads{' '}
                  <span>by time. Line: the median run. Band: the middle 80 % of the runs.</span>
                </figcaption>
                <Curves variants={variants} lit={lit} limitMs={answer.downloadLimitMs} />
              </figure>
            )}
            <Asked study={study} answer={answer} others={others} edit={edit} />
          </div>
          <Variants variants={variants} lit={lit} setLit={setLit} metrics={answer.metrics} />
          {answer.warnings.map((warning) => (
            <p key={warning} class="hint">
              {warning.replace(/ If the study has stopped.*/, '').replace('--repeats', 'repeats of')}
            </p>
          ))}
        </>
      )}
    </>
  );
}

function Progress({ study }: { study: StudyView }) {
  async function running() {
    const runs = [];
    for await (const run of pagesOf((query) => api.listRuns({ query: { ...query, study: study.id } })))
      if (run.state === 'running') runs.push(run);
    return runs;
  }
  const runs = usePoll(study.id, running, 1_000).value ?? [];
  const partlyDone = runs.reduce((sum, { progress }) => sum + (progress?.downloads[0]?.fraction ?? 0), 0);
  const total = runCountOf(study);
  const cancelDialog = (
    <Dialog
      title="Cancel the experiment?"
      confirm="Cancel it"
      onConfirm={() => api.cancelStudy({ params: { study: study.id } })}
      isHarmful
    >
      <p>The unfinished runs stop. The results of finished runs stay.</p>
    </Dialog>
  );
  return (
    <>
      <div class="progress">
        <Meter share={(study.runs.finished + partlyDone) / total} />
        <p>
          {study.state === 'queued'
            ? 'Waiting for its turn.'
            : `${study.runs.finished} of ${countOf(total, 'run')} finished.`}
        </p>
        {isAdmin.value && (
          <Action kind="harm" onClick={() => show(cancelDialog)}>
            Cancel
          </Action>
        )}
      </div>
      {runs.map((run) => (
        <RunningRun key={run.id} study={study} run={run} />
      ))}
    </>
  );
}

function RunningRun({ study, run }: { study: StudyView; run: RunView }) {
  return (
    <div class="progress">
      <p>
        Now: {run.variant}, seed {run.seed}.
      </p>
      {study.runner !== 'sim' && (
        <Action onClick={() => visitCluster({ cluster: run.cluster })}>Watch this run</Action>
      )}
      {runCountOf(study) > 1 && isAdmin.value && (
        <Action
          onClick={() =>
            attempt(() => api.cancelRun({ params: { run: run.id } }).then(() => 'Skipping this run.'))
          }
        >
          Skip this run
        </Action>
      )}
    </div>
  );
}

function Asked({ study, answer, others, edit }: StudyProps & { answer: StudyAnswer }) {
  const params = { study: study.id };
  const download = (call: typeof api.getStudyTable, name: string) =>
    attempt(async () => save(await call({ params }), name).then(() => `Your browser saves ${name}.`));
  const refusal = study.runs.finished === 0 && 'No run has finished, so there are no results.';
  const settings = { runner: study.runner, seed: /--seed (\d+)/.exec(answer.command)?.[1] };
  return (
    <div class="asked">
      {answer.expectations.length > 0 && <h2>What was expected</h2>}
      <ul class="outcomes">
        {answer.expectations.map(({ expectation, outcome, detail }) => (
          <li key={expectation}>
            <Sign name={signs[outcome] ?? 'doubt'} />
            <span>
              <span class="unseen">{outcome}: </span>
              {expectation}
              <small>{detail}</small>
            </span>
          </li>
        ))}
      </ul>
      <h2>Run it again</h2>
      <pre>{answer.command}</pre>
      <div class="row">
        {isAdmin.value && (
          <Action onClick={() => edit({ title: 'Change and run', text: answer.scenario, ...settings })}>
            Change and run
          </Action>
        )}
        <Action refusal={refusal} onClick={() => download(api.getStudyTable, `${study.name}.csv`)}>
          Data
        </Action>
        <Action refusal={refusal} onClick={() => download(api.getStudyReport, `${study.name}.html`)}>
          Report
        </Action>
      </div>
      {others.length > 0 && (
        <label class="field">
          Compare with
          <select
            value={route.value.compare ?? ''}
            onChange={({ currentTarget }) => amend({ compare: currentTarget.value || undefined })}
          >
            <option value="">nothing</option>
            {others.map(({ id, name, runner, createdAtMs }) => (
              <option key={id} value={id}>
                {name}, {runner}, {new Date(createdAtMs).toLocaleTimeString()}
              </option>
            ))}
          </select>
        </label>
      )}
    </div>
  );
}

interface VariantsProps {
  readonly variants: readonly Variant[];
  readonly metrics: StudyAnswer['metrics'];
  readonly lit: number | undefined;
  readonly setLit: (place: number | undefined) => void;
}

function Variants({ variants, metrics, lit, setLit }: VariantsProps) {
  const [wanted, setWanted] = useState('');
  const {
    name: metric = '',
    label = 'Value',
    limit,
  } = metrics.find(({ name }) => name === wanted) ?? metrics[0] ?? {};
  const range = rangeOf(variants, metric, limit);
  const span = metric && `, ${range.map((value) => formatValue(metric, value)).join(' to ')}`;
  if (variants.every(({ runs }) => runs.length === 0)) return null;
  return (
    <>
      {metrics.length > 1 && (
        <div class="row metrics" role="group" aria-label="Metric">
          {metrics.map((each) => (
            <button
              type="button"
              key={each.name}
              class="btn"
              aria-pressed={each.name === metric}
              onClick={() => setWanted(each.name)}
            >
              {each.label}
            </button>
          ))}
        </div>
      )}
      <Table
        look="variants"
        heads={['Variant', label, 'Difference from the first', `Each run${span}`, 'Passed']}
      >
        {variants.map(({ name, estimates, runs }, place) => {
          const passed = runs.filter(({ verdict }) => verdict === 'passed').length;
          return (
            <tr
              key={name}
              class={lit === place ? 'lit' : ''}
              onMouseEnter={() => setLit(place)}
              onMouseLeave={() => setLit(undefined)}
            >
              <td>
                <i class="swatch" style={{ background: colourOf(place) }} />
                {name}
              </td>
              <td>{estimates[metric]?.median ?? '–'}</td>
              <td>{name.endsWith('(compared)') ? '' : estimates[metric]?.difference}</td>
              <td>
                <Strip runs={runs} metric={metric} range={range} limit={limit} colour={colourOf(place)} />
              </td>
              <td class={passed < runs.length ? 'in-dead' : ''}>
                {passed} of {runs.length}
              </td>
            </tr>
          );
        })}
      </Table>
      <p class="hint">
        Each dot is a run. Choose one to replay it. Figures are medians, with 95 % intervals in brackets.
      </p>
    </>
  );
}
