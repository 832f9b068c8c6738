/** A command must not print a credential into a log. `dashboardLines` sees to that, so a new command must use it. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { TEST_CODE } from './import-rules.ts';

const root = join(import.meta.dirname, '../../cli/src');
const filesWith = (pattern: RegExp) =>
  globSync('**/*.ts', { cwd: root })
    .filter((path) => !`/${path}`.match(TEST_CODE) && pattern.test(readFileSync(join(root, path), 'utf8')))
    .sort();

it('only these files of the command line handle a link with a credential', () => {
  expect(filesWith(/signInLink|\.createSignInCode\(|\.getViewerToken\(|[#&](token|code)=/)).toEqual([
    // The link is the purpose of this command.
    'commands/cluster/dashboard.ts',
    // It gives the link to a browser, through a private file.
    'commands/torrent/ui.ts',
    // These two ask `output.isTerminal`.
    'operations/daemon/dashboard-link.ts',
    'operations/watch/link.ts',
    // It reads a run's control API as a viewer, and prints nothing.
    'operations/watch/routes.ts',
  ]);
});
