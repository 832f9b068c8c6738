import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { root } from '../../tools/current-build.ts';

const FIELDS = '(held|leaving|departure|isStopped|isHeld|restore)';
/** Matches `row.held` and `{ held } = row`, but no method call and no `held: true`. */
const reading = new RegExp(`\\w[!?]?\\.${FIELDS}\\b(?!\\()|[{,] ${FIELDS}( = \\w+)?(,| })`);

it('only intent.ts reads the fields that say whether a node should be down', () => {
  const files = globSync('control-api/src/{decisions,agents,healing,clusters}/**/*.ts', { cwd: root });
  const readers = files.filter((path) => {
    const code = readFileSync(join(root, path), 'utf8').replace(
      /^import [^;]*;|\/\*.*?\*\/|\/\/[^\n]*/gms,
      '',
    );
    return !path.endsWith('.test.ts') && reading.test(code);
  });
  expect(readers).toEqual(['control-api/src/decisions/state/intent.ts']);
});
