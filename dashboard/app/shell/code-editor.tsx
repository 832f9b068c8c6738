/** A field for a scenario or a strategy. It numbers the lines, and keeps the user's changes in the browser. */
import { useState } from 'preact/hooks';
import { Action, tell } from './dialog.tsx';

/** A draft is stored under the text that it began with, so it never appears in the place of another text. */
const keyOf = (original: string) => `skep-draft:${original}`;

const draftOf = (original: string): string => localStorage.getItem(keyOf(original)) ?? original;
export const forgetDraft = (original: string): void => localStorage.removeItem(keyOf(original));

function keepDraft(original: string, text: string): void {
  try {
    if (text === original) forgetDraft(original);
    else localStorage.setItem(keyOf(original), text);
  } catch {
    tell('The browser has no room to keep your changes. Copy them before you leave.');
  }
}

interface CodeEditorProps {
  readonly label: string;
  /** The name of the field in its form. */
  readonly name: string;
  /** The text before any change. Give the editor a new `key` for another one. */
  readonly original: string;
  readonly maxLength?: number;
}

export function CodeEditor({ label, name, original, maxLength }: CodeEditorProps) {
  const [text, setText] = useState(() => draftOf(original));
  /** The draft that "Restore the original" has replaced. */
  const [replaced, setReplaced] = useState<string | undefined>(undefined);
  const [scrollTop, setScrollTop] = useState(0);
  const numbers = text.split('\n').map((_, index) => index + 1);

  function change(next: string) {
    setText(next);
    keepDraft(original, next);
  }

  function restore() {
    setReplaced(text);
    change(original);
  }

  return (
    <div class="code-editor">
      <div class="code">
        <div class="line-numbers" aria-hidden="true">
          <div style={{ translate: `0 ${-scrollTop}px` }}>{numbers.join('\n')}</div>
        </div>
        <textarea
          name={name}
          aria-label={label}
          value={text}
          maxLength={maxLength}
          wrap="off"
          spellcheck={false}
          autocapitalize="off"
          onInput={({ currentTarget }) => change(currentTarget.value)}
          onScroll={({ currentTarget }) => setScrollTop(currentTarget.scrollTop)}
        />
      </div>
      <div class="row">
        <small>{text === original ? 'This is the original.' : 'This browser keeps your changes.'}</small>
        {text !== original ? (
          <Action kind="plain" onClick={restore}>
            Restore the original
          </Action>
        ) : (
          replaced !== undefined && (
            <Action kind="plain" onClick={() => change(replaced)}>
              Bring back my changes
            </Action>
          )
        )}
      </div>
    </div>
  );
}
