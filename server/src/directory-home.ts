/**
 * Keeps a control API's state in a directory: a SQLite database, and secret files that only their owner can
 * read.
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { serverIdentity } from '@skep/control-api/certificate';
import { SqliteStore } from '@skep/control-api/stores/sqlite';
import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { identifyProcess } from '@skep/host/process-identity';
import { type Environment, stateDirectoryIn } from './environment.ts';
import type { Home } from './home.ts';

const SECRET_BYTES = 32;

/** Rejects with `StoreError` if another control API is using the directory. */
export async function openDirectory(host: Host, env: Environment): Promise<Home> {
  const directory = stateDirectoryIn(env);
  const isTemporary = env.SKEP_EPHEMERAL_ROOT !== undefined;
  const store = new SqliteStore(join(directory, 'control-api.sqlite'), { isTemporary });
  // Record the owner only after opening the store, which takes an exclusive lock.
  writeFileSync(join(directory, 'owner.json'), JSON.stringify(identifyProcess(process.pid)));
  const adminTokenFile = env.SKEP_ADMIN_TOKEN_FILE ?? join(directory, 'admin-token');
  const viewerTokenFile = join(directory, 'viewer-token');
  const portFile = join(directory, 'port');
  const name = env.SKEP_NAME;
  const tlsSeed = () => Buffer.from(secretFile(host, join(directory, 'tls-seed')), 'hex');
  return {
    store,
    ...(name && { tls: { name, identity: await serverIdentity(tlsSeed(), name) } }),
    adminToken: secretFile(host, adminTokenFile),
    viewerToken: secretFile(host, viewerTokenFile),
    tokenSecrets: {
      refreshMs: 1_000,
      remedy: `put 32 new characters into ${adminTokenFile}, and wait five seconds`,
      read: async () => ({
        admin: secretFile(host, adminTokenFile),
        viewer: secretFile(host, viewerTokenFile),
      }),
      write: {
        admin: async (token) => writeAtomic(adminTokenFile, token),
        viewer: async (token) => writeAtomic(viewerTokenFile, token),
      },
    },
    masterSecret: Buffer.from(secretFile(host, join(directory, 'master-secret')), 'hex'),
    isShared: false,
    tokenFiles: { adminTokenFile, viewerTokenFile },
    earlierPort: existsSync(portFile) ? Number(readFileSync(portFile, 'utf8')) : undefined,
    onListening: (port) => writeAtomic(portFile, String(port)),
    close: async () => store.close(),
  };
}

/** Atomically writes a file that only its owner can read. */
function writeAtomic(path: string, text: string): void {
  writeFileSync(`${path}.new`, text, { mode: 0o600, flush: true });
  renameSync(`${path}.new`, path);
}

/** Reads a secret, generating it on first use. */
export function secretFile(host: Host, path: string, bytes = SECRET_BYTES): string {
  if (!existsSync(path)) writeAtomic(path, toHex(host.random.bytes(bytes)));
  return readFileSync(path, 'utf8').trim();
}
