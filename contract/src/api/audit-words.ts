/** The words for the entries of the audit record, which the command and the dashboard share. */
import type { AuditEntry } from './access-endpoints.ts';

/** The operations that people know by the name of a command. */
const actionWords: Readonly<Record<string, string>> = {
  recordExec: 'exec',
  runCommand: 'exec',
  startUpdate: 'redeploy in turn',
  restartNodes: 'restart in turn',
  recordTunnel: 'port-forward',
  copyFromNode: 'cp from',
  copyToNode: 'cp to',
};

/** An entry of the audit record in words, such as `stop node db-1`. */
export function describeRequest({ action, target, options, command, path }: AuditEntry): string {
  const words = actionWords[action] ?? action.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
  const request = [words, target, options && `(${options})`].filter(Boolean).join(' ');
  const line = command?.map((word) => (/^[\w./:=@,+-]+$/.test(word) ? word : JSON.stringify(word))).join(' ');
  const detail = line === '' ? '(a shell)' : (line ?? path);
  return detail === undefined ? request : `${request}: ${detail}`;
}

export function describeOutcome({ refusal, skipped }: AuditEntry): string {
  const more = skipped ? `, after ${skipped} refusals without an entry` : '';
  return refusal === undefined ? 'accepted' : `refused: ${refusal}${more}`;
}
