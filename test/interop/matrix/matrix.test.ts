/** Runs each value of the matrix at least once per client. `npm run soak -- interop` runs all combinations. */
import { afterAll, test } from 'vitest';
import { openTestNetwork } from '../clients/network.ts';
import { coveringCells, nameOf } from './cells.ts';
import { CELL_TIMEOUT_MS, runCell } from './run-cell.ts';

const network = openTestNetwork();
afterAll(() => network.close());

for (const cell of coveringCells())
  test.concurrent(nameOf(cell), () => runCell(cell, network), 2 * CELL_TIMEOUT_MS);
