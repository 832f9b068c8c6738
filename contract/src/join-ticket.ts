/**
 * A joining agent may send a ticket as its bearer token. The control API then knows the caller before it reads
 * the body, so the join does not wait in one queue with the requests of strangers.
 */

export interface JoinTicket {
  readonly cluster: string;
  readonly slot: string;
  readonly joinSecret: string;
}

export function formatJoinTicket({ cluster, slot, joinSecret }: JoinTicket): string {
  return `${cluster}/${slot}/${joinSecret}`;
}

/** Returns undefined for any other kind of token. It does not check the secret. */
export function parseJoinTicket(token: string): JoinTicket | undefined {
  const [cluster = '', slot = '', joinSecret] = token.split('/');
  return joinSecret === undefined ? undefined : { cluster, slot, joinSecret };
}
