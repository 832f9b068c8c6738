/** Finds out who listens at a port, so that the agent sends a client's password to no other user's program. */
import type { Files } from '@skep/host';

const MAX_TABLE_BYTES = 64 * 2 ** 20;
const LISTENING = '0A';

/**
 * Whether this user has a TCP listener at `port`, and no other user has one. It is always true on a system
 * without /proc. See proc_net(5).
 */
export async function isOwnPort(files: Pick<Files, 'read'>, port: number): Promise<boolean> {
  const read = async (path: string) =>
    new TextDecoder().decode(await files.read(`/proc/${path}`, MAX_TABLE_BYTES));
  const ownUid = /^Uid:\s+\d+\s+(\d+)/m.exec(await read('self/status').catch(() => ''))?.[1];
  if (ownUid === undefined) return true;
  const tables = [await read('net/tcp'), await read('net/tcp6').catch(() => '')];
  const owners = tables
    .flatMap((table) => table.split('\n'))
    .map((line) => line.trim().split(/\s+/))
    .filter(
      ([, local = '', , state]) => state === LISTENING && Number.parseInt(local.split(':')[1]!, 16) === port,
    )
    .map((fields) => fields[7]);
  return owners.length > 0 && owners.every((uid) => uid === ownUid);
}
