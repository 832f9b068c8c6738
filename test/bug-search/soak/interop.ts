/** `npm run soak -- interop` runs every cell of the matrix in test/interop/matrix/. */
import { parseArgs } from 'node:util';
import { forEachLimit } from '@skep/host/timing';
import { openTestNetwork } from '../../interop/clients/network.ts';
import { allCells, type Cell, nameOf, obstacleOf } from '../../interop/matrix/cells.ts';
import { runCell } from '../../interop/matrix/run-cell.ts';

export async function soakInterop(args: readonly string[]): Promise<number> {
  const options = { only: { type: 'string', default: '' }, jobs: { type: 'string', default: '6' } } as const;
  const { values } = parseArgs({ args: [...args], options });
  const words = values.only.split(' ').filter(Boolean);
  const cells = allCells.filter((cell) => words.every((word) => nameOf(cell).split(' ').includes(word)));
  const network = openTestNetwork();
  const installed = new Set(
    [...new Set(cells.map(({ client }) => client))].filter((client) => client.isInstalled()),
  );
  const reasonToSkip = (cell: Cell) => {
    const { client } = cell;
    if (!installed.has(client)) return `${client.name} is not installed`;
    return network.isLoopback && !client.acceptsLoopback
      ? `${client.name} needs root for its network`
      : obstacleOf(cell);
  };
  const byReason = Map.groupBy(cells, reasonToSkip);
  const possible = byReason.get(undefined) ?? [];
  let failed = 0;
  await forEachLimit(possible, Number(values.jobs) || 1, async (cell) => {
    const startMs = performance.now();
    const error = await runCell(cell, network).catch((cause: Error) => cause);
    if (error) failed++;
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
    console.log(error ? `FAILED ${nameOf(cell)}: ${error.message}` : `passed ${nameOf(cell)} (${seconds} s)`);
  }).finally(() => network.close());
  for (const [reason, { length }] of byReason)
    if (reason) console.log(`Left out ${length} cells: ${reason}.`);
  console.log(`${possible.length - failed} passed, ${failed} failed`);
  return failed === 0 && possible.length > 0 ? 0 : 1;
}
