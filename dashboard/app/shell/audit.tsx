import { describeOutcome, describeRequest } from '@skep/contract/api/audit-words';
import { useState } from 'preact/hooks';
import { Dialog, Problem } from './dialog.tsx';
import { usePoll } from './hooks.ts';
import { api } from './session.ts';

const SHOWN = 200;

/** The latest entries of the audit record, newest first. */
export function AuditDialog() {
  const [by, setBy] = useState('');
  const read = () => api.listAudit({ query: { by: by || undefined, limit: SHOWN } });
  const { value: entries, error } = usePoll(by, read, 5_000);
  return (
    <Dialog title="Who did what" isWide>
      <label class="field">
        Only this token
        <input
          placeholder="Any"
          autocomplete="off"
          onInput={(event) => setBy(event.currentTarget.value.trim())}
        />
      </label>
      <Problem text={error} />
      {entries?.length === 0 && <p>No entries.</p>}
      <ol class="audit">
        {entries?.toReversed().map((entry, index) => (
          <li key={index}>
            <time>{new Date(entry.atMs).toLocaleString()}</time>
            <b>{entry.by ?? '(unknown)'}</b>
            <span>
              {describeRequest(entry)}
              {entry.cluster && <small> in {entry.cluster}</small>}
              {entry.refusal && <em> {describeOutcome(entry)}</em>}
            </span>
          </li>
        ))}
      </ol>
      {entries?.length === SHOWN && (
        <p>
          These are the last {SHOWN} entries. <code>skep audit --tail 10000</code> has earlier ones.
        </p>
      )}
    </Dialog>
  );
}
