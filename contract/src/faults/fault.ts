/**
 * Faults that can be injected into a running cluster. The API, scenarios and all runners share these schemas.
 * A fault with a duration expires automatically.
 */
import * as z from 'zod';
import { nameList, SlotName } from '../cluster/identity.ts';
import { DiskConditions, LinkConditions, MAX_REMOTES, PathImpairments, Ports, SkewMs } from './conditions.ts';
import { FaultId } from './fault-id.ts';

/** The name of the control API in a fault's node lists. */
export const CONTROL_API_NODE = 'control-api';

/**
 * A slot, or `control-api`. Crash, pause and restart affect only the slot's current machine. Other faults
 * also affect a replacement that starts while they are active.
 */
export const FaultNode = z.union([SlotName, z.literal(CONTROL_API_NODE)]).meta({
  id: 'FaultNode',
  description: 'A slot, for instance bootstrap-2, or control-api.',
});
export type FaultNode = z.infer<typeof FaultNode>;

const Slots = nameList(SlotName, MAX_REMOTES).describe(
  'The affected nodes. This fault does not support the control API.',
);
const Nodes = nameList(FaultNode, MAX_REMOTES).describe('The affected nodes.');
/** One day. Permanent conditions belong in the cluster's network spec. */
const MAX_DURATION_MS = 86_400_000;
const ForMs = z.int().min(1).max(MAX_DURATION_MS).describe('Duration of the fault.');

const Disk = z.enum(['keep', 'lose']);
const Power = z
  .boolean()
  .optional()
  .describe(
    'If true, cuts the power: writes that were not synced are lost, and the node is silent while it is down.',
  );

/** The fields of a fault after which a program can come back. */
const returnFields = {
  forMs: ForMs.optional().describe(
    'Time until the program starts again. Without it, the program stays down.',
  ),
  disk: Disk.optional().describe('Whether the program comes back with its data. By default, it does.'),
};
const returnRule = [
  ({ disk, forMs }: { disk?: unknown; forMs?: unknown }) => disk === undefined || forMs !== undefined,
  { path: ['disk'] as string[], message: 'the node does not come back: add forMs, or use restart' },
] as const;

const CrashFault = z
  .strictObject({
    kind: z.literal('crash').describe('Kills a machine, or all processes of a program, immediately.'),
    nodes: Nodes,
    ...returnFields,
    power: Power,
  })
  .refine(...returnRule);

const StopFault = z
  .strictObject({
    kind: z
      .literal('stop')
      .describe(
        'Sends SIGTERM to all processes of a program, and SIGKILL after its `stopGracePeriod`. In a lasting cluster, a stop without `for` is the same as `skep nodes stop`.',
      ),
    nodes: Slots,
    ...returnFields,
  })
  .refine(...returnRule);

const PauseFault = z.strictObject({
  kind: z.literal('pause').describe('Freezes a machine, or all processes of a program, then resumes them.'),
  nodes: Nodes,
  forMs: ForMs,
});

const RestartFault = z.strictObject({
  kind: z
    .literal('restart')
    .describe(
      'Kills a program and starts it again, also one that is down. On other nodes, kills the machine and starts ' +
        "the slot's next generation, even if `heal` excludes its role.",
    ),
  nodes: Nodes,
  disk: Disk.describe('Whether the node keeps or loses its data.'),
  power: Power,
});

const MoveFault = z.strictObject({
  kind: z
    .literal('move')
    .describe(
      'Gives the node of a program a new IP address. The old one is silent, and the program is not told.',
    ),
  nodes: Slots,
});

const MayFail = z
  .union([z.boolean(), z.literal('always')], { error: 'Write true, false or always.' })
  .optional()
  .describe(
    'If true, this fault need not happen on each node, but a run in which no fault happens cannot pass. With `always`, even ' +
      'that run can pass. A hunt uses `always`, and saves its findings with true.',
  );

const ResetFault = z.strictObject({
  kind: z
    .literal('reset')
    .describe('Resets the open TCP connections between a program and other nodes. Both ends notice at once.'),
  nodes: Slots,
  mayFail: MayFail,
});

const ShellCommand = z
  .string({ error: 'Write one shell command.' })
  .regex(/\S/, 'Write a shell command.')
  .max(4_096);

/** The fields that define a fault of the user's own. A hunt adds its nodes and its duration. */
export const CustomFaultSettings = z.strictObject({
  name: z
    .string({ error: 'Give the fault a name, such as compaction.' })
    .regex(
      /^[a-z][a-z0-9-]{0,39}$/,
      'Use up to 40 lower-case letters, digits and dashes, starting with a letter.',
    )
    .describe('The name of the fault in reports, such as `compaction`.'),
  start: ShellCommand.describe('Starts the fault. It runs where the program runs, and must exit with 0.'),
  end: ShellCommand.optional().describe(
    'Ends the fault, also after a failed `start`. Skep repeats it until it exits with 0.',
  ),
  exits: z
    .boolean()
    .optional()
    .describe('If true, the program must exit once during the fault. Skep then starts it again.'),
  limitMs: z
    .int()
    .min(1)
    .max(600_000)
    .optional()
    .describe('A node kills each command after this time. By default, 30s.'),
});
export type CustomFaultSettings = z.infer<typeof CustomFaultSettings>;

const CustomFault = z
  .strictObject({
    kind: z.literal('custom').describe('Runs your own commands beside a program, such as for a compaction.'),
    nodes: Slots,
    ...CustomFaultSettings.shape,
    forMs: ForMs.optional().describe('Time from the end of `start` until `end`.'),
    mayFail: MayFail,
  })
  .refine(({ end, forMs }) => end === undefined || forMs !== undefined, {
    path: ['end'],
    message: 'Skep must know when to end the fault: add forMs',
  });

const FaultPorts = Ports.optional().describe(
  'Limits the fault to the TCP and UDP traffic from and to these ports. Only for programs.',
);
const portsRule = [
  (fault: { ports?: unknown; nodes: string[]; from?: string[] | undefined; with?: string[] | undefined }) =>
    fault.ports === undefined || ![fault.nodes, fault.from, fault.with].flat().includes(CONTROL_API_NODE),
  { path: ['ports'] as string[], message: 'this works only between nodes: remove control-api' },
] as const;

const PartitionFault = z
  .strictObject({
    kind: z
      .literal('partition')
      .describe('Blocks traffic between `nodes` and `from`. Traffic within each group is not affected.'),
    nodes: Nodes,
    from: Nodes.optional().describe(
      'The other side of the partition, excluding any in `nodes`. By default, all other nodes and the ' +
        'control API. The node of a program still reaches the control API, unless `from` names `control-api`.',
    ),
    way: z
      .enum(['both', 'in', 'out'])
      .default('both')
      .describe(
        'The direction to block: traffic from `nodes` (`out`), traffic to `nodes` (`in`), or `both`.',
      ),
    ports: FaultPorts,
    forMs: ForMs,
  })
  .refine(...portsRule);

const DegradeFault = z
  .strictObject({
    kind: z
      .literal('degrade')
      .describe(
        'Degrades the network. Upload and download limits apply to the links of `nodes`. The other ' +
          'settings apply in both directions between `nodes` and `with`.',
      ),
    nodes: Nodes,
    with: Nodes.optional().describe(
      'The other end of the degraded paths. By default, every node and the control API, so the paths ' +
        'between two of `nodes` are degraded too.',
    ),
    ports: FaultPorts,
    forMs: ForMs,
    ...LinkConditions.shape,
    ...PathImpairments.shape,
  })
  .refine(
    ({ kind: _kind, nodes: _nodes, with: _with, ports: _ports, forMs: _forMs, ...impairments }) =>
      hasAny(impairments),
    'the fault has no effect: set a field such as delayMs, lossRate or upBytesPerSecond',
  )
  .refine(...portsRule)
  .refine(
    ({ ports, upBytesPerSecond, downBytesPerSecond }) => !ports || !(upBytesPerSecond ?? downBytesPerSecond),
    {
      path: ['ports'],
      message: 'a rate limits the whole link: remove this field, or limit the rate in another fault',
    },
  );

const ClockFault = z.strictObject({
  kind: z.literal('clock').describe('Shifts the wall clock. Monotonic time is not affected.'),
  nodes: Slots,
  skewMs: SkewMs.describe('Offset added to the wall clock. It may be negative.'),
  forMs: ForMs.default(MAX_DURATION_MS).describe('Duration of the fault.'),
});

const DiskFault = z
  .strictObject({
    kind: z.literal('disk').describe('Makes the disk full, slow or unreliable.'),
    nodes: Slots,
    forMs: ForMs,
    ...DiskConditions.shape,
  })
  .refine(
    ({ kind: _kind, nodes: _nodes, forMs: _forMs, ...impairments }) => hasAny(impairments),
    'the fault has no effect: set a field such as full, delayMs or readErrorRate',
  );

export const Fault = z
  .discriminatedUnion('kind', [
    CrashFault,
    StopFault,
    PauseFault,
    RestartFault,
    PartitionFault,
    DegradeFault,
    ClockFault,
    DiskFault,
    MoveFault,
    ResetFault,
    CustomFault,
  ])
  .meta({
    id: 'Fault',
    description: 'A fault to inject into a running cluster. Times are in milliseconds.',
  });
export type Fault = z.infer<typeof Fault>;

export const faultKindNames = Fault.options.map(({ shape }) => shape.kind.value);

/** The other side of a fault, if it names one. By default, a fault of paths has all nodes on its other side. */
export function otherSideOf(fault: Fault): FaultNode[] | undefined {
  if ('from' in fault) return fault.from;
  return 'with' in fault ? fault.with : undefined;
}

export const cutsPower = (fault: object | undefined): boolean =>
  fault !== undefined && 'power' in fault && fault.power === true;

/** Whether a fault lists the control API on either side. Only then does it affect the reports of a program. */
export function namesControlApi(fault: Fault): boolean {
  return [fault.nodes, otherSideOf(fault)].some((nodes) => nodes?.includes(CONTROL_API_NODE));
}

export const FaultView = z
  .object({
    id: FaultId,
    fault: Fault,
    /** `over`: the fault expired. `cancelled`: it was stopped early. */
    state: z.enum(['active', 'over', 'cancelled']),
    injectedAtMs: z.number(),
    /** When the fault ends or ended. */
    untilMs: z.number(),
  })
  .meta({ id: 'FaultView', description: 'An injected fault and its state.' });
export type FaultView = z.infer<typeof FaultView>;

/**
 * The time until a cluster can begin to recover from a fault. It is 0 for a fault without a duration, and for a
 * clock that stays wrong.
 */
export function faultDurationMs({
  kind,
  forMs = 0,
}: {
  kind: Fault['kind'];
  forMs?: number | undefined;
}): number {
  return kind === 'clock' && forMs === MAX_DURATION_MS ? 0 : forMs;
}

function hasAny(fields: object): boolean {
  return Object.values(fields).some((value) => value !== undefined);
}
