import type { Output } from '../../basics/terminal/output.ts';
import type { OnWatchable } from '../../runners/interface/run-options.ts';

/** Prints read-only links to the dashboard, but only in a terminal. A link has a token, so logs must not get it. */
export function linkPrinter(output: Output, print: (text: string) => void, subject: string): OnWatchable {
  return async ({ api, url }, page) => {
    if (output.json || !output.progress.isTTY) return;
    // A run must not fail for the lack of a link.
    const viewer = await api.getViewerToken({}).catch(() => undefined);
    if (viewer?.token === undefined) return;
    print(`Watch ${subject}: ${url}/#${new URLSearchParams({ token: viewer.token, ...page, from: 'run' })}`);
  };
}
