/** Dialogs, form fields and short notices. The page shows one dialog at a time. */
import { signal } from '@preact/signals';
import { parseLimit, parseTypedRate, times } from '@skep/contract/scenario/units';
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { messageOf } from './session.ts';

export const openDialog = signal<VNode | undefined>(undefined);
export const notice = signal('');
let shownCount = 0;
let noticeTimer: ReturnType<typeof setTimeout> | undefined;

export function show(dialog: VNode): void {
  // A new key keeps a dialog from inheriting the state of the one before it.
  openDialog.value = <div key={++shownCount}>{dialog}</div>;
}

export function tell(text: string): void {
  notice.value = text;
  clearTimeout(noticeTimer);
  noticeTimer = setTimeout(() => {
    notice.value = '';
  }, 6_000);
}

/** Runs an action that needs no dialog, and tells the user how it ended. */
export const attempt = (action: () => Promise<string>): Promise<void> => action().catch(messageOf).then(tell);

export async function copy(text: string, what: string): Promise<void> {
  try {
    await navigator.clipboard.writeText(text);
    tell(`Copied ${what}.`);
  } catch {
    // Browsers allow the clipboard only on localhost and over HTTPS.
    show(
      <Dialog title={`Copy ${what}`}>
        <pre>{text}</pre>
      </Dialog>,
    );
  }
}

/** The values of a dialog's fields. The parsing methods throw an error that tells the user what to write. */
export class Values {
  readonly #data: FormData;

  constructor(form: HTMLFormElement) {
    this.#data = new FormData(form);
  }

  text = (name: string) => String(this.#data.get(name) ?? '').trim();
  number = (name: string) => Number(this.text(name));
  all = (name: string) => this.#data.getAll(name).map(String);
  file = (name: string) => this.#data.get(name) as File;
  /** The text of a `CodeEditor`, with its spaces. */
  code = (name: string) => String(this.#data.get(name)).replaceAll('\r\n', '\n');
  /** These two give bytes per second, and 0 for an empty field. */
  rate = (name: string) => parseTypedRate(this.text(name) || '0');
  limit = (name: string) => parseLimit(this.text(name) || '0');
  ms = (name: string) => {
    if (!times.pattern.test(this.text(name))) throw new Error(times.hint);
    return times.parse(this.text(name));
  };
}

interface DialogProps {
  readonly title: string;
  /** The label of the button that calls `onConfirm`. Without it, the dialog only informs. */
  readonly confirm?: string;
  /** The dialog closes when this resolves, and shows the error when it rejects. */
  readonly onConfirm?: (values: Values) => Promise<unknown>;
  /** Makes the confirming button red, and gives the focus to "Leave it". */
  readonly isHarmful?: boolean;
  readonly isWide?: boolean;
  readonly children?: ComponentChildren;
}

export function Dialog({ title, confirm, onConfirm, isHarmful, isWide, children }: DialogProps) {
  const ref = useRef<HTMLDialogElement>(null);
  const [{ isBusy, error }, setState] = useState<{ isBusy?: boolean; error?: string }>({});
  const [self] = useState(openDialog.peek());
  useLayoutEffect(() => ref.current!.showModal(), []);

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    if (isBusy) return;
    setState({ isBusy: true });
    try {
      await onConfirm?.(new Values(event.target as HTMLFormElement));
      ref.current?.close();
    } catch (failure) {
      // The user may have closed the dialog in the meantime.
      if (ref.current?.open) setState({ error: messageOf(failure) });
      else tell(messageOf(failure));
    }
  }

  function forget() {
    if (openDialog.peek() === self) openDialog.value = undefined;
  }

  return (
    <dialog ref={ref} class={isWide ? 'wide-dialog' : ''} aria-labelledby="dialog-title" onClose={forget}>
      <form onSubmit={submit}>
        <h2 id="dialog-title">{title}</h2>
        {children}
        <Problem text={error} />
        <div class="row">
          <button
            type="button"
            class="btn"
            autofocus={isHarmful || !confirm}
            onClick={() => ref.current!.close()}
          >
            {isHarmful ? 'Leave it' : confirm ? 'Cancel' : 'Close'}
          </button>
          {confirm && (
            <button type="submit" class={`btn ${isHarmful ? 'kill' : 'strong'}`} aria-busy={isBusy}>
              {isBusy ? 'Working…' : confirm}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

export const Problem = ({ text }: { text: string | undefined }) =>
  text ? (
    <p class="problem" role="alert">
      {text}
    </p>
  ) : null;

interface FieldProps {
  readonly label: string;
  readonly name: string;
  readonly value?: string | number | undefined;
  readonly placeholder?: string;
  readonly isOptional?: boolean;
  /** Makes it a number field with this range. */
  readonly range?: readonly [min: number, max: number];
  readonly step?: string;
}

export const Field = ({ label, name, value, placeholder, isOptional, range, step }: FieldProps) => (
  <label class="field">
    {label}
    <input
      name={name}
      placeholder={placeholder}
      step={step}
      required={!isOptional}
      defaultValue={String(value ?? '')}
      {...((range && { type: 'number', min: range[0], max: range[1] }) as object)}
      autocomplete="off"
    />
  </label>
);

/** `options` maps each value to its label. The first is the default. */
export function Choice({
  label,
  name,
  options,
}: {
  label: string;
  name: string;
  options: Record<string, string>;
}) {
  return (
    <label class="field">
      {label}
      <select name={name}>
        {Object.entries(options).map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}

interface ActionProps {
  readonly onClick: () => unknown;
  readonly kind?: 'harm' | 'strong' | 'plain';
  /** Why the action is not possible now. The button stays reachable, so that it can tell the reason. */
  readonly refusal?: string | false | undefined;
  readonly shortcut?: string;
  readonly children: ComponentChildren;
}

export const Action = ({ onClick, kind, refusal, shortcut, children }: ActionProps) => (
  <button
    type="button"
    class={kind === 'plain' ? 'plain' : `btn ${kind ?? ''}`}
    aria-disabled={refusal ? true : undefined}
    aria-keyshortcuts={shortcut}
    title={refusal || undefined}
    onClick={() => (refusal ? tell(refusal) : onClick())}
  >
    {children}
    {shortcut && <kbd aria-hidden="true">{shortcut}</kbd>}
  </button>
);

/** Hands a response to the browser as a download. */
export async function save(response: Response, name: string): Promise<void> {
  const href = URL.createObjectURL(await response.blob());
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

export const randomId = () =>
  Array.from(crypto.getRandomValues(new Uint8Array(8)), (byte) => byte.toString(16).padStart(2, '0')).join(
    '',
  );
