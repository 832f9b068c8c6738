/** A revision says what a machine was launched with. A machine is outdated if a new one would get another revision. */

import * as z from 'zod';
import { defined } from '../unknown-values.ts';

export const Revision = z
  .object({
    image: z
      .string()
      .describe(
        'Skep’s image. On processes, the hash of the agent’s program. Its change outdates no machine of a program.',
      ),
    groupImage: z.string().optional().describe('The image of the node’s group.'),
    instanceTypes: z.array(z.string()).optional().describe('The types from which EC2 could choose.'),
    ami: z.string().optional().describe('The AMI, if the user has declared one.'),
    defaultAmi: z
      .string()
      .optional()
      .describe('The AMI, if the user has declared none. Its change outdates no machine.'),
  })
  .meta({ id: 'Revision', description: 'The images and settings of a machine at its launch.' });
export type Revision = z.infer<typeof Revision>;

/** A new part must not be listed here, because the machines of earlier releases lack it and would all be outdated. */
const launchParts = ['image', 'groupImage', 'instanceTypes', 'ami'] as const;
export type RevisionPart = (typeof launchParts)[number];

type InstanceTypes = Pick<Revision, 'instanceTypes'> | undefined;

interface Launch {
  readonly config: { readonly image?: string | undefined };
  readonly choices?: InstanceTypes;
  readonly placement?: { readonly instanceType?: string | undefined } | undefined;
}

/** The revision of the machine that a launch creates. */
export function launchedRevision(base: Revision, { config, choices, placement }: Launch): Revision {
  const declared = choices?.instanceTypes;
  const chosen = placement?.instanceType;
  // An attempt keeps its type, even if the user has declared other types before its launch.
  const instanceTypes = chosen === undefined || declared?.includes(chosen) ? declared : [chosen];
  return { ...base, ...defined({ groupImage: config.image, instanceTypes }) };
}

/** The parts in which a machine differs from a new one. A machine that is not launched yet has none. */
export function outdatedParts(actual: Revision | undefined, wanted: Revision): RevisionPart[] {
  if (actual === undefined) return [];
  return launchParts.filter((part) => String(actual[part]) !== String(wanted[part]));
}
