/** Merges the layers of conditions that apply to a machine: the base network and each active fault. */
import type { Conditions, DiskConditions, PathConditions } from './conditions.ts';

type Path = Omit<PathConditions, 'with'>;

/** One layer's paths, indexed by remote address. `others` applies to all unlisted remotes. */
interface Lookup {
  readonly byRemote: ReadonlyMap<string, Path>;
  readonly others: Path | undefined;
}

/**
 * Adds up delays, jitter and skews, takes the lowest byte rate, and treats probabilities as independent. A
 * direction is cut if any layer cuts it. If a path has `ports`, its whole layer applies only to these.
 * Fields that no layer sets are absent from the result.
 */
export function combineConditions(layers: readonly Conditions[]): Conditions {
  const link = compact({
    upBytesPerSecond: min(layers.map((layer) => layer.link?.upBytesPerSecond)),
    downBytesPerSecond: min(layers.map((layer) => layer.link?.downBytesPerSecond)),
  });
  const paths = combineByPort(layers.flatMap(({ paths }) => (paths === undefined ? [] : [paths])));
  const clock = compact({ skewMs: sum(layers.map((layer) => layer.clock?.skewMs)) });
  const disk = combineDisks(layers.flatMap((layer) => layer.disk ?? []));
  return compact({ link, paths, clock, disk }) ?? {};
}

/** The first entry that matches a packet applies. So those with ports come first, and include the layers for all ports. */
function combineByPort(layers: readonly (readonly PathConditions[])[]): PathConditions[] | undefined {
  const portsOf = (layer: readonly PathConditions[]) => layer.find(({ ports }) => ports)?.ports;
  const layersAt = (port?: number) => layers.filter((layer) => portsOf(layer)?.includes(port!) ?? true);
  const named = new Set(layers.flatMap((layer) => portsOf(layer) ?? []));
  const alike = Map.groupBy(named, (port) =>
    layersAt(port)
      .map((layer) => layers.indexOf(layer))
      .join(),
  );
  const paths = [
    ...[...alike.values()].flatMap((ports) =>
      combinePaths(layersAt(ports[0])).map((path) => ({ ...path, ports })),
    ),
    ...combinePaths(layersAt()),
  ];
  return paths.length === 0 ? undefined : paths;
}

function lookup(paths: readonly PathConditions[]): Lookup {
  const byRemote = new Map<string, Path>();
  for (const { with: remotes, ...path } of paths) {
    if (remotes === 'any') return { byRemote, others: path };
    for (const remote of remotes) if (!byRemote.has(remote)) byRemote.set(remote, path);
  }
  return { byRemote, others: undefined };
}

/** Remotes with equal conditions share an entry, so a partition of 1,000 nodes needs only one entry. */
function combinePaths(lists: readonly (readonly PathConditions[])[]): PathConditions[] {
  const layers = lists.map(lookup);
  const others = combinePath(layers.flatMap((layer) => layer.others ?? []));
  const groups = new Map<string, Path & { with: string[] }>();
  for (const host of new Set(layers.flatMap((layer) => [...layer.byRemote.keys()]))) {
    const path = combinePath(layers.flatMap(({ byRemote, others }) => byRemote.get(host) ?? others ?? []));
    const key = JSON.stringify(path);
    if (key === JSON.stringify(others)) continue;
    if (!groups.has(key)) groups.set(key, { with: [], ...path });
    groups.get(key)!.with.push(host);
  }
  const paths: PathConditions[] = [...groups.values()];
  if (Object.keys(others).length > 0) paths.push({ with: 'any', ...others });
  return paths;
}

function combinePath(paths: readonly Path[]): Path {
  const cuts = new Set(paths.flatMap(({ cut }) => cut ?? []));
  const [only] = cuts;
  return (
    compact({
      delayMs: sum(paths.map((path) => path.delayMs)),
      jitterMs: sum(paths.map((path) => path.jitterMs)),
      lossRate: anyOf(paths.map((path) => path.lossRate)),
      duplicateRate: anyOf(paths.map((path) => path.duplicateRate)),
      reorderRate: anyOf(paths.map((path) => path.reorderRate)),
      cut: cuts.size > 1 ? ('both' as const) : only,
    }) ?? {}
  );
}

function combineDisks(disks: readonly DiskConditions[]): DiskConditions | undefined {
  return compact({
    full: disks.some((disk) => disk.full) || undefined,
    delayMs: sum(disks.map((disk) => disk.delayMs)),
    bytesPerSecond: min(disks.map((disk) => disk.bytesPerSecond)),
    readErrorRate: anyOf(disks.map((disk) => disk.readErrorRate)),
    writeErrorRate: anyOf(disks.map((disk) => disk.writeErrorRate)),
    corruptReadRate: anyOf(disks.map((disk) => disk.corruptReadRate)),
  });
}

type Amounts = readonly (number | undefined)[];

const defined = (amounts: Amounts): number[] => amounts.filter((amount) => amount !== undefined);

/** Returns undefined for a total of 0. */
function sum(amounts: Amounts): number | undefined {
  return defined(amounts).reduce((total, amount) => total + amount, 0) || undefined;
}

function min(amounts: Amounts): number | undefined {
  const known = defined(amounts);
  return known.length === 0 ? undefined : Math.min(...known);
}

/** The probability that at least one of several independent events occurs. */
function anyOf(rates: Amounts): number | undefined {
  const [first, ...rest] = defined(rates).filter((rate) => rate > 0);
  return rest.reduce<number | undefined>((any, rate) => 1 - (1 - any!) * (1 - rate), first);
}

/** Removes undefined fields. Returns undefined if no field remains. */
function compact<T extends object>(fields: T): { [K in keyof T]?: Exclude<T[K], undefined> } | undefined {
  const known = Object.entries(fields).filter(([, value]) => value !== undefined);
  return known.length === 0 ? undefined : (Object.fromEntries(known) as T);
}
