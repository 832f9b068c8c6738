/** How an agent tells the control API which version it is: in a header of its join. */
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
    protocol: z.int().describe('With protocol 2, each side ignores the unknown parts of a message.'),
    abilities: z
      .array(z.string().regex(/^[a-z-]{1,40}$/))
      .max(100)
      .describe('The newer settings of a group that the agent understands.'),
  })
  .meta({ id: 'AgentVersion', description: 'The agent that runs on a machine, as it reports itself.' });
export type AgentVersion = z.infer<typeof AgentVersion>;

export const currentAgent: AgentVersion = {
  version,
  protocol: 2,
  abilities: [...new Set(Object.values(addedFields).map(({ ability }) => ability))],
};

/** Returns undefined for a missing or invalid header. */
export function parseAgentHeader(text: string | null | undefined): AgentVersion | undefined {
  return text ? AgentVersion.safeParse(jsonOf(text)).data : undefined;
}
