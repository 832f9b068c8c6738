import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { readYaml, YamlError } from './read-yaml.ts';

const read = (text: string) => readYaml(text).value;

function mistakeIn(text: string) {
  try {
    readYaml(text);
  } catch (error) {
    if (error instanceof YamlError) return error.mistakes[0];
    throw error;
  }
}

it('reads what the yaml package reads', () => {
  fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const text = stringify({ first: value, alias: value });
      expect(read(text)).toEqual(parse(text));
    }),
  );
  const merged = 'a: &a { x: 1, y: 1 }\nb: &b { y: 2, z: 2 }\nc: { x: 0, <<: [*a, *b] }\nd: &a 1\ne: *a\n';
  expect(read(merged)).toEqual(parse(merged, { merge: true }));
});

describe('a value that ends as text', () => {
  it.each([
    ['groups: { db: { env: { A: 1.10 } } }', '{"groups":{"db":{"env":{"A":"1.10"}}}}'],
    ['ready: { command: [check, 007, 80] }', '{"ready":{"command":["check","007",80]}}'],
    ['build: { args: { go.version: 1.5 } }', '{"build":{"args":{"go.version":"1.5"}}}'],
    ['vary: { cluster.groups.db.env.A: [1.9, 1.10] }', '{"vary":{"cluster.groups.db.env.A":["1.9","1.10"]}}'],
    ['byRunner: { aws: { db.command: [a, True] } }', '{"byRunner":{"aws":{"db.command":["a","True"]}}}'],
    ['count: &n 010\nenv: { N: *n }', '{"count":10,"env":{"N":"010"}}'],
    ['params: &p { A: 1.0 }\nenv: { <<: *p }', '{"params":{"A":1},"env":{"A":"1.0"}}'],
    ['groups: { env: { count: 03 } }', '{"groups":{"env":{"count":3}}}'],
  ])('keeps its spelling in %s, and other numbers stay numbers', (text, json) => {
    expect(JSON.stringify(read(text))).toBe(json);
  });

  it('keeps it through an edit of the document', () => {
    const { document } = readYaml('env: { A: 0027, B: 912345678901234567 }\ncount: 010\n');
    document.set('count', 3);
    expect(document.toString()).toBe('env: { A: 0027, B: 912345678901234567 }\ncount: 3\n');
  });
});

it.each(['a: 1\n---\n', '---\na: 1\n---\n# end\n', '\uFEFFa: 1\r\n---\r\n', '# start\n---\na: 1\n...\n'])(
  'ignores the markers in %j',
  (text) => {
    expect(read(text)).toEqual({ a: 1 });
  },
);

const nestedAliases = (leaf: string) =>
  Array.from(
    { length: 12 },
    (_, at) => `a${at}: &a${at} ${at === 0 ? leaf : `[${Array(10).fill(`*a${at - 1}`)}]`}`,
  ).join('\n');

it.each([
  ['a: 1\n---\nb: 2', 2, /second document/],
  ['a: 1\nb: 2\na: 3', 3, /unique/],
  ['a: *b', 1, /no anchor/],
  ['a: &a [*a]', 1, /contains itself/],
  ['a: &a { <<: *a }', 1, /contains itself/],
  ['a: { <<: 1 }', 1, /must name a map/],
  ['a: { {b}: 1 }', 1, /must be a text/],
  [`a: ${'['.repeat(101)}${']'.repeat(101)}`, 1, /100 levels/],
  [nestedAliases('[]'), expect.any(Number), /Use fewer aliases/],
  [nestedAliases('x'.repeat(100_000)), 1, /Use fewer aliases/],
])('refuses the mistake %#, and names its line', (text, line, message) => {
  expect(mistakeIn(text)).toEqual({ line, message: expect.stringMatching(message) });
});

// With a quadratic search, each of these would exceed the test's time limit.
it('reads 60,000 keys, and as many aliases', { tags: ['slow'] }, () => {
  const keys = Array.from({ length: 60_000 }, (_, at) => `k${at}: *a`).join('\n');
  expect(Object.keys(Object(read(`a: &a 1\n${keys}`)))).toHaveLength(60_001);
});
