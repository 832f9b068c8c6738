/**
 * Converts a cluster's spec of format 1. That release counted programs as peers, and stored all defaults and
 * a run's settings in the spec.
 */
import { type Fields, type GroupLayout, isProgram } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';

type Group = Fields & GroupLayout;

export interface Format1Spec extends Fields {
  readonly bootstrap: number;
  readonly index: number;
  readonly peers: number;
  readonly heal: readonly string[];
  readonly groups?: Readonly<Record<string, Group>>;
  readonly network?: { readonly links?: { readonly byRole?: Fields } };
}

/** The sizes of the declared groups. A share was one of all peers, including the programs. */
export function format1Sizes({ peers, groups = {} }: Format1Spec): Map<string, number> {
  let percent = 0;
  let taken = 0;
  const sizes = Object.entries(groups).map(([name, { count }]): [string, number] => {
    if (typeof count === 'number') return [name, count];
    const before = taken;
    percent += Number.parseFloat(count);
    taken = Math.round((percent * peers) / 100);
    return [name, taken - before];
  });
  return new Map(sizes);
}

/** Returns the spec as its user would write it today. The fields that it leaves out belong beside the spec now. */
export function fromFormat1Spec(old: Format1Spec): Fields {
  const { ephemeral, watches, usageMetrics, capture, entryLog, upgradeImages, shaping, orphanMs, ...spec } =
    old;
  const heal = old.heal.includes('peer') ? [...old.heal, 'program'] : old.heal;
  const groups = Object.entries(old.groups ?? {});
  const programs = groups.filter(([, group]) => isProgram(group));
  if (programs.length === 0) return { ...spec, heal };

  const sizes = format1Sizes(old);
  const peers = programs.reduce((left, [name]) => left - sizes.get(name)!, old.peers);
  const hasOnlyPrograms = peers === 0 && old.index === 0;
  return defined({
    ...spec,
    heal,
    peers: peers === 0 ? undefined : peers,
    bootstrap: hasOnlyPrograms && old.bootstrap === 0 ? undefined : old.bootstrap,
    groups: Object.fromEntries(groups.map(([name, group]) => [name, { ...group, count: sizes.get(name) }])),
    network: withLinksOfPrograms(old.network, peers > 0),
  });
}

/** The links of the role `peer` applied to programs too. */
function withLinksOfPrograms(network: Format1Spec['network'], hasPeers: boolean): Format1Spec['network'] {
  const { peer, ...others } = network?.links?.byRole ?? {};
  if (peer === undefined) return network;
  const byRole = { ...others, ...(hasPeers && { peer }), program: peer };
  return { ...network, links: { ...network!.links, byRole } };
}
