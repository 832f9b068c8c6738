/** Creates a torrent of one large file with Skep and with mktorrent, in turns. The file is in the page cache. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { choosePieceLength } from '../../p2p-core/src/metainfo/create.ts';
import { median, printRows, skepProgram, timed, writeRandomFile } from './measure.ts';

const { values } = parseArgs({
  options: {
    mib: { type: 'string', default: '4096' },
    rounds: { type: 'string', default: '5' },
    dir: { type: 'string', default: tmpdir() },
    json: { type: 'boolean', default: false },
  },
});
const LENGTH_BYTES = Number(values.mib) * 2 ** 20;
const directory = mkdtempSync(join(values.dir, 'skep-create-'));
const [content, ours, theirs] = ['content', 'skep.torrent', 'other.torrent'].map((name) =>
  join(directory, name),
) as [string, string, string];
const exponent = String(Math.log2(choosePieceLength(LENGTH_BYTES)));
const piecesOf = (path: string) => readFileSync(path, 'latin1').split('6:pieces')[1];

try {
  writeRandomFile(content, LENGTH_BYTES);
  timed('sync', [content]);
  const rounds = Array.from({ length: Number(values.rounds) }, () => {
    for (const path of [ours, theirs]) rmSync(path, { force: true });
    const skep = timed(process.execPath, [skepProgram, 'torrent', 'create', content, '-o', ours]);
    const mktorrent = timed('mktorrent', ['-t', '2', '-l', exponent, '-o', theirs, content]);
    if (piecesOf(ours) !== piecesOf(theirs)) throw new Error('The two torrents have different hashes.');
    return { skep, mktorrent };
  });
  const of = (name: 'skep' | 'mktorrent', field: 'seconds' | 'cpuSeconds') =>
    median(rounds.map((round) => round[name][field]));
  printRows(
    (['skep', 'mktorrent'] as const).map((name) => ({
      ...{ name, seconds: of(name, 'seconds'), cpuSeconds: of(name, 'cpuSeconds') },
      skepToIt: of(name, 'seconds') / of('skep', 'seconds'),
    })),
    values.json,
  );
} finally {
  rmSync(directory, { recursive: true });
}
