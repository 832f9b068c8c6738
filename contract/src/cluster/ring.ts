/** Ring configurations, and the lease and redeployment requests that bootstrap nodes send. */
import type * as core from '@skep/p2p-core/ring';
import * as z from 'zod';
import { Address, Generation, MachineId, SlotName, Term } from './identity.ts';

export const RingMember = z.object({
  slot: SlotName,
  generation: Generation,
  address: Address.optional(),
  voter: z.boolean(),
  admittedAtTerm: z.int().min(0),
});

export const RingConfiguration: z.ZodType<core.RingConfiguration> = z
  .object({ version: z.int().min(1), members: z.array(RingMember).min(1).max(128) })
  .meta({ id: 'RingConfiguration' });
export type RingConfiguration = core.RingConfiguration;

export const LeaseRequest = z
  .object({ action: z.enum(['acquire', 'renew']), holder: MachineId, term: Term })
  .meta({ id: 'LeaseRequest' });
export type LeaseRequest = z.infer<typeof LeaseRequest>;

export const LeaseAnswer = z
  .discriminatedUnion('granted', [
    z.object({ granted: z.literal(true), term: Term, durationMs: z.number() }),
    /** `term` is the term of the current lease. */
    z.object({ granted: z.literal(false), term: z.int().min(0) }),
  ])
  .meta({ id: 'LeaseAnswer' });
export type LeaseAnswer = z.infer<typeof LeaseAnswer>;

export const RedeploymentRequest = z
  .object({
    slot: SlotName,
    generation: Generation,
    term: Term,
    reason: z.string().max(200),
    /**
     * `evidence`: the machine is known to have exited. `silence`: it stopped responding. The control API may
     * reject `silence` if it still receives the machine's reports.
     */
    cause: z.enum(['evidence', 'silence']).default('evidence'),
    /** For `silence`: how long the machine had been silent at the time of the request. */
    silentMs: z.number().min(0).optional(),
  })
  .meta({
    id: 'RedeploymentRequest',
    description:
      'A request to replace a dead machine. Only the lease holder of the current term may send it.',
  });
export type RedeploymentRequest = z.infer<typeof RedeploymentRequest>;
