/** Writes a visitor's changes into a link, and reads them back. */
import type { Change } from '@skep/sim';

const MAX_CHANGES = 1_000;

/** Returns base64url text, or undefined if there are no changes. */
export function encodeChanges(changes: readonly Change[]): string | undefined {
  if (changes.length === 0) return undefined;
  const rows = changes.map(({ atMs, method, path, body }) => [atMs, method, path, ...(body ? [body] : [])]);
  const binary = Array.from(new TextEncoder().encode(JSON.stringify(rows)), (byte) =>
    String.fromCharCode(byte),
  );
  return btoa(binary.join('')).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

/** Throws an error for the visitor if the text is damaged. */
export function decodeChanges(text: string | undefined): Change[] {
  if (text === undefined) return [];
  try {
    const binary = atob(text.replaceAll('-', '+').replaceAll('_', '/'));
    const rows = JSON.parse(new TextDecoder().decode(Uint8Array.from(binary, (each) => each.charCodeAt(0))));
    const changes: Change[] = rows.map(([atMs, method, path, body]: never[]) => ({
      atMs,
      method,
      path,
      body,
    }));
    if (changes.length <= MAX_CHANGES && changes.every(isValid)) return changes;
  } catch {
    // The error below says more.
  }
  throw new Error('This link is damaged, perhaps because it was cut short. Ask for the whole link.');
}

const isValid = ({ atMs, method, path, body = '' }: Change) =>
  Number.isFinite(atMs) &&
  ['GET', 'POST', 'PUT', 'PATCH', 'DELETE'].includes(method) &&
  path.startsWith('/v1/') &&
  typeof body === 'string';
