/**
 * Converts the rows of one cluster from format 1 to format 2. This is pure. It passes on the
 * fields that it does not name.
 */
import { type Abilities, type Fields, isProgram, numberOf, OTHERS, prefixOf, roleOf } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { type Format1Spec, format1Sizes, fromFormat1Spec } from './spec.ts';
import { type Format1Update, fromFormat1Update } from './update.ts';

/** By the end of their keys, such as `slots/db-1`. */
export type ClusterRows = ReadonlyMap<string, Fields>;

interface About extends Fields {
  readonly spec: Format1Spec;
  readonly specVersion: number;
  readonly roster?: readonly string[];
  readonly lastNumbers: Readonly<Record<string, number>>;
}

interface Slot extends Fields {
  readonly slot: string;
  readonly specVersion: number;
  /** The settings in which the slot's program differed from its group. */
  readonly program?: { readonly command?: unknown; readonly image?: string; readonly env?: Fields };
}

const DEFAULT_ORPHAN_MS = 60_000;

export function fromFormat1(old: ClusterRows, { pullsImages }: Abilities): ClusterRows {
  const inTable = <T>(table: string) =>
    [...old].filter(([key]) => key.startsWith(`${table}/`)) as [key: string, value: T][];
  const about = old.get('about/one') as About;
  const slots = inTable<Slot>('slots').map(([, slot]) => slot);
  const earlier = inTable<Format1Spec>('earlierSpecs').map(
    ([key, spec]) => [Number(key.split('/')[1]), spec] as const,
  );
  const { specs, latest, versionOf } = versionsOf(about, new Map(earlier), slots);
  const peers = new Peers(about, about.lastNumbers.peer ?? 0);

  const rows = new Map(old);
  const { roster, nextPeer, upgrades, undoneOverrides, ...kept } = about;
  const { shaping, orphanMs = DEFAULT_ORPHAN_MS } = about.spec;
  rows.set(
    'about/one',
    defined({
      ...kept,
      spec: fromFormat1Spec(about.spec),
      specVersion: latest,
      lastNumbers: { ...about.lastNumbers, ...peers.lastNumbers },
      run: about.owner === 'run' ? runSettingsOf(about.spec) : undefined,
      shaping,
      orphanMs,
      pullsImages,
    }),
  );
  for (const [version, spec] of specs) rows.set(`earlierSpecs/${version}`, fromFormat1Spec(spec));
  for (const slot of slots) {
    const { ordinal, program, ...fields } = slot;
    const member = { role: roleOf(slot.slot), ...peers.memberOf(slot.slot), specVersion: versionOf(slot) };
    rows.set(`slots/${slot.slot}`, { ...fields, ...member });
  }
  for (const [key, update] of inTable<Format1Update>('update'))
    rows.set(
      key,
      fromFormat1Update(update, (slot) => peers.memberOf(slot).group),
    );
  // The migration does not adopt the disk that such an effect names.
  for (const [key, { kind }] of inTable<Fields>('effects')) if (kind === 'delete-disk') rows.delete(key);
  return rows;
}

/** The slots whose data must arrive. An operator has given up that of the others. */
export function slotsWithDisks(old: ClusterRows): string[] {
  const inTable = (table: string) =>
    [...old].flatMap(([key, row]) => (key.startsWith(`${table}/`) ? [row] : []));
  const deletions = inTable('effects').filter(({ kind }) => kind === 'delete-disk');
  return inTable('disks')
    .map(({ slot }) => String(slot))
    .filter((slot) => !deletions.some((effect) => effect.slot === slot));
}

function runSettingsOf({ ephemeral, watches, usageMetrics, capture, entryLog }: Format1Spec): Fields {
  return defined({ isKept: ephemeral ? undefined : true, watches, usageMetrics, capture, entryLog });
}

/**
 * Format 2 has no settings for single nodes. Such a node gets a version of the spec for itself, because its
 * old program might not read the data of the new one. The current spec moves behind those versions.
 */
function versionsOf(about: About, earlier: ReadonlyMap<number, Format1Spec>, slots: readonly Slot[]) {
  const specs = new Map(earlier);
  const own = new Map<string, number>();
  let latest = about.specVersion;
  for (const { slot, specVersion, program } of slots) {
    if (program === undefined) continue;
    const spec = earlier.get(specVersion) ?? about.spec;
    const group = spec.groups![prefixOf(slot)]!;
    const changed = defined({
      ...group,
      ...defined(program),
      ...(program.image !== undefined && { build: undefined }),
      env: { ...Object(group.env), ...program.env },
    });
    specs.set(latest, { ...spec, groups: { ...spec.groups, [prefixOf(slot)]: changed } });
    own.set(slot, latest);
    latest += 1;
  }
  const versionOf = ({ slot, specVersion }: Slot) =>
    own.get(slot) ?? (specVersion === about.specVersion ? latest : specVersion);
  return { specs, latest, versionOf };
}

/** Format 1 derived the group of a peer from its number. */
class Peers {
  /** The highest number in each group of peers. */
  readonly lastNumbers: Record<string, number> = {};
  readonly #members: { group: string; numberInGroup: number; attackerIndex?: number }[] = [];

  constructor({ spec, roster = firstRoster(spec) }: About, lastPeer: number) {
    const groups = roster.filter((group) => !isProgram(spec.groups?.[group] ?? {}));
    let attackers = 0;
    for (let at = 0; at < Math.max(groups.length, lastPeer); at++) {
      const group = groups[at] ?? OTHERS;
      const numberInGroup = (this.lastNumbers[group] ?? 0) + 1;
      this.lastNumbers[group] = numberInGroup;
      const isAttacker = spec.groups?.[group]?.attack !== undefined;
      this.#members.push({ group, numberInGroup, ...(isAttacker && { attackerIndex: attackers++ }) });
    }
  }

  memberOf(slot: string): { group: string; numberInGroup: number } {
    const numberInGroup = numberOf(slot);
    if (roleOf(slot) !== 'peer') return { group: prefixOf(slot), numberInGroup };
    return this.#members[numberInGroup - 1] ?? { group: OTHERS, numberInGroup };
  }
}

/** Plain peers came first, and then the groups alternated. */
function firstRoster(spec: Format1Spec): string[] {
  const sizes = [...format1Sizes(spec)];
  const grouped: string[] = [];
  for (let round = 0; sizes.some(([, count]) => count > round); round++)
    grouped.push(...sizes.filter(([, count]) => count > round).map(([name]) => name));
  return [...Array<string>(Math.max(0, spec.peers - grouped.length)).fill(OTHERS), ...grouped];
}
