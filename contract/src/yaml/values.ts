/** Converts a parsed YAML document into plain values, in a time that grows in proportion to its expanded size. */
import { type Alias, isAlias, isMap, isScalar, isSeq, type Node, type Scalar, type YAMLMap } from 'yaml';

/** These hold after each alias has been replaced by its content. Only so can a small file be large. */
const yamlLimits = { values: 1_000_000, characters: 20_000_000, depth: 100 } as const;

/**
 * The paths whose values a program receives as text. A key of `vary` or `byRunner` has dots, and a list of values follows it. A group
 * may have the name of one of these fields.
 */
const endsAsText =
  /(?<!(^|\.)groups)(^|\.)(env\.[^.]+|build\.args\..+|command|preStop|groups\.[^.]+\.(leader|members\.(join|leave|forget)))(\.\d+)*$/;

/** Only the end of a path matters. A long one would make each of its values slow. */
const below = (path: string, part: string | number): string => `${path}.${part}`.slice(-250);

export class YamlMistake extends Error {
  readonly offset: number;

  constructor(node: Node, message: string) {
    super(message);
    this.offset = node.range?.[0] ?? 0;
  }
}

/**
 * With `keepsSpelling`, a number or a boolean that ends as text becomes a string if it would otherwise be printed in another way, as
 * `1.10` would. Throws `YamlMistake`.
 */
export function plainValueOf(root: unknown, keepsSpelling: boolean): unknown {
  return new Conversion(keepsSpelling).convert(root, '');
}

class Conversion {
  readonly #keepsSpelling: boolean;
  readonly #anchors = new Map<string, Node>();
  /** A later anchor may have the same name, so each alias keeps the node that it meant at its own place. */
  readonly #targets = new Map<Alias, Node>();
  readonly #known = new Set<Node>();
  #values = 0;
  #characters = 0;

  constructor(keepsSpelling: boolean) {
    this.#keepsSpelling = keepsSpelling;
  }

  /** `depth` also counts aliases and merge keys, which add nothing to the path. */
  convert(node: unknown, path: string, depth = 0): unknown {
    if (!(isAlias(node) || isScalar(node) || isMap(node) || isSeq(node))) return null;
    this.#count(node, depth);
    if (isAlias(node)) return this.convert(this.#targetOf(node), path, depth + 1);
    if (node.anchor && !this.#known.has(node)) {
      this.#known.add(node);
      this.#anchors.set(node.anchor, node);
    }
    if (isScalar(node)) return this.#scalar(node, path);
    if (isMap(node)) return Object.fromEntries(this.#fields(node, path, depth));
    return node.items.map((item, index) => this.convert(item, below(path, index), depth + 1));
  }

  #count(node: Node, depth: number): void {
    this.#values += 1;
    if (isScalar(node)) this.#characters += node.source?.length ?? 0;
    if (depth > yamlLimits.depth)
      throw new YamlMistake(
        node,
        `The file is nested more than ${yamlLimits.depth} levels deep, or an alias contains itself.`,
      );
    if (this.#values > yamlLimits.values || this.#characters > yamlLimits.characters)
      throw new YamlMistake(
        node,
        `With its aliases, the file has more than ${yamlLimits.values} values or ${yamlLimits.characters} characters. Use fewer aliases.`,
      );
  }

  #targetOf(alias: Alias): Node {
    const target = this.#targets.get(alias) ?? this.#anchors.get(alias.source);
    if (target === undefined)
      throw new YamlMistake(alias, `The alias *${alias.source} has no anchor before it.`);
    this.#targets.set(alias, target);
    return target;
  }

  #scalar({ value, source, tag }: Scalar, path: string): unknown {
    if (
      !this.#keepsSpelling ||
      tag !== undefined ||
      (typeof value !== 'number' && typeof value !== 'boolean')
    )
      return value;
    // An ordinary value stays as it is, so that a stored spec and the id of a build do not change.
    const isOrdinary =
      String(value) === source && (typeof value === 'boolean' || Number.isSafeInteger(value));
    return isOrdinary || !endsAsText.test(path) ? value : source;
  }

  #fields(map: YAMLMap, path: string, depth: number): Map<string, unknown> {
    const fields = new Map<string, unknown>();
    const own = new Set<string>();
    for (const { key, value } of map.items) {
      const place = isScalar(key) ? key : map;
      const converted = this.convert(key, '', depth + 1);
      if (typeof converted === 'symbol') {
        for (const [name, each] of this.#merged(value, place, path, depth))
          if (!fields.has(name)) fields.set(name, each);
        continue;
      }
      if (typeof converted === 'object' && converted !== null)
        throw new YamlMistake(place, 'A key must be a text. Put it in quotes.');
      const name = (this.#keepsSpelling && isScalar(key) && key.source) || String(converted ?? '');
      if (own.has(name)) throw new YamlMistake(place, 'Map keys must be unique.');
      own.add(name);
      fields.set(name, this.convert(value, below(path, name), depth + 1));
    }
    return fields;
  }

  /** The fields of the map that a merge key names, or of each map in its list. They have the path of the map that gets them. */
  #merged(sources: unknown, key: Node, path: string, depth: number): [string, unknown][] {
    return (isSeq(sources) ? sources.items : [sources]).flatMap((source) => {
      const merged = this.convert(source, path, depth + 1);
      if (typeof merged === 'object' && merged !== null && !Array.isArray(merged))
        return Object.entries(merged);
      throw new YamlMistake(key, 'A merge key (<<) must name a map, as in `<<: *defaults`.');
    });
  }
}
