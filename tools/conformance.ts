/**
 * `npm run conformance`: checks eight clients, and rewrites their table in docs/results/checks.md.
 * It prints each failure. Read them, and update the page's text by hand.
 */
import { execSync, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { explain, type Judged } from '@skep/conformance';
import { markdownTable } from './results/pages.ts';

const root = join(import.meta.dirname, '..');
const page = join(root, 'docs/results/checks.md');
const shell = (command: string) => execSync(command, { cwd: root, encoding: 'utf8' }).trim();
const ANACROLIX =
  'cd $FOLDER && torrent download --seed --no-dht --no-port-forward --no-utp-peers --addr :$PORT "$TORRENT"';

/** The arguments of `skep torrent check`. The page says how to install the last two clients. */
const clients: readonly { name: string; args: string[]; version?: string }[] = [
  ...['Skep', 'libtorrent', 'qBittorrent', 'Transmission', 'aria2', 'rTorrent'].map((name) => ({
    name,
    args: ['--client', name.toLowerCase()],
  })),
  {
    name: 'WebTorrent',
    args: ['node examples/webtorrent/client.js'],
    version: shell('npm ls --prefix examples/webtorrent --parseable --long webtorrent').split('@').at(-1)!,
  },
  {
    name: 'anacrolix',
    args: [ANACROLIX],
    version: /\bmod\s+\S+\s+v(\S+)/.exec(shell('go version -m "$(command -v torrent)"'))![1]!,
  },
];

const verdicts = ['passed', 'failed', 'inconclusive', 'unsupported'];
const rows = clients.map(({ name, args, version }) => {
  const { stdout } = spawnSync(process.execPath, ['cli/bin/skep.js', 'torrent', 'check', '--json', ...args], {
    cwd: root,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const run: { client: string; durationMs: number; cases?: Judged[] } = JSON.parse(stdout);
  if (run.cases === undefined) throw new Error(`${name} could not be checked.`);
  for (const result of run.cases.filter(({ isProblem }) => isProblem))
    console.log(`\n${name}: ${result.id}\n${explain(result).join('\n')}`);
  const counts = verdicts.map((wanted) => run.cases!.filter(({ verdict }) => verdict === wanted).length);
  const seconds = Math.round(run.durationMs / 1_000);
  return [`${name} ${version ?? run.client.split(' ')[1]}`, ...counts.map(String), `${seconds} s`];
});

const table = markdownTable([
  ['Client', 'Passed', 'Failed', 'Inconclusive', 'Lacks the feature', 'Duration'],
  ...rows,
]);
const origin = `The data are from commit ${shell('git rev-parse --short=8 HEAD')}, on ${new Date().toISOString().slice(0, 10)}.`;
const between = /(?<=<!-- Written by npm run conformance\. -->\n)[\s\S]*(?=<!-- End -->)/;
writeFileSync(page, readFileSync(page, 'utf8').replace(between, `\n${origin}\n\n${table}\n\n`));
