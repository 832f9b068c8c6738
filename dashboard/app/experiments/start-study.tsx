import { useState } from 'preact/hooks';
import { CodeEditor, forgetDraft } from '../shell/code-editor.tsx';
import { Choice, Dialog, Field, randomId, type Values } from '../shell/dialog.tsx';
import { visit } from '../shell/route.ts';
import { api } from '../shell/session.ts';

const runnerNames: Readonly<Record<string, string>> = {
  sim: 'The simulator',
  process: 'Real processes',
  docker: 'Containers',
  kubernetes: 'Kubernetes pods',
  aws: 'AWS (costs money)',
};

const runnerName = (runner: string) => runnerNames[runner] ?? runner;

export interface Draft {
  readonly title: string;
  /** The scenario file. */
  readonly text: string;
  readonly runners: readonly string[];
  /** The settings of an earlier study. A scenario's text has neither, so they override nothing. */
  readonly runner?: string;
  readonly seed?: string | undefined;
}

/** Lets the user edit a scenario and start it. */
export function StartStudy({
  title,
  text,
  runners,
  seed = '1',
  onStarted,
}: Draft & { onStarted: () => void }) {
  // The same id makes a repeated request harmless.
  const [id] = useState(randomId);

  async function start(values: Values) {
    await api.createStudy({
      body: {
        id,
        scenario: values.code('scenario'),
        seed: values.text('seed'),
        runner: values.text('runner') || undefined,
        repeats: values.number('repeats') || undefined,
      },
    });
    // The study has the text now.
    forgetDraft(text);
    onStarted();
    visit({ view: 'experiments', study: id, compare: undefined });
  }

  return (
    <Dialog title={title} confirm="Run it" onConfirm={start} isWide>
      <div class="fields">
        {runners.length > 0 && (
          <Choice
            label="Run on"
            name="runner"
            options={Object.fromEntries(runners.map((runner) => [runner, runnerName(runner)]))}
          />
        )}
        <Field label="Repeats" name="repeats" placeholder="as below" range={[1, 1_000]} isOptional />
        <Field label="First seed" name="seed" value={seed} range={[0, 2 ** 31]} />
      </div>
      <CodeEditor label="Scenario" name="scenario" original={text} />
    </Dialog>
  );
}
