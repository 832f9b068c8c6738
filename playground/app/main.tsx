/** The dashboard with a simulated cluster, and a lesson beside it. */
import { computed } from '@preact/signals';
import { Empty, Overlays, Playing, Views } from '@skep/dashboard/app/app.tsx';
import { Refresher } from '@skep/dashboard/app/cluster/use-player.ts';
import { formatClock } from '@skep/dashboard/app/model/format.ts';
import { Bar } from '@skep/dashboard/app/shell/bar.tsx';
import { Action, Problem, tell } from '@skep/dashboard/app/shell/dialog.tsx';
import { route, visit } from '@skep/dashboard/app/shell/route.ts';
import { connectTo } from '@skep/dashboard/app/shell/session.ts';
import { render } from 'preact';
import { needsApproval, openingOf, scenarioId, seed } from './choice.ts';
import { Comparison } from './comparison.tsx';
import { Editor } from './editor.tsx';
import { current, followUrl, restart, simulatedFetch } from './run.ts';
import { scenarios } from './scenarios.ts';

const lessons = Object.keys(scenarios).filter((id) => scenarios[id]!.isLesson);
const labelOf = (id: string) =>
  `${lessons.includes(id) ? `${lessons.indexOf(id) + 1}. ` : ''}${scenarios[id]!.title}`;
/** A local file cannot load SQLite, which index nodes need. */
const isLocalFile = location.protocol === 'file:';
const open = (scenario: string) =>
  visit({ scenario, side: undefined, strategy: undefined, ...openingOf(scenario) });
// These change many times a second, so only their own text is redrawn.
const time = computed(() => formatClock(current.value!.clock.value.nowMs));
const traceHash = computed(() => current.value!.clock.value.traceHash);

/** A copied link shows the moment on the screen. */
const linked = () => ({ scenario: scenarioId.peek(), seed: seed.peek(), t: current.peek()!.shownSeconds });

const Playground = () => (
  <>
    <Bar linked={linked}>
      <select
        class="which"
        aria-label="Scenario"
        value={scenarioId.value}
        onChange={({ currentTarget }) => open(currentTarget.value)}
      >
        {Object.keys(scenarios).map((id) => (
          <option key={id} value={id} disabled={isLocalFile && Boolean(scenarios[id]!.setup.cluster.index)}>
            {labelOf(id)}
          </option>
        ))}
      </select>
      <Views hasStudies={false} />
    </Bar>
    <main class="playground">
      <Lesson key={scenarioId.value} />
      <Stage />
    </main>
    <Overlays />
  </>
);

function Lesson() {
  const id = scenarioId.value;
  const {
    text: [first, ...rest],
    tries,
    comparison,
    code,
    isLesson,
  } = scenarios[id]!;
  const next = isLesson ? lessons[lessons.indexOf(id) + 1] : undefined;
  return (
    <aside class="lesson" aria-label="Lesson">
      <h2>{labelOf(id)}</h2>
      <p>{first}</p>
      {comparison && !needsApproval.value && <Comparison />}
      {code && <Editor />}
      {rest.map((paragraph) => (
        <p key={paragraph}>{paragraph}</p>
      ))}
      <h3>Try it</h3>
      <ol>
        {tries.map(([task, result]) => (
          <li key={task}>
            {task}
            <details>
              <summary>What happens?</summary>
              {result}
            </details>
          </li>
        ))}
      </ol>
      <p>Your browser’s Back button undoes a change.</p>
      <div class="row">
        <Action onClick={restart}>Start again</Action>
        {next && (
          <Action kind="strong" onClick={() => open(next)}>
            Next lesson
          </Action>
        )}
      </div>
      <footer>
        <p>
          This tab runs Skep’s real code on a simulated network. The same number and changes repeat a run
          exactly.
        </p>
        <label class="field">
          Run number (random seed)
          <input
            value={seed.value}
            onChange={({ currentTarget }) =>
              visit({ seed: currentTarget.value || undefined, ...openingOf(id) })
            }
          />
        </label>
        <p>
          Fingerprint of the run at {time}: <code>{traceHash}</code>
        </p>
      </footer>
    </aside>
  );
}

function Stage() {
  const run = current.value!;
  const [player, problem] = [run.player.value, run.problem.value];
  if (needsApproval.value)
    return (
      <Empty title="This link contains somebody’s code">
        <p>It has not run. Read it in the editor. If you trust it, choose “Run this code”.</p>
      </Empty>
    );
  if (problem !== undefined)
    return (
      <Empty title="This run cannot continue">
        <Problem text={problem} />
        <Action onClick={restart}>Start again</Action>
      </Empty>
    );
  const loading = (
    <Empty title="Running the simulation up to this moment…">
      <p>{time}</p>
      <Action onClick={restart}>Start again instead</Action>
    </Empty>
  );
  if (player === undefined) return loading;
  return (
    <>
      <Refresher player={player} live={player.live!} />
      <Playing player={player} loading={loading} />
    </>
  );
}

const { scenario: asked = scenarioId.peek() } = route.peek();
if (asked !== scenarioId.peek())
  tell('This link names an unknown scenario, so the first lesson opens instead.');
connectTo(simulatedFetch);
followUrl();
document.title = 'Skep playground';
render(<Playground />, document.getElementById('app')!);
