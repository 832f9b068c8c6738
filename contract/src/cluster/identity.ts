/** Identifiers used throughout the contract: clusters, slots, generations and addresses. */
import * as z from 'zod';

export const ClusterName = z
  .string()
  .regex(
    /^[a-z][a-z0-9-]{0,38}[a-z0-9]$/,
    'use 2 to 40 lower-case letters, digits and dashes, starting with a letter',
  )
  .meta({ id: 'ClusterName', description: 'Name of a cluster. Names can be reused, but uids cannot.' });
export type ClusterName = z.infer<typeof ClusterName>;

export const ClusterUid = z.string().regex(/^[0-9a-f]{32}$/);

/** What the nodes of a group do. Bootstrap nodes form the ring, index nodes answer searches, and peers seed or leech. */
export const Role = z.enum(['bootstrap', 'index', 'peer', 'program']).meta({ id: 'Role' });
export type Role = z.infer<typeof Role>;

export const GroupName = z
  .string()
  .regex(/^[a-z][a-zA-Z0-9]{0,29}$/, 'name a group with up to 30 letters and digits, such as freeRiders')
  .describe('`bootstrap`, `index`, `others` for the plain peers, or a group of the spec.');

export const SLOT_PATTERN = '[a-z][a-z0-9]{0,29}-[1-9][0-9]{0,5}';
const GENERATION_PATTERN = '[1-9][0-9]{0,9}';

/** A place in the cluster that outlives the machine in it. */
export const SlotName = z
  .string()
  .regex(new RegExp(`^${SLOT_PATTERN}$`), 'use a node name such as peer-1 or index-2')
  .meta({
    id: 'SlotName',
    description:
      'A place in the cluster: a role or the group of a program, and a number, such as bootstrap-2.',
  });
export type SlotName = z.infer<typeof SlotName>;

/** A list of 1 to `max` names. As in a scenario, a request may give one name without a list. */
export function nameList<Name extends z.ZodType<string, string>>(name: Name, max: number) {
  const list = z.array(name).min(1).max(max);
  return z.codec(
    z.union([name, list], { error: 'use a node name such as peer-1, or a list of names' }),
    list,
    {
      decode: (given) => (typeof given === 'string' ? [given] : given) as z.input<typeof list>,
      encode: (names) => names as z.output<typeof list>,
    },
  );
}

/** How many machines the slot has had; starts at 1. */
export const Generation = z.int().min(1);

export const MachineId = z
  .object({ slot: SlotName, generation: Generation })
  .meta({ id: 'MachineId', description: 'Identifies a machine by its slot and generation.' });
export type MachineId = z.infer<typeof MachineId>;

/** A MachineId as text, such as `bootstrap-2@1`. */
export const MachineName = z.string().regex(new RegExp(`^${SLOT_PATTERN}@${GENERATION_PATTERN}$`));

export function formatMachineId(machine: MachineId): string {
  return `${machine.slot}@${machine.generation}`;
}

/** The inverse of `formatMachineId`. Returns undefined for any other text, such as the lease holder `watchdog`. */
export function parseMachineId(text: string | undefined): MachineId | undefined {
  const name = MachineName.safeParse(text);
  if (!name.success) return undefined;
  const [slot, generation] = name.data.split('@');
  return { slot: slot!, generation: Number(generation) };
}

export const Address = z
  .object({ host: z.union([z.ipv4(), z.ipv6()]), port: z.int().min(1).max(65535) })
  .meta({ id: 'Address', description: 'An IP literal and a port.' });
export type Address = z.infer<typeof Address>;

/** Increases with each election. The control API uses it to reject requests from former leaders. */
export const Term = z.int().min(1);

export const InfoHash = z
  .string()
  .regex(/^[0-9a-f]{40}$/)
  .meta({ id: 'InfoHash' });
export const Sha256 = z.string().regex(/^[0-9a-f]{64}$/);
