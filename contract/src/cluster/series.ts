/** Prometheus selectors. See https://prometheus.io/docs/prometheus/latest/querying/basics/. */

const quotedText = /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'/.source;
const matcherPattern = new RegExp(
  `\\s*(?!__name__\\b)([a-zA-Z_]\\w*)\\s*(=~|!~|!=|=)\\s*(${quotedText})\\s*(?:,\\s*|$)`,
  'gy',
);
const selectorPattern =
  /^\s*([a-zA-Z_:][\w:]*)\s*(?:\{(.*)\}\s*)?(?:\bor\s+vector\(\s*(-?\d+(?:\.\d+)?)\s*\)\s*)?$/s;
const labelPattern = /(\w+|"[^"]*")\s*=\s*"((?:\\.|[^"\\])*)"/g;
const escapes: Record<string, string> = { n: '\n', r: '\r', t: '\t', '\\': '\\', '"': '"', "'": "'" };

/** Reads the part between the braces. Throws if it has anything but matchers. */
function matchersIn(list: string) {
  if (list.replace(matcherPattern, '').trim() !== '')
    throw new Error('Write each label as in {code="500"}, with =, !=, =~ or !~ and a value in quotes.');
  return [...list.matchAll(matcherPattern)].map(([, label, operator, quoted]) => {
    const value = quoted!
      .slice(1, -1)
      .replace(/\\(x[0-7][\da-fA-F]|u[\da-fA-F]{4}|.)/g, (all, code: string) => {
        if (code.length > 1) return String.fromCharCode(Number.parseInt(code.slice(1), 16));
        if (code in escapes) return escapes[code]!;
        throw new Error(`The escape ${all} is not known. For a backslash, write two.`);
      });
    return { label: label!, operator: operator!, value };
  });
}

interface Selector {
  readonly name: string;
  /** The value if no sample matches, from `or vector(0)`. */
  readonly defaultValue: number | undefined;
  /** Takes the text between the braces of a sample. */
  matches(labels: string): boolean;
}

/** Throws an error for the user if `text` is no selector. */
export function parseSelector(text: string): Selector {
  const [, name, list = '', fallback] = selectorPattern.exec(text) ?? [];
  if (!name)
    throw new Error(
      'Write one series, such as up or errors_total{code=~"5.."}. Skep sums its samples. For a default value, add `or vector(0)`.',
    );
  const tests = matchersIn(list).map(({ label, operator, value }) => {
    // Compile the value alone first, or `a)|(b` would escape the anchors.
    const pattern = operator.endsWith('~') && new RegExp(`^(?:${new RegExp(value, 'u').source})$`, 'su');
    return (labels: string) => {
      const own = [...labels.matchAll(labelPattern)].find(([, each]) => each === label)?.[2] ?? '';
      const actual = own.replace(/\\(.)/g, (all, code: string) => escapes[code] ?? all);
      return (pattern ? pattern.test(actual) : actual === value) !== operator.startsWith('!');
    };
  });
  const defaultValue = fallback === undefined ? undefined : Number(fallback);
  return { name, defaultValue, matches: (labels) => tests.every((test) => test(labels)) };
}
