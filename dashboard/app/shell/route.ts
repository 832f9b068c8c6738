/** The URL's fragment holds the whole state of the page, so a link shows others the same thing. */
import { signal } from '@preact/signals';

export interface Route {
  readonly view?: string;
  readonly cluster?: string;
  /** A finished run to replay instead of the cluster. */
  readonly run?: string;
  readonly study?: string;
  /** A second study to show beside `study`. */
  readonly compare?: string;
  /** The playhead, in seconds since the start. Without it, a cluster is live. `story` replays it first. */
  readonly t?: string;
  /** The tab of the Cluster view. Without it, the page shows the ring. */
  readonly picture?: string;
  readonly node?: string;
  readonly torrent?: string;
  /** The metric of programs or strategies that the timeline plots. */
  readonly metric?: string;
  /** The number of the lookup that the DHT picture shows. */
  readonly lookup?: string;
  /** These describe a run in the playground. */
  readonly scenario?: string;
  readonly seed?: string;
  readonly changes?: string;
  readonly side?: string;
  readonly strategy?: string;
}

/** The secrets of the last link that had any. They never stay in the URL. */
export const linkSecrets = signal<{ readonly token?: string; readonly code?: string }>({});
export const route = signal<Route>({});

function urlOf(wanted: Route): string {
  const fields = Object.entries(wanted).filter(([, value]) => value !== undefined);
  return `${location.pathname}#${new URLSearchParams(fields)}`;
}

function readUrl(): void {
  const { token, code, ...rest } = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  route.value = rest;
  if (token === undefined && code === undefined) return;
  history.replaceState(null, '', urlOf(rest));
  linkSecrets.value = { token, code };
}

let isWriteDue = false;

/** Changes some fields. The Back button skips such changes. */
export function amend(changes: Route): void {
  route.value = { ...route.peek(), ...changes };
  // Browsers limit how often a page may change its URL.
  if (isWriteDue) return;
  isWriteDue = true;
  setTimeout(() => {
    isWriteDue = false;
    history.replaceState(null, '', urlOf(route.peek()));
  }, 300);
}

/** Changes some fields, as a step that the Back button undoes. */
export function visit(changes: Route): void {
  route.value = { ...route.peek(), ...changes };
  history.pushState(null, '', urlOf(route.peek()));
}

/** Shows a live cluster or a recorded run, from a clean state. */
export const visitCluster = (which: Pick<Route, 'cluster' | 'run' | 't'>) =>
  visit({ view: 'cluster', run: undefined, t: undefined, node: undefined, torrent: undefined, ...which });

export const linkTo = (changes: Route = {}) =>
  new URL(urlOf({ ...route.peek(), ...changes }), location.href).href;

readUrl();
addEventListener('hashchange', readUrl);
