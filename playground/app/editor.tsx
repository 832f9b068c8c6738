/** The editor of a strategy. Its code runs only in workers, and only after the visitor has chosen to run it. */
import { batch } from '@preact/signals';
import { CodeEditor } from '@skep/dashboard/app/shell/code-editor.tsx';
import { Action, Values } from '@skep/dashboard/app/shell/dialog.tsx';
import { visit } from '@skep/dashboard/app/shell/route.ts';
import { approve, linkedCode, needsApproval, originalCode, scenario } from './choice.ts';
import { restart } from './run.ts';

function startWith(strategy: string | undefined) {
  visit({ strategy, side: undefined });
  restart();
}

export function Editor() {
  const original = originalCode.value!;

  function run(event: SubmitEvent) {
    event.preventDefault();
    const code = new Values(event.target as HTMLFormElement).code('strategy');
    // The code of a link continues with the link's moment and changes.
    const isFromLink = needsApproval.peek() && code === linkedCode.peek();
    batch(() => {
      approve(code);
      if (!isFromLink) startWith(code);
    });
    // On a phone, the picture is above the editor.
    scrollTo(0, 0);
  }

  return (
    <form class="editor" onSubmit={run}>
      <CodeEditor
        key={original}
        label="Your strategy, in JavaScript"
        name="strategy"
        original={original}
        maxLength={65_536}
      />
      <div class="row">
        <button type="submit" class="btn strong">
          Run this code
        </button>
        {original !== scenario.value.code && (
          <Action onClick={() => batch(() => startWith(undefined))}>Back to the example</Action>
        )}
      </div>
    </form>
  );
}
