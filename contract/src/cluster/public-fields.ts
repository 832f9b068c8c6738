/** The field `public`, which opens nodes to computers outside the cluster. public-access.ts resolves and checks it. */
import * as z from 'zod';
import { FREEZER_PORT } from '../aws/instance.ts';
import { ipv4Range, ipv4Text } from '../aws/ipv4.ts';

/** The ports of one protocol from `first` to `last`, both included. */
export const PortRange = z.object({ protocol: z.enum(['tcp', 'udp']), first: z.int(), last: z.int() });
export type PortRange = z.infer<typeof PortRange>;

const PORT_HINT = 'Write a port or a range of ports, as in 4001, 4001/udp or 9000-9009.';
const SOURCE_HINT = 'Write `anywhere`, an IPv4 address, or a range such as 203.0.113.0/24.';
const MAX_PORT = 65_535;

/** Reads a port in Compose's form, such as `4001` or `9000-9009/udp`. Returns undefined for any other text. */
export function portRangeOf(port: number | string): PortRange | undefined {
  const [, first, last = first, protocol = 'tcp'] =
    /^(\d+)(?:-(\d+))?(?:\/(tcp|udp))?$/.exec(`${port}`) ?? [];
  const range = PortRange.safeParse({ protocol, first: Number(first), last: Number(last) }).data;
  return range && range.first <= range.last && range.last <= MAX_PORT ? range : undefined;
}

/** The inverse of `portRangeOf`, always with the protocol. */
export function formatPortRange({ protocol, first, last }: PortRange): string {
  return `${first === last ? first : `${first}-${last}`}/${protocol}`;
}

const Port = z.union([z.int(), z.string()], { error: PORT_HINT }).superRefine((port, context) => {
  const range = portRangeOf(port);
  if (range === undefined) context.addIssue({ code: 'custom', message: PORT_HINT });
  else if (range.first <= FREEZER_PORT)
    context.addIssue({
      code: 'custom',
      message: `The ports up to ${FREEZER_PORT} belong to the machine, for example to SSH. Use a higher one.`,
    });
});

const Source = z.string({ error: SOURCE_HINT }).superRefine((text, context) => {
  if (text === 'anywhere' || z.ipv4().safeParse(text).success) return;
  if (!z.cidrv4().safeParse(text).success) {
    context.addIssue({ code: 'custom', message: SOURCE_HINT });
    return;
  }
  // EC2 would accept the range, so typing /2 instead of /32 would admit a quarter of the internet.
  const [address, prefixLength] = text.split('/');
  const first = ipv4Text(ipv4Range(text).first);
  if (first !== address)
    context.addIssue({
      code: 'custom',
      message: `The range ${text} does not start at ${address}. For one computer, write ${address}. For the whole range, write ${first}/${prefixLength}.`,
    });
});

const from = z
  .array(Source, { error: 'Write a list of sources, such as [203.0.113.7] or [anywhere].' })
  .max(60)
  .describe(
    'The sources that may connect: IPv4 addresses, ranges, or `anywhere`. An empty list admits no outsider.',
  );

const ElasticIps = z.int().min(1).max(100);

export const PublicGroup = z.strictObject({
  ports: z
    .array(Port, { error: 'Write a list of ports, such as [4001, 4001/udp].' })
    .min(1)
    .max(60)
    .describe('The open ports, as in `4001`, `4001/udp` or `9000-9009`. Without a protocol, a port is TCP.'),
  from,
  elasticIps: ElasticIps.optional().describe(
    'The number of public addresses that outlive their machines. Node 2 always has the second one. It must be at least ' +
      '`count`, and a lower number releases addresses for good. By default, each machine gets a new address.',
  ),
});

export const PublicSwarm = z.strictObject({
  from,
  elasticIps: ElasticIps.optional().describe(
    'The number of public addresses for bootstrap nodes, which outlive their machines. It must be at least `bootstrap`, ' +
      'and a lower number releases addresses for good. By default, 3.',
  ),
});
