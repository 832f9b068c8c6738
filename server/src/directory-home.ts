/**
 * Keeps a control API's state in a directory: a SQLite database, and secret files that only their owner can
 * read.
 */
import { join } from 'node:path';
import { serverIdentity } from '@skep/control-api/certificate';
import { SqliteStore } from '@skep/control-api/stores/sqlite';
import type { Host } from '@skep/host';
import { identifyProcess } from '@skep/host/process-identity';
import { type Environment, stateDirectoryIn } from './environment.ts';
import type { Home } from './home.ts';
import { readStateFile, secretFile, tokenFile, writeAtomic } from './state-files.ts';

/** Rejects with `StoreError` if another control API is using the directory. */
export async function openDirectory(host: Host, env: Environment): Promise<Home> {
  const directory = stateDirectoryIn(env);
  const isTemporary = env.SKEP_EPHEMERAL_ROOT !== undefined;
  const store = new SqliteStore(join(directory, 'control-api.sqlite'), { isTemporary });
  // Record the owner only after opening the store, which takes an exclusive lock.
  writeAtomic(join(directory, 'owner.json'), JSON.stringify(identifyProcess(process.pid)));
  const adminTokenFile = env.SKEP_ADMIN_TOKEN_FILE ?? join(directory, 'admin-token');
  const viewerTokenFile = join(directory, 'viewer-token');
  const portFile = join(directory, 'port');
  const port = readStateFile(portFile, /^\d+$/, 'running nodes may not find the control API');
  const name = env.SKEP_NAME;
  const tlsSeed = () =>
    Buffer.from(
      secretFile(host, join(directory, 'tls-seed'), 'running nodes no longer trust the control API'),
      'hex',
    );
  return {
    store,
    ...(name && { tls: { name, identity: await serverIdentity(tlsSeed(), name) } }),
    adminToken: tokenFile(host, adminTokenFile),
    viewerToken: tokenFile(host, viewerTokenFile),
    tokenSecrets: {
      refreshMs: 1_000,
      remedy: `put 32 new characters into ${adminTokenFile}, and wait five seconds`,
      read: async () => ({
        admin: tokenFile(host, adminTokenFile),
        viewer: tokenFile(host, viewerTokenFile),
      }),
      write: {
        admin: async (token) => writeAtomic(adminTokenFile, token),
        viewer: async (token) => writeAtomic(viewerTokenFile, token),
      },
    },
    masterSecret: Buffer.from(
      secretFile(
        host,
        join(directory, 'master-secret'),
        'Skep makes a new one, and the nodes that are starting must be replaced',
      ),
      'hex',
    ),
    isShared: false,
    tokenFiles: { adminTokenFile, viewerTokenFile },
    earlierPort: port === undefined ? undefined : Number(port),
    onListening: (chosen) => writeAtomic(portFile, String(chosen)),
    close: async () => store.close(),
  };
}
