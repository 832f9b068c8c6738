/** Prints the torrents that a search found. */
import type { SearchResult } from '@skep/contract';
import { countOf } from '@skep/contract/words';
import { formatBytes, printable } from '../../basics/terminal/format.ts';
import type { Output } from '../../basics/terminal/output.ts';

/** Only the control API knows the number of seeds. */
export type FoundTorrent = Omit<SearchResult, 'seeds'> & { readonly seeds?: number };

/** Each magnet link gets its own line, which makes it easy to copy. Prints nothing with --json. */
export function printResults(output: Output, results: readonly FoundTorrent[], command = 'skep get'): void {
  if (output.json) return;
  for (const { name, lengthBytes, fileCount, seeds, magnet } of results) {
    const facts = [formatBytes(lengthBytes), countOf(fileCount, 'file')];
    if (seeds !== undefined) facts.push(countOf(seeds, 'seed'));
    output.line(`${printable(name)}  (${facts.join(', ')})`);
    output.line(`  ${printable(magnet)}`);
  }
  output.note(
    results.length === 0
      ? 'No torrent matches. Try fewer words.'
      : `To download a torrent: ${command} 'MAGNET' -o DIR`,
  );
}
