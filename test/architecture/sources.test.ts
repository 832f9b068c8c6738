/** Checks the rules of docs/architecture.md that the import graph cannot show. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { allowedImports, directIo, TEST_CODE } from './import-rules.ts';

const root = join(import.meta.dirname, '../..');
const read = (path: string) => readFileSync(join(root, path), 'utf8');
const sources = globSync(`{${Object.keys(allowedImports)}}/{src,lib,bin}/**/*.{ts,js}`, { cwd: root }).filter(
  (path) => !path.match(TEST_CODE),
);

/** Globals that bypass the Host, each with its replacement. */
const forbiddenGlobals: readonly [RegExp, string][] = [
  [/\bDate\.now\b|\bnew Date\(\)|\bperformance\b\./, 'host.clock'],
  [/\b(setTimeout|setInterval|setImmediate|queueMicrotask)\(/, 'host.clock.setTimer'],
  [/\bAbortSignal\.timeout\b/, 'timeoutMs of host.http, or host.clock'],
  [/\bMath\.random\b|\bcrypto\.(getRandomValues|randomUUID|subtle)\b/, 'host.random or host.compute'],
  [/(?:[=(,?]|=>|\breturn|\bawait)\s*fetch\(|\bnew (WebSocket|Worker|XMLHttpRequest)\(/, 'host.http'],
  [/\bprocess\.(env|pid|cwd|exit|stdout|stderr|on|hrtime|memoryUsage)\b/, 'options from the entry point'],
  [/\bBuffer\.(from|alloc|concat)/, 'Uint8Array'],
  [/\bimport\(\s*[^'\s]|\brequire\(|\bimport\.meta\.resolve\b/, 'an import with a literal name'],
];

function violations(path: string, text: string): string[] {
  if (path.match(directIo)) return [];
  const code = text.replace(/\/\*[\s\S]*?\*\//g, '').replace(/(^|\s)\/\/.*$/gm, '$1');
  return forbiddenGlobals.flatMap(([pattern, replacement]) => {
    const found = pattern.exec(code);
    return found ? [`${path} has ${found[0]}. Use ${replacement}.`] : [];
  });
}

it('only Hosts and entry points use the clock, random numbers, the network and the process', () => {
  expect(sources).toContain('p2p-core/src/node.ts');
  expect(sources.flatMap((path) => violations(path, read(path)))).toEqual([]);
});

it.each(['Date.now()', 'setTimeout(tick, 1)', 'await fetch(url)', 'process.env.HOME', 'await import(name)'])(
  'finds %s in protocol code',
  (code) => {
    expect(violations('p2p-core/src/ring/example.ts', code)).toHaveLength(1);
  },
);

it('the contract imports only types from other workspaces', () => {
  const importsCode = (path: string) => /^(import|export) (?!type )[^;]*'@skep\//m.test(read(path));
  expect(sources.filter((path) => path.startsWith('contract/') && importsCode(path))).toEqual([]);
});

it('the agent imports code only from single modules of the contract, so that it starts quickly', () => {
  const importsAll = (path: string) => /^import (?!type )[^;]*'@skep\/contract';/m.test(read(path));
  expect(sources.filter((path) => path.startsWith('node-agent/') && importsAll(path))).toEqual([]);
});

it('no source file has more than 800 lines', () => {
  expect(sources.filter((path) => read(path).split('\n').length > 800)).toEqual([]);
});

it('only the module constants that are plain numbers or strings have upper-case names', () => {
  const lowerCaseLiteral = /^(export )?const [a-z]\w* = (-?\d.*|'[^']*');$/gm;
  const upperCaseObject = /^(export )?const [A-Z][A-Z\d_]+\b[^=\n]* = (\[|\{|\/|new ).*/gm;
  const wrongIn = (text: string) => [...text.matchAll(lowerCaseLiteral), ...text.matchAll(upperCaseObject)];
  expect(wrongIn('const maxPeers = 80;\nconst LIMITS = {};\nconst MAX_PEERS = 80;')).toHaveLength(2);
  expect(sources.flatMap((path) => wrongIn(read(path)).map(([line]) => `${path}: ${line}`))).toEqual([]);
});

it.each(['docs/architecture.md', 'control-api/README.md', 'lambdas/README.md', 'node-agent/README.md'])(
  'the paths in %s exist',
  (page) => {
    const paths = read(page).match(/(?<=`)[\w.-]+\/(?:[\w./-]+(?:\.ts|\/))?(?=`)/g) ?? [];
    expect(paths).not.toEqual([]);
    expect(paths.filter((path) => !existsSync(join(root, path)))).toEqual([]);
  },
);
