/**
 * How an agent tells the control API which version it is. The control API of 0cddb55c rejects a body that has an unknown
 * field, so this travels in a header.
 */
import * as z from 'zod';
import { jsonOf } from '../unknown-values.ts';
import { version } from '../versions.ts';
import { addedFields } from './compatibility.ts';

export const AGENT_HEADER = 'skep-agent';

export const AgentVersion = z
  .object({
    version: z
      .string()
      .regex(/^[\w.+-]{1,40}$/)
      .describe('The version of Skep.'),
    protocol: z
      .int()
      .describe('With protocol 1, each side rejects unknown parts of a message. From 2 on, it ignores them.'),
    abilities: z
      .array(z.string().regex(/^[a-z-]{1,40}$/))
      .max(100)
      .describe('The features that the agent has beyond protocol 1.'),
  })
  .meta({ id: 'AgentVersion', description: 'The agent that runs on a machine, as it reports itself.' });
export type AgentVersion = z.infer<typeof AgentVersion>;

export const currentAgent: AgentVersion = {
  version,
  protocol: 2,
  abilities: [...new Set(Object.values(addedFields).map(({ ability }) => ability))],
};

/** The agent of 0cddb55c, which sends no header. */
export const firstAgent: AgentVersion = { version: '0.1.0', protocol: 1, abilities: [] };

/** Returns undefined for a missing or invalid header. */
export function parseAgentHeader(text: string | null | undefined): AgentVersion | undefined {
  return text ? AgentVersion.safeParse(jsonOf(text)).data : undefined;
}
