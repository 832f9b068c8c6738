/** The typed client, and the tokens that it uses. */
import { computed, effect, signal } from '@preact/signals';
import type { EndpointName, Fetch, Session } from '@skep/contract';
import { ApiError } from '@skep/contract/api/api-error';
import { hasRole, isTokenRole } from '@skep/contract/api/token-roles';
import { accessOf, besidePage, clientOver } from './client.ts';
import { describeIssue } from './issues.ts';
import { linkSecrets } from './route.ts';

const REQUEST_TIMEOUT_MS = 30_000;
const RETRY_MS = 1_000;

/** `unreachable` lasts until the first answer. */
export const session = signal<Session | 'loading' | 'unreachable' | 'refused' | 'simulated'>('loading');
export const role = computed(() => {
  if (typeof session.value === 'object') return session.value.role;
  return session.value === 'simulated' ? 'admin' : 'viewer';
});
export const isAdmin = computed(() => role.value === 'admin');
/** Whether the user's role allows calls of this endpoint. */
export function mayCall(name: EndpointName): boolean {
  const access = accessOf(name);
  return isTokenRole(access) && hasRole(role.value, access);
}
/** Since when the server has not answered, by `performance.now`. Every view polls, so its return clears this. */
export const serverLostAtMs = signal<number | undefined>(undefined);
/** Whether a command such as `skep run` serves the page. See `CommandSession`. */
export const isCommand = computed(() => typeof session.value === 'object' && 'isCommand' in session.value);
/** Whether the page is a playground. There, polling a node would change the run. */
export const isSimulated = () => session.peek() === 'simulated';
/** Why the last link did not sign in. */
export const signInProblem = signal<string | undefined>(undefined);

/**
 * Other tabs share the tokens. They are safe to keep: a session ends with the control API's process, and a viewer's
 * token can only read. A token with a higher role is never kept.
 */
const tokenKeys = ['skep-session', 'skep-viewer'] as const;
let token: string | undefined;

function fetchWith(tokenOf: () => string | undefined): Fetch {
  return (url, { timeoutMs = REQUEST_TIMEOUT_MS, signal: given, headers, ...init }) => {
    const timeout = Number.isFinite(timeoutMs) ? AbortSignal.timeout(timeoutMs) : undefined;
    const signal = AbortSignal.any([given, timeout].filter((each) => each !== undefined));
    return fetch(besidePage(url), {
      ...init,
      signal,
      headers: { ...headers, authorization: `Bearer ${tokenOf() ?? ''}` },
    });
  };
}

const clientWith = (given: string | undefined) => clientOver(fetchWith(() => given));
let send = fetchWith(() => token);

/** A reverse proxy answers in place of a server that is down. The control API's own errors are JSON. */
const isFromProxy = ({ status, headers }: Response) =>
  status >= 502 && !headers.get('content-type')?.includes('json');

export const api = clientOver(async (url, init) => {
  const response = await send(url, init).catch((error) => {
    if (!init.signal?.aborted) serverLostAtMs.value ??= performance.now();
    throw error;
  });
  if (isFromProxy(response)) serverLostAtMs.value ??= performance.now();
  else serverLostAtMs.value = undefined;
  if (response.status === 401) void resume();
  return response;
});

export const hasStatus = (error: unknown, status: number) =>
  error instanceof ApiError && error.status === status;

/** The text that the page shows for a failed call. */
export function messageOf(error: unknown): string {
  if (error instanceof TypeError || error instanceof DOMException)
    return 'The server did not answer. Check that Skep is running.';
  const issues = error instanceof ApiError ? error.problem?.issues : undefined;
  if (issues) return [...new Set(issues.map(describeIssue))].join('\n');
  return error instanceof Error ? error.message : String(error);
}

let resuming: Promise<void> | undefined;

/** Uses the best kept token that the server still accepts. */
function resume(): Promise<void> {
  resuming ??= tryTokens().finally(() => {
    resuming = undefined;
  });
  return resuming;
}

async function tryTokens(): Promise<void> {
  for (const key of tokenKeys) {
    const kept = localStorage.getItem(key);
    if (kept === null) continue;
    try {
      const granted = await clientWith(kept).getSession({});
      token = kept;
      session.value = granted;
      return;
    } catch (error) {
      if (hasStatus(error, 401)) {
        localStorage.removeItem(key);
        signInProblem.value ??=
          'Your session has ended. The control API has restarted, or your token is no longer valid.';
        continue;
      }
      if (session.peek() === 'loading') session.value = 'unreachable';
      setTimeout(resume, RETRY_MS);
      return;
    }
  }
  session.value = 'refused';
}

/** Signs in with a token of any role. Rejects if the server refuses it. */
export async function signInWithToken(given: string): Promise<void> {
  await keep(given);
  await resume();
}

async function keep(given: string): Promise<void> {
  const client = clientWith(given);
  if ((await client.getSession({})).role === 'viewer') localStorage.setItem('skep-viewer', given);
  else await redeem((await client.createSignInCode({})).code);
}

async function redeem(code: string): Promise<void> {
  localStorage.setItem('skep-session', (await clientWith(undefined).signIn({ body: { code } })).token);
  signInProblem.value = undefined;
}

export async function signOut(): Promise<void> {
  // The viewer token goes first, so that no tab falls back on it.
  localStorage.removeItem('skep-viewer');
  await api.signOut({});
  // The draft of a scenario may have passwords in its `env`.
  for (const key of Object.keys(localStorage))
    if (/^skep-(session$|draft:)/.test(key)) localStorage.removeItem(key);
  token = undefined;
  session.value = 'refused';
}

async function useLink({ token: given, code }: typeof linkSecrets.value): Promise<void> {
  const fail = (error: unknown) => {
    signInProblem.value = messageOf(error);
  };
  await Promise.all([code && redeem(code).catch(fail), given && keep(given).catch(fail)]);
  await resume();
}

/** Connects the page to the control API that served it. */
export function connectToServer(): void {
  effect(() => void useLink(linkSecrets.value));
  // Another tab has signed in or out.
  addEventListener('storage', () => Promise.resolve(resuming).then(resume));
}

/** Connects the page to a simulated control API, which needs no sign-in. */
export function connectTo(simulated: Fetch): void {
  send = simulated;
  session.value = 'simulated';
}

/** Reads a path that is not in the endpoint table, without a time limit. Rejects if the server refuses. */
export async function readPath(path: string): Promise<Response> {
  const response = await send(path, { method: 'GET', headers: {}, timeoutMs: Infinity });
  if (!response.ok) throw new Error(`The server answered ${path} with status ${response.status}.`);
  return response;
}

/** Reads data that only a simulated cluster has, and for which the control API has no endpoint. */
export const readSimulated = async <T>(path: string): Promise<T> =>
  (await send(path, { method: 'GET', headers: {} })).json() as Promise<T>;
