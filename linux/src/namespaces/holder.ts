/**
 * A holder is a small process that keeps the namespaces of a program's node. See `run_holder` in namespaces.sh.
 *
 * One connection ties it to its agent, so that each ends with the other. The holder sends the line `PID LINK FOLDER`
 * when the node is ready, and another line for each SIGTERM. It exits with 0 if the agent sends `ok` before it closes.
 */
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { identifyProcess, type ProcessIdentity } from '@skep/host/process-identity';
import { pathOfTool as tool } from '../computer/tools.ts';
import type { NodeAccess } from '../programs/programs.ts';
import { namespacesOf, pathIn } from './enter.ts';
import { schedulingFor } from './priority.ts';

export interface Holder {
  readonly process: ProcessIdentity;
  /** The router's network device that leads to the node. */
  readonly link: string;
  /** The holder's working directory. */
  readonly folder: string;
  readonly stopRequested: Promise<void>;
  /** Resolves before the node's processes die, so that the agent cannot take that for a failure of the program. */
  readonly ending: Promise<void>;
  hasEnded(): boolean;
  /** Ends the holder and all processes of the node. */
  end(hasSucceeded: boolean): Promise<void>;
}

/** Waits until the node is ready. Returns undefined if its holder ends before that. */
export async function acceptHolder(socket: Socket): Promise<Holder | undefined> {
  const greeting = Promise.withResolvers<string>();
  const stop = Promise.withResolvers<void>();
  const ending = Promise.withResolvers<void>();
  const ended = new Promise<void>((resolve) => socket.on('end', resolve).on('error', () => resolve()));
  createInterface({ input: socket })
    .on('error', () => undefined)
    .on('line', (line) => (line === 'stop' ? stop.resolve() : greeting.resolve(line)));
  const line = await Promise.race([greeting.promise, ended]);
  const [, pid, link, folder] = /^(\d+) (\S+) (.+)/.exec(line ?? '') ?? [];
  const process = identifyProcess(Number(pid));
  if (process === undefined) {
    socket.destroy();
    return undefined;
  }
  return {
    process,
    link: link!,
    folder: folder!,
    stopRequested: stop.promise,
    ending: Promise.race([ended, ending.promise]),
    hasEnded: () => !socket.readable,
    end(hasSucceeded) {
      ending.resolve();
      if (socket.writable) socket.end(hasSucceeded ? 'ok\n' : '');
      return ended;
    },
  };
}

/** Runs commands in the holder's namespaces, and finds the files in its mounts. `countNodes` counts all holders. */
export function accessTo(
  holder: Holder,
  { dataDirectory, needsRoot }: { dataDirectory: string; needsRoot: boolean },
  countNodes: () => number,
): NodeAccess {
  const dataInNode = pathIn(holder.process.pid, dataDirectory);
  /** Another process could get the ID of a holder that has ended. */
  function checkAlive(): void {
    if (holder.hasEnded()) throw new Error('The machine has ended.');
  }
  function asAdmin(): string[] {
    checkAlive();
    // Only a child enters a PID namespace. `timeout` ends as its child does. Unlike `nsenter`, it does not stop with it.
    return [tool('nsenter'), ...namespacesOf(holder.process.pid), '--no-fork', tool('timeout'), '0'];
  }
  return {
    asAdmin,
    asProgram(folder) {
      // Both ways take away the rights over the network. Process 1 has a user namespace with the user's own IDs.
      const dropRights = needsRoot
        ? [tool('setpriv'), '--bounding-set=-net_admin', tool('env'), `--chdir=${folder}`]
        : [tool('nsenter'), '--target=1', '--user', '--preserve-credentials', `--wd=${folder}`];
      const scheduling = schedulingFor(countNodes());
      return {
        enter: [...asAdmin(), ...dropRights, ...scheduling.lead],
        lowerPriority: scheduling.lowerPriority,
      };
    },
    pathOf(path) {
      checkAlive();
      const isData = path.startsWith(`${dataDirectory}/`);
      return isData ? dataInNode + path.slice(dataDirectory.length) : pathIn(holder.process.pid, '/') + path;
    },
  };
}
