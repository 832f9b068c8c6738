/** The EC2 instance types of a cluster and of its groups. */
import { defined } from '../unknown-values.ts';
import type { NodeTemplate } from './groups.ts';

export interface PlacementChoices {
  instanceTypes?: string[] | undefined;
  zones?: string[] | undefined;
}
interface TypedParts {
  readonly placement?: Pick<PlacementChoices, 'instanceTypes'> | undefined;
  readonly groups?: Readonly<Record<string, Pick<PlacementChoices, 'instanceTypes'>>> | undefined;
}

/** The name of a Graviton type has a `g` after its generation, except for the first one. */
export const architectureOfType = (instanceType: string) =>
  /^(a1\.|[a-z]+\d+g)/.test(instanceType) ? 'arm64' : 'x86_64';

/** The instance types and zones from which a node's machines can choose. Undefined if the spec leaves that to the runner. */
export function placementOf({
  machine: { instanceTypes },
  launch: { zones },
}: NodeTemplate): PlacementChoices | undefined {
  return (instanceTypes ?? zones) && defined({ instanceTypes, zones });
}

/** All types that a spec names. */
export function instanceTypesOf({ placement, groups = {} }: TypedParts): string[] {
  return [placement, ...Object.values(groups)].flatMap((each) => each?.instanceTypes ?? []);
}

/** Explains why a spec's types cannot run in one deployment. `usual` is the type of that deployment's nodes, if it is known. */
export function architectureRefusal(spec: TypedParts, usual?: string): string | undefined {
  const types = instanceTypesOf(spec);
  const [first = ''] = usual === undefined ? types : [usual];
  const other = types.find((type) => architectureOfType(type) !== architectureOfType(first));
  if (other === undefined) return undefined;
  const orDeploy = usual === undefined ? '' : `, or deploy it with architecture=${architectureOfType(other)}`;
  return (
    `${first} and ${other} mix arm64 and x86_64, but a deployment has one image. ` +
    `Use types of its architecture${orDeploy}.`
  );
}
