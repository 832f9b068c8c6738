/** The BitTorrent clients that peers can run, and how a cluster assigns them to its slots. */
import * as z from 'zod';

export const ClientName = z.enum(['skep', 'transmission', 'qbittorrent', 'aria2', 'libtorrent', 'custom']);
export type ClientName = z.infer<typeof ClientName>;

const MAX_PEERS = 10_000;
const Count = z.int().min(0).max(MAX_PEERS);
const ShellCommand = z.string().min(1).max(4_096);

export const ClientMix = z
  .strictObject({
    skep: Count.optional().describe('Number of peers that run Skep.'),
    transmission: Count.optional().describe('Number of peers that run Transmission.'),
    qbittorrent: Count.optional().describe('Number of peers that run qBittorrent.'),
    aria2: Count.optional().describe('Number of peers that run aria2.'),
    libtorrent: Count.optional().describe('Number of peers that run libtorrent.'),
    custom: z
      .union([
        ShellCommand,
        z.strictObject({
          command: ShellCommand.describe('The shell command.'),
          peers: Count.describe('Number of peers that run the command.'),
        }),
      ])
      .optional()
      .describe('A shell command that downloads `$TORRENT` into `$FOLDER`. By default, one peer runs it.'),
  })
  .refine(({ custom, ...counts }) => {
    const total = Object.values(counts).reduce(
      (sum, count) => sum + count,
      customClient({ custom })?.peers ?? 0,
    );
    return total >= 1 && total <= MAX_PEERS;
  }, 'a mix needs from 1 to 10,000 peers in total');
export type ClientMix = z.infer<typeof ClientMix>;

/** `kernel`: `tc` limits each machine's link. `client`: each client's own rate limits apply. */
export const Shaping = z.enum(['kernel', 'client']);
export type Shaping = z.infer<typeof Shaping>;

export const RunningClient = z.object({ name: ClientName, version: z.string().max(100).optional() });
export type RunningClient = z.infer<typeof RunningClient>;

interface CustomClient {
  readonly command: string;
  readonly peers: number;
}

/** The `custom` entry in its long form. */
export function customClient({ custom }: { custom?: string | CustomClient }): CustomClient | undefined {
  return typeof custom === 'string' ? { command: custom, peers: 1 } : custom;
}

/** One client per peer. The clients take turns, so that no client gets all the early slots. */
export function clientTurns(mix: ClientMix): ClientName[] {
  const counts = { ...mix, custom: customClient(mix)?.peers };
  const turns: ClientName[] = [];
  for (let round = 0; ; round++) {
    const left = ClientName.options.filter((name) => (counts[name] ?? 0) > round);
    if (left.length === 0) return turns;
    turns.push(...left);
  }
}

/** A cache, because the control API looks up a client for every report. */
const knownTurns = new WeakMap<ClientMix, ClientName[]>();

/** The client of `peer-ORDINAL`. Peers beyond the total of the mix repeat its pattern. */
export function clientOfPeer(mix: ClientMix, ordinal: number): ClientName {
  const turns = knownTurns.get(mix) ?? clientTurns(mix);
  knownTurns.set(mix, turns);
  return turns[(ordinal - 1) % turns.length]!;
}

/** The program that each client needs: a command that succeeds if it is installed, and its Debian package. */
export const clientPrograms: Partial<Record<ClientName, { probe: string; debian: string }>> = {
  transmission: { probe: 'command -v transmission-daemon', debian: 'transmission-daemon' },
  qbittorrent: { probe: 'command -v qbittorrent-nox', debian: 'qbittorrent-nox' },
  aria2: { probe: 'command -v aria2c', debian: 'aria2' },
  libtorrent: {
    // Prints the interpreter. The first Python on the PATH may not see the system's packages.
    probe:
      'for python in /usr/bin/python3 python3; do "$python" -c "import libtorrent" 2>/dev/null && echo "$python" && break; done',
    debian: 'python3-libtorrent',
  },
};
