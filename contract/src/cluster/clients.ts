/** The BitTorrent clients that peers can run. */
import * as z from 'zod';

export const ClientName = z.enum(['skep', 'transmission', 'qbittorrent', 'aria2', 'libtorrent', 'custom']);
export type ClientName = z.infer<typeof ClientName>;

/** `kernel`: rules in each node's network namespace apply. `client`: each client's own rate limits apply. */
export const Shaping = z.enum(['kernel', 'client']);
export type Shaping = z.infer<typeof Shaping>;

export const KernelFacts = z
  .object({
    release: z.string().max(100),
    congestionControl: z.string().max(100),
    delay: z.enum(['netem', 'nfqueue']),
  })
  .meta({ id: 'KernelFacts', description: 'The kernel that shapes the network, and how it delays packets.' });
export type KernelFacts = z.infer<typeof KernelFacts>;

export const RunningClient = z.object({ name: ClientName, version: z.string().max(100).optional() });
export type RunningClient = z.infer<typeof RunningClient>;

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
