/** Converts Node and system errors to HostErrors with a stable code and advice for the user. */
import type { HostErrorCode } from '../host.ts';
import { HostError } from '../host.ts';

const noTls = ['unreachable', 'the server does not use TLS on this port; check the scheme and port'] as const;

const codes: Readonly<Record<string, readonly [HostErrorCode, string]>> = {
  ECONNREFUSED: ['refused', 'connection refused; check the address and that the server is running'],
  ETIMEDOUT: ['timeout', 'timed out; check that the machine is up and reachable'],
  ECONNRESET: ['reset', 'the other side dropped the connection; try again'],
  ECONNABORTED: ['reset', 'the connection was aborted; try again'],
  EPIPE: ['reset', 'the other side dropped the connection; try again'],
  EHOSTUNREACH: ['unreachable', 'no route to the host; check the network'],
  ENETUNREACH: ['unreachable', 'no route to the host; check the network'],
  ERR_IP_BLOCKED: ['blocked', 'SKEP_OFFLINE blocks public addresses; unset it to connect'],
  ENETDOWN: ['unreachable', 'the network is down'],
  EADDRINUSE: ['address-in-use', 'the port is in use; choose another, or 0 for a free one'],
  EADDRNOTAVAIL: ['address-unavailable', 'this machine does not have that address'],
  ENOTFOUND: ['name-not-found', 'host name not found; check the spelling and your DNS settings'],
  EAI_AGAIN: ['name-not-found', 'the DNS lookup failed; check your DNS settings and try again'],
  EAI_NODATA: ['name-not-found', 'the name has no address'],
  EAI_FAIL: ['name-not-found', 'the DNS lookup failed; check your DNS settings'],
  ENOENT: ['not-found', 'it does not exist'],
  ENOTDIR: ['not-found', 'expected a folder but found a file; remove or rename it'],
  EEXIST: ['exists', 'it already exists'],
  EACCES: ['permission', 'permission denied; check the owner and permissions'],
  EPERM: ['permission', 'permission denied; check the owner and permissions'],
  EROFS: ['permission', 'the file system is mounted read-only; remount it with write access'],
  ENOSPC: ['disk-full', 'no space left; free some and try again'],
  EDQUOT: ['disk-full', 'the quota is used up; free some space and try again'],
  EFBIG: ['disk-full', 'the file exceeds the size limit of the file system or process'],
  ...untrusted('the server certificate is not trusted; check who issued it')(
    'DEPTH_ZERO_SELF_SIGNED_CERT',
    'SELF_SIGNED_CERT_IN_CHAIN',
    'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
    'UNABLE_TO_GET_ISSUER_CERT',
    'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
    'CERT_SIGNATURE_FAILURE',
    'CERT_UNTRUSTED',
  ),
  ...untrusted('the server certificate is for another name; connect with that host name')(
    'ERR_TLS_CERT_ALTNAME_INVALID',
  ),
  ...untrusted('the server certificate is expired or not yet valid; check the clock or renew it')(
    'CERT_HAS_EXPIRED',
    'CERT_NOT_YET_VALID',
  ),
  ERR_SSL_WRONG_VERSION_NUMBER: noTls,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: noTls,
  EPROTO: noTls,
  ENAMETOOLONG: ['io', 'the name or path is too long for the file system; use a shorter one'],
  ELOOP: ['unsafe-path', 'a symbolic link is in the way; remove it'],
  EIO: ['io', 'the disk failed'],
  EBADMSG: ['io', 'the file system is damaged; repair it, for instance with fsck'],
  EUCLEAN: ['io', 'the file system is damaged; repair it, for instance with fsck'],
  EMFILE: ['io', 'too many open files; raise the limit (ulimit -n)'],
  ENFILE: ['io', 'the system has too many open files'],
  EISDIR: ['io', 'expected a file but found a folder; remove or rename it'],
  ERR_STREAM_DESTROYED: ['closed', 'the connection is already closed'],
  EBADF: ['closed', 'it is already closed'],
};

/** Linux error numbers that Node has no names for. */
const unnamed: Readonly<Record<number, string>> = { [-74]: 'EBADMSG', [-117]: 'EUCLEAN', [-122]: 'EDQUOT' };

/** Builds `untrusted` entries that share the same advice. */
function untrusted(advice: string): (...codes: string[]) => Record<string, readonly [HostErrorCode, string]> {
  return (...codes) => Object.fromEntries(codes.map((code) => [code, ['untrusted', advice]]));
}

/**
 * Converts `error` to a HostError. Unknown errors get the code `io`. `action` starts the message, for example
 * "reading a.txt".
 */
export function hostErrorFrom(error: unknown, action: string): HostError {
  if (error instanceof HostError) return error;
  const code = errnoOf(error);
  const [hostCode, advice] = codes[code ?? ''] ?? ['io', messageOf(error)];
  return new HostError(hostCode, `${action}: ${advice}${code === undefined ? '' : ` (${code})`}`, {
    cause: error,
  });
}

/** Finds the system error code. Also searches nested errors, because `connect` wraps them. */
function errnoOf(error: unknown): string | undefined {
  for (let depth = 0; depth < 4 && typeof error === 'object' && error !== null; depth++) {
    const name = 'errno' in error ? unnamed[Number(error.errno)] : undefined;
    if (name !== undefined) return name;
    if ('code' in error && typeof error.code === 'string') return error.code;
    if (error instanceof AggregateError) error = error.errors[0];
    else error = 'cause' in error ? error.cause : undefined;
  }
  return undefined;
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
