/** Programs: commands and images of the user's that run as nodes. See docs/reference/programs.md. */
import * as z from 'zod';
import { Address, SlotName } from './identity.ts';
import { OwnMetricName, OwnMetrics, strategyLimits } from './strategy.ts';

const Text = z.string().min(1).max(4_096);
/** YAML reads `8080` and `true` as a number and a boolean, but a program receives them as texts. */
const Word = z.union([z.string().max(4_096), z.number(), z.boolean()]);
const HttpTarget = z
  .string()
  .max(200)
  .regex(/^:\d{1,5}\/\S*$/, "Write a port and a path, such as ':2379/metrics'.");

const UserCommand = z.union([Text, z.array(Word).min(1).max(200)], {
  error: 'Write a shell command, or a list of a program and its arguments.',
});

const Readiness = z
  .strictObject({
    tcp: Address.shape.port.optional().describe('A port that must accept connections.'),
    http: HttpTarget.optional().describe(
      "A port and a path that must answer with 2xx, such as ':80/health'.",
    ),
    log: Text.optional().describe('A text that the program must print.'),
    withinMs: z.int().min(1_000).max(280_000).default(60_000).describe('Max time to become ready.'),
  })
  .refine(({ tcp, http, log }) => (tcp ?? http ?? log) !== undefined, 'set tcp, http or log');

/** The fields of a group that start a command or an image. A `custom` client has them too. */
export const commandFields = {
  command: UserCommand.optional().describe(
    'The program that these peers run: a shell command, or a list of a program and its arguments. For the ' +
      'client `custom`, it downloads `$TORRENT` into `$FOLDER`.',
  ),
  image: z
    .string()
    .regex(/^[\w][\w./:@-]{0,254}$/, 'Write the name of an image, such as my-etcd:dev.')
    .optional()
    .describe('The image that runs `command`, or else its own command. On Docker, pull or build it first.'),
  env: z
    .record(z.string().regex(/^[A-Za-z_]\w{0,99}$/), Word)
    .optional()
    .describe('More environment variables for the command.'),
};

/** The fields of a group that only a program has. */
export const programFields = {
  ready: Readiness.optional().describe(
    'When the program counts as ready. By default, when it has run for one second.',
  ),
  scrape: HttpTarget.optional().describe(
    "The port and path of the program's Prometheus endpoint, such as ':2379/metrics'.",
  ),
  metrics: z
    .record(OwnMetricName, z.string().regex(/^[a-zA-Z_:][\w:]{0,199}(\{[^}]{1,200}\})?$/))
    .refine((each) => Object.keys(each).length <= strategyLimits.metrics, 'there are too many metrics')
    .optional()
    .describe('The Prometheus series to keep, each under a short name: `{ leader: etcd_server_is_leader }`.'),
};

/** Start this program, and keep its list of nodes current. */
export const RunProgram = z.object({
  kind: z.literal('run-program'),
  ...commandFields,
  ...programFields,
  group: z.string(),
  /** The position of the node in its group, from 0. */
  index: z.int().min(0),
  /** The random seed of the cluster. */
  seed: z.string(),
  /** See `ClusterSpec.directory`. */
  directory: z.string().optional(),
  nodes: z.array(z.object({ name: SlotName, group: z.string(), address: Address.shape.host })),
});
export type RunProgram = z.infer<typeof RunProgram>;

export const ProgramStatus = z
  .object({ metrics: OwnMetrics.describe('The latest value of each metric of the program.') })
  .meta({ id: 'ProgramStatus' });
export type ProgramStatus = z.infer<typeof ProgramStatus>;

/** The latest values that a node's program or strategy has recorded. */
export function ownMetricsOf(node: Partial<Record<'program' | 'strategy', ProgramStatus | undefined>>) {
  return (node.program ?? node.strategy)?.metrics;
}
