import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { RELAY_PORT } from '@skep/contract/cluster/port-relay';
import { messageOf } from '@skep/contract/unknown-values';
import { sleep } from '@skep/host/timing';
import { Command, InvalidArgumentError } from 'commander';
import { connectedAwsOptions } from '../../api/shared-apis.ts';
import { parseInteger } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { printable } from '../../basics/terminal/format.ts';
import { NodeTunnel } from '../../operations/cluster/node-tunnel.ts';
import { type ClusterFlags, withConnectionOptions } from '../../operations/daemon/connect.ts';
import { type FoundCluster, findCluster, stillExists } from '../../operations/daemon/find-cluster.ts';
import { requireSessionManager, sessionCommand } from '../../runners/aws/session-manager.ts';
import type { ForwardedPorts, WayToPort } from '../../runners/interface/runner.ts';
import { chosenRunner } from '../../runners/registry.ts';
import { instanceOf, programTarget } from './program-node.ts';

const HELP = `
It listens only on 127.0.0.1, and runs until Ctrl-C or until the cluster ends. The connections come from the node's
loopback address, so they also reach a program that listens only there. Faults of the network do not apply to them.
On AWS, it opens a tunnel with Session Manager, which carries about 0.7 MB/s. Keep \`skep aws connect\` running meanwhile.

  skep port-forward web-1 8080:80    # http://127.0.0.1:8080 is port 80 of web-1
  skep port-forward web-1 :80        # the same, with a free port`;

const LOOPBACK = '127.0.0.1';
const CHECK_MS = 1_000;

/**
 * Runs in the node's network, and connects its stdin and stdout to a port there. Its arguments are the port and the hosts
 * to try. Without hosts, it tries all addresses of the node. It always connects from the loopback address, because Redis in
 * protected mode refuses other clients.
 */
const RELAY = `
const [port, ...given] = process.argv.slice(1);
const own = Object.values(require('os').networkInterfaces()).flat().filter((each) => !each.scopeid);
const hosts = given.length > 0 ? given : own.map((each) => each.address);
function tryNextHost() {
  const host = hosts.shift();
  const localAddress = host.includes(':') ? '::1' : '127.0.0.1';
  const socket = require('net').connect({ host, port: Number(port), localAddress, allowHalfOpen: true });
  socket.once('error', () => {
    if (hosts.length > 0) return tryNextHost();
    console.error('nothing listens at port ' + port);
    process.exit(1);
  });
  socket.once('connect', () => {
    socket.removeAllListeners('error').on('error', () => process.exit());
    socket.on('end', () => process.stdout.write('', () => process.exit()));
    process.stdin.pipe(socket).pipe(process.stdout);
  });
}
tryNextHost();`;

export function portForwardCommand(perform: Perform): Command {
  return withConnectionOptions(new Command('port-forward'))
    .argument('<node>', 'node name, such as web-1')
    .argument('<[local:]port>', "the port on this computer, and the node's port", parsePorts)
    .option('-c, --cluster <name>', 'cluster or run; optional if there is only one')
    .option('--json', 'print the local address as JSON')
    .addHelpText('after', HELP)
    .action((slot: string, ports: ForwardedPorts, flags: ClusterFlags) =>
      perform(flags, async (context) => forward(context, await findCluster(context, flags), slot, ports)),
    );
}

function parsePorts(text: string): ForwardedPorts {
  const [, local, remote] = /^(?:(\d*):)?(\d+)$/.exec(text) ?? [];
  if (remote === undefined) throw new InvalidArgumentError('Write a port such as 80, or two as in 8080:80.');
  const port = parseInteger(1, 65_535)(remote);
  return { local: local === undefined ? port : parseInteger(0, 65_535)(local || '0'), remote: port };
}

async function forward(context: Context, found: FoundCluster, slot: string, ports: ForwardedPorts) {
  const { output, host, interrupts } = context;
  const { api, runner } = found;
  const params = { cluster: found.cluster.name };
  const tunnel = new NodeTunnel(context);

  /** Looks the node up for each client, because its machine may have been replaced. */
  async function relay(client: Socket): Promise<void> {
    const { machine, way } = await wayTo(
      context,
      { cluster: await api.getCluster({ params }), runner },
      slot,
      ports,
    );
    if ('tunnel' in way) {
      const node = await tunnel.connect(machine, way.tunnel, ports.remote);
      await Promise.allSettled([pipeline(client, node), pipeline(node, client)]);
      return;
    }
    if (client.destroyed) return;
    const [command, ...args] = [...way.node, '-e', RELAY, String(ports.remote), ...(way.hosts ?? [])];
    const child = spawn(command!, args);
    child.stdin.on('error', () => undefined);
    client.pipe(child.stdin);
    child.stdout.pipe(client);
    client.once('close', () => child.kill());
    const [problem, [code]] = await Promise.all([child.stderr.toArray(), once(child, 'close')]);
    if (code) throw new Error(Buffer.concat(problem).toString().trim());
  }

  const first = await wayTo(context, found, slot, ports);
  await api.recordTunnel({ params: { ...params, slot }, body: { port: ports.remote } });
  const clients = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true }, (client) => {
    clients.add(client);
    client.on('error', () => undefined).once('close', () => clients.delete(client));
    // The program may come back, so a failed connection does not end the command.
    relay(client).catch((error) => {
      output.note(`A connection to ${slot} failed: ${printable(messageOf(error))}`);
      client.destroy();
    });
  });
  await once(server.listen(ports.local, LOOPBACK), 'listening').catch((error) => {
    const advice = `Choose another port, as in \`skep port-forward ${slot} :${ports.remote}\`.`;
    const problem = error.code === 'EADDRINUSE' ? 'is in use' : 'needs more rights';
    throw new CliError(
      'port',
      exitCodes.machine,
      `Port ${ports.local} of this computer ${problem}. ${advice}`,
    );
  });
  try {
    if ('tunnel' in first.way) await tunnel.open(first.machine, first.way.tunnel);
    const { port } = server.address() as AddressInfo;
    output.line(
      `Forwarding from ${LOOPBACK}:${port} to port ${ports.remote} of ${slot}. Press Ctrl-C to stop.`,
    );
    output.result({ host: LOOPBACK, port });
    while (await stillExists(found)) await sleep(host.clock, CHECK_MS, interrupts.signal);
    interrupts.signal.throwIfAborted();
    output.note(`The ${found.isRun ? 'run' : 'cluster'} has ended.`);
    return exitCodes.ok;
  } finally {
    server.close();
    for (const client of clients) client.destroy();
    await tunnel.close();
  }
}

/** Throws `CliError` unless the node has started a user's program, and this computer can reach it. */
async function wayTo(
  { env }: Context,
  { cluster, runner }: Pick<FoundCluster, 'cluster' | 'runner'>,
  slot: string,
  ports: ForwardedPorts,
): Promise<{ machine: string; way: WayToPort }> {
  const instanceId = instanceOf(cluster, slot);
  const target = programTarget(cluster, slot);
  const { machine } = target;
  if (instanceId !== undefined) {
    requireSessionManager(env.PATH ?? '');
    const session = {
      instanceId,
      remotePort: RELAY_PORT,
      awsOptions: connectedAwsOptions(stateDirectory(env)),
    };
    return { machine, way: { tunnel: (localPort) => sessionCommand({ ...session, localPort }) } };
  }
  if (runner === undefined)
    throw usageError(
      `This computer has no way to the ports of ${slot}. Run this command where \`skep up\` has started the cluster, or use \`skep exec\`.`,
    );
  return {
    machine,
    way: await chosenRunner('up', { runner: runner.name }).clusters.forward(target, runner, ports),
  };
}
