import { encodeFileName } from '@skep/host/bytes';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { safeComponent, safePaths } from './safe-paths.ts';

test.each([
  ['plain name.txt', 'plain name.txt'],
  ['Film: the one? *.mkv', 'Film_ the one_ _.mkv'],
  ['dot. .', 'dot'],
  ['日本語', '日本語'],
  ['a/b\\c', 'a_b_c'],
  ['nul\0l', 'nul_l'],
  ['line\nfeed\x7f\x85', 'line_feed__'],
  ['evil\u202egpj.exe', 'evil_gpj.exe'],
  ['NUL', '_NUL'],
  ['nul.txt', '_nul.txt'],
  ['com1', '_com1'],
  ['COM¹.x', '_COM¹.x'],
  ['console', 'console'],
  ['C:evil', 'C_evil'],
  ['...', '_'],
  ['. .', '_'],
  ['', '_'],
  ['.hidden', '.hidden'],
  ['..hidden', '..hidden'],
  ['caf\udce9', 'caf\ufffd'],
])('for Windows, component %j becomes %j', (name, safe) => {
  expect(safeComponent(name, 'windows')).toBe(safe);
});

test.each([
  ['aux.c', 'aux.c'],
  ['a\\b\nc\u202e', 'a\\b\nc\u202e'],
  ['dot. ', 'dot. '],
  ['...', '...'],
  ['caf\udce9', 'caf\udce9'],
  ['a/b\0c', 'a_b_c'],
  ['', '_'],
  ['.', '_'],
  ['..', '_'],
])('for Linux, component %j becomes %j', (name, safe) => {
  expect(safeComponent(name, 'linux')).toBe(safe);
});

test('long names are truncated at a character boundary and keep their extension', () => {
  const bytes255 = ['a'.repeat(255), '\udce9'.repeat(255), `a${'ä'.repeat(127)}`];
  for (const name of bytes255) expect(safeComponent(name, 'linux')).toBe(name);
  expect(safeComponent(`${'a'.repeat(300)}.tar`, 'linux')).toBe(`${'a'.repeat(236)}.tar`);
  expect(safeComponent('😀'.repeat(100), 'linux')).toBe('😀'.repeat(60));
  expect(safeComponent(`ab${'😀'.repeat(100)}`, 'linux')).toBe(`ab${'😀'.repeat(59)}`);
  expect(safeComponent('\udc80'.repeat(300), 'linux').length).toBeGreaterThan(200);
});

test.each<[string | undefined, string[][], string[]]>([
  ['root', [['..', '..', 'etc', 'passwd']], ['root/etc/passwd']],
  ['..', [['/abs/x']], ['_/_abs_x']],
  ['root', [['..'], ['.', '']], ['root/_', 'root/_ (1)']],
  [undefined, [['../x']], ['.._x']],
  ['r', [['A.txt'], ['a.TXT'], ['a (1).TXT']], ['r/A.txt', 'r/a (1).TXT', 'r/a (1) (1).TXT']],
  ['r', [['é'.normalize('NFC')], ['é'.normalize('NFD')]], ['r/é', `r/${'é'.normalize('NFD')} (1)`]],
  ['r', [['x'], ['x', 'y']], ['r/x (1)', 'r/x/y']],
  ['r', [['x', 'y'], ['X.']], ['r/x/y', 'r/X (1)']],
  ['r', [['x'], ['x'], ['x']], ['r/x', 'r/x (1)', 'r/x (2)']],
  [
    'r',
    [
      ['D', 'a'],
      ['d', 'A'],
    ],
    ['r/D/a', 'r/d/A (1)'],
  ],
])('for Windows, paths below %j: %j', (root, paths, safe) => {
  expect(safePaths(root, paths, 'windows')).toEqual(safe);
});

test('numbers equal paths on Linux, and also paths that differ only by case on macOS', () => {
  const paths = [['README'], ['readme'], ['readme'], ['x'], ['x', 'y'], ['x.'], ['..', 'up']];
  expect(safePaths('r', paths, 'linux')).toEqual([
    'r/README',
    'r/readme',
    'r/readme (1)',
    'r/x (1)',
    'r/x/y',
    'r/x.',
    'r/up',
  ]);
  expect(safePaths('r', [['README'], ['readme'], ['aux?'], ['caf\udce9']], 'macos')).toEqual([
    'r/README',
    'r/readme (1)',
    'r/aux?',
    'r/caf\ufffd',
  ]);
});

test.each(['linux', 'macos', 'windows'] as const)(
  'on %s, sanitized paths are inside the root, unique, and unchanged by a second pass',
  { tags: ['slow'] },
  (rules) => {
    const diskPathOf = (path: string) => (rules === 'linux' ? path : path.normalize('NFC').toLowerCase());
    const name = fc.oneof(
      fc.string({ unit: 'binary', maxLength: 12 }),
      fc.constantFrom(
        '..',
        '.',
        '',
        '/',
        'a',
        'A',
        'a.',
        'a (1)',
        'A (2)',
        'nul',
        'ß',
        'ss',
        'a'.repeat(260),
        'a'.repeat(250),
      ),
    );
    fc.assert(
      fc.property(
        name,
        fc.array(fc.array(name, { minLength: 1, maxLength: 4 }), { maxLength: 30 }),
        (root, paths) => {
          const safe = safePaths(root, paths, rules);
          const files = new Set<string>();
          const folders = new Set<string>();
          for (const path of safe) {
            const components = path.split('/');
            expect(components.length).toBeGreaterThan(1);
            for (const component of components) {
              expect(component).not.toMatch(rules === 'windows' ? /[. ]$|^$|[\\\0]/ : /^\.{0,2}$|\0/);
              expect(encodeFileName(component).length).toBeLessThanOrEqual(255);
            }
            const key = diskPathOf(path);
            expect(files.has(key)).toBe(false);
            files.add(key);
            for (let depth = 1; depth < components.length; depth++) {
              folders.add(diskPathOf(components.slice(0, depth).join('/')));
            }
          }
          for (const folder of folders) expect(files.has(folder)).toBe(false);
          const [first] = safe;
          const again = safePaths(
            first?.split('/')[0] ?? root,
            safe.map((path) => path.split('/').slice(1)),
            rules,
          );
          expect(again).toEqual(safe);
        },
      ),
      { numRuns: 1000 },
    );
  },
);

test('numbers 50,000 equal names without timing out', () => {
  const safe = safePaths(
    'r',
    Array.from({ length: 50_000 }, () => ['same']),
    'linux',
  );
  expect(safe.at(-1)).toBe('r/same (49999)');
});
