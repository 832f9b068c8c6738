/**
 * Runs the agents of all program nodes of a cluster in one process. A process for each would cost more than most
 * programs do. They are the same agents as everywhere, but they reach their nodes from outside.
 *
 * If this process or one of its helpers dies, all its machines end, and the control API replaces them.
 */
import { closeSync, openSync, writeSync } from 'node:fs';
import { flushCompileCache } from 'node:module';
import { join } from 'node:path';
import type { AgentConfig } from '@skep/contract';
import { reportSocketOf } from '@skep/contract/api/shared-reports';
import { needsRoot } from '@skep/contract/cluster/needs-root';
import { MAX_CAPTURE_BYTES } from '@skep/contract/cluster/programs';
import { messageOf } from '@skep/contract/unknown-values';
import { createNodeHost, type NodeHost } from '@skep/host/node';
import { type Call, callsTo } from '@skep/host/shared-connection';
import { fileSharer, SharedCopies } from '@skep/linux/files';
import { filesFolderOf, type HeldNode, serveHolders } from '@skep/linux/holders';
import { type AgentEnd, isFailure, startAgent } from '../agent/agent.ts';
import { createLog, type Log, stackOf } from '../basics/log.ts';
import type { MachineParts } from '../ports/service.ts';
import { NodeLists } from '../programs/node-lists.ts';
import { withHttpIn } from './node-http.ts';
import { removeEphemeralData } from './orphan.ts';
import { brokenNetwork, claim, hostFor, natOf, programParts, readConfig } from './setup.ts';

const { clock } = createNodeHost();
const logs = new Set<Log>();
const nodeLists = new NodeLists();
/** All nodes of this process have the same control API. */
let sharedConnection: Call | undefined;

/** Users read the logs of nodes, so each of them gets the reason. */
function exitAfter(error: unknown): never {
  console.error(messageOf(error));
  for (const log of logs) log.warn('the process of all agents has failed', { error: stackOf(error) });
  process.exit(1);
}

/** Runs an agent for each holder, and exits when no more can come. `args` are those of `serveHolders`. */
export async function runManyAgents(args: readonly string[]): Promise<never> {
  process.on('uncaughtException', exitAfter);
  flushCompileCache();
  const copies = new SharedCopies(filesFolderOf(args));
  await serveHolders(args, { run: (node) => runMachine(node, copies), onLost: exitAfter }).catch(exitAfter);
  process.exit(0);
}

async function runMachine(node: HeldNode, copies: SharedCopies): Promise<void> {
  const configPath = join(node.folder, 'agent.json');
  const config = readConfig(configPath);
  const log = openLog(join(node.folder, 'agent.log'));
  const fail = (error: unknown) => {
    log.warn('the agent could not run', { error: stackOf(error) });
    void node.end(false);
  };
  // These machines end with the computer, so only the files on a disk must survive a power cut.
  const host = hostFor(config, fail, { syncsFiles: config.diskDirectory !== undefined });
  try {
    if (!(await claim(host.files, configPath, node.process))) return;
    const end = await runAgent(node, config, { host, log, copies });
    log.info('ended', { reason: end });
    await node.end(!isFailure(end));
    if (end === 'orphaned') removeEphemeralData(config);
  } catch (error) {
    fail(error);
  } finally {
    await host.close().finally(() => log.close());
  }
}

async function runAgent(
  node: HeldNode,
  config: AgentConfig,
  { host, log, copies }: { host: NodeHost; log: Log; copies: SharedCopies },
): Promise<AgentEnd> {
  const { captureFile, listen } = config;
  const capture = captureFile === undefined ? undefined : { path: captureFile, maxBytes: MAX_CAPTURE_BYTES };
  const kernel = await node
    .openNetwork({ address: listen.host, nat: natOf(config), capture })
    .catch(brokenNetwork);
  const access = node.access({ dataDirectory: config.dataDirectory, needsRoot: needsRoot(config) });
  const onCopy = (reason: unknown) =>
    log.info('copying the files, because this file system allows no overlay', { error: messageOf(reason) });
  const files = fileSharer({ copies, access }, config.user, onCopy);
  const parts: MachineParts = {
    ...(await programParts(config, access)),
    kernel,
    stageFiles: files.stage,
    separateFolders: node.separateFolders,
    startFolder: node.startFolder,
    emptyMemoryFolders: node.emptyMemoryFolders,
    accepts: node.accepts,
    setNames: node.setNames,
  };
  if (config.apiSocket) sharedConnection ??= callsTo(reportSocketOf(config.apiSocket));
  const components = { host: withHttpIn(node, host, config), log, parts, nodeLists, sharedConnection };
  const agent = await startAgent(components, config);
  void node.stopRequested.then(() => agent.stop());
  void node.ending.then(() => agent.kill());
  const end = await agent.ended;
  await files
    .close()
    .catch((error) => log.warn('its files could not be deleted', { error: messageOf(error) }));
  return end;
}

function openLog(path: string): Log & { close(): void } {
  const file = openSync(path, 'a');
  const log = createLog(clock, (line) => {
    // After the end, the number of the file may belong to another node.
    if (logs.has(log)) writeSync(file, line);
  });
  logs.add(log);
  return {
    ...log,
    close() {
      logs.delete(log);
      closeSync(file);
    },
  };
}
