/** The Experiments view: the studies of this control API, and the scenarios that a user can start. */
import type { ScenarioView, StudyView } from '@skep/contract';
import { pagesOf } from '../cluster/source.ts';
import { countOf } from '../model/format.ts';
import { Problem, show } from '../shell/dialog.tsx';
import { usePoll } from '../shell/hooks.ts';
import { route, visit } from '../shell/route.ts';
import { api, isAdmin } from '../shell/session.ts';
import { type Draft, StartStudy } from './start-study.tsx';
import { runCountOf, Study } from './study.tsx';

/** Quick scenarios that show different things. */
const firstScenarios = ['leader-dies', 'partition', 'seeders-and-leeches'];
const BLANK = `name: my-study
question: How long does a file take to reach every peer?
cluster: { bootstrap: 3, peers: 8, upload: 1 MB/s }
content:
  - { name: film.bin, bytes: 16 MiB }
vary:
  content.0.seeders: [1, 2]
repeats: 10
expect:
  downloads: { within: 2m }
`;

async function loadStudies(): Promise<StudyView[]> {
  const studies = [];
  for await (const study of pagesOf((query) => api.listStudies({ query }))) studies.unshift(study);
  return studies;
}

export function ExperimentsView() {
  const { value: studies, error, refresh } = usePoll('', loadStudies, 1_000);
  const all =
    usePoll(
      '',
      () => api.listScenarios({}),
      2_000,
      () => true,
    ).value ?? [];
  const scenarios = isAdmin.value ? all.filter(({ runners }) => runners.length > 0) : [];
  const study = studies?.find(({ id }) => id === (route.value.study ?? id));
  async function edit(draft: Omit<Draft, 'runners'>) {
    // The scenarios name the runners of this control API. They may not have arrived yet.
    const known = all.length > 0 ? all : await api.listScenarios({}).catch(() => []);
    const runners = [...new Set([draft.runner ?? [], ...known.map((each) => each.runners)].flat())];
    show(<StartStudy runners={runners} {...draft} onStarted={refresh} />);
  }
  const start = (scenario: ScenarioView) => edit({ ...scenario, title: scenario.question });
  return (
    <div class="split">
      <nav class="list" aria-label="Experiments and scenarios">
        {study && <h2>Experiments</h2>}
        {studies?.map((each) => (
          <button
            type="button"
            key={each.id}
            aria-current={each === study}
            onClick={() => visit({ study: each.id, compare: undefined })}
          >
            {each.name}
            <small>
              {countOf(runCountOf(each), 'run')}, {each.runner === 'sim' ? 'simulated' : each.runner},{' '}
              {each.verdict ?? each.state}
            </small>
          </button>
        ))}
        {isAdmin.value && <h2>Scenarios</h2>}
        {isAdmin.value && (
          <button type="button" onClick={() => edit({ title: 'Your own scenario', text: BLANK })}>
            Write your own…
          </button>
        )}
        {scenarios.map((scenario) => (
          <button type="button" key={scenario.name} title={scenario.question} onClick={() => start(scenario)}>
            {scenario.name}
          </button>
        ))}
      </nav>
      <section class="result" id="stage" tabIndex={-1} aria-label="Experiment">
        <Problem text={error} />
        {study ? (
          <Study
            key={study.id}
            study={study}
            edit={edit}
            others={studies!.filter((each) => each !== study && each.runs.finished > 0)}
          />
        ) : (
          <>
            <h1>
              {!studies
                ? 'Experiments'
                : route.value.study
                  ? 'There is no such experiment'
                  : 'No experiments yet'}
            </h1>
            <p class="hint">
              {isAdmin.value ? 'Start with one of these questions.' : 'An admin can start one here.'}
            </p>
            <div class="offers">
              {scenarios
                .filter(({ name }) => firstScenarios.includes(name))
                .map((scenario) => (
                  <button type="button" key={scenario.name} class="btn" onClick={() => start(scenario)}>
                    {scenario.question}
                    <small>
                      {scenario.name}, {countOf(scenario.runs, 'run')}
                    </small>
                  </button>
                ))}
            </div>
          </>
        )}
      </section>
    </div>
  );
}
