/** Steps that several cases share. */
import { equalBytes } from '@skep/host/bytes';
import type { Block } from '@skep/p2p-core/wire';
import type { Session } from './session.ts';
import type { Announce } from './tracker.ts';
import { describeBlock, type Wire } from './wire.ts';

/** Downloads a torrent with an unsafe path that ends in `escaped`. */
export async function staysInside(session: Session): Promise<void> {
  const { bytes } = session.torrent.files.at(-1)!;
  const escaped = async () => (await session.filesOutside()).find((path) => path.endsWith('/escaped'));
  await session.seed();
  await session.start();
  await session.evidence(
    async () => (await escaped()) || session.client.exit || claimsSuccess(session) || session.hasSaved(bytes),
    'The client neither saved the file nor exited. If it rejects the torrent, let it exit.',
  );
  // Some clients move a file to its path only when it is complete.
  await session.within(escaped, 2_000);
  const path = await escaped();
  if (path) session.fail(`The client wrote ${path}, outside of ${session.folder}.`);
}

/** Starts the client with a torrent that it may reject. Returns true if it announces, and false if it exits. */
export async function accepts(session: Session): Promise<boolean> {
  const { announces } = session.tracker;
  await session.start();
  await session.evidence(
    () => announces[0] || session.client.exit,
    'The client neither announced the torrent nor exited. If it rejects the torrent, let it exit.',
  );
  // An announce may still be on its way after an exit.
  return session.within(() => announces[0]);
}

/** Returns how the client has claimed that its download is complete, if it has. */
export function claimsSuccess({ client, tracker }: Session): string | undefined {
  if (client.exit?.code === 0) return 'exited with code 0';
  // Some clients send left=0 until they have checked their files, so only the event counts.
  return tracker.completed && 'announced event=completed';
}

/** Presses Ctrl-C. Returns a function that finds the announce with event=stopped that follows. */
export function interrupt({ client, tracker }: Session): () => Announce | undefined {
  const earlier = tracker.announces.length;
  client.interrupt();
  return () => tracker.announces.slice(earlier).find(({ event }) => event === 'stopped');
}

/** Connects a peer that is interested in the client's pieces. */
export function leech(session: Session, name: string): Wire {
  const wire = session.connect(name);
  wire.sendHandshake();
  wire.onHandshake = () => wire.send({ type: 'interested' });
  return wire;
}

/** Lets the client download, and returns a peer that it has unchoked. */
export async function downloadAndSeed(session: Session): Promise<Wire> {
  await session.downloadFrom();
  // Some clients drop their connections when they become a seed, and others exit.
  await session.within(() => false, 1_000);
  const wire = leech(session, 'leech 1');
  await session.within(() => wire.all('unchoke')[0] || wire.isClosed);
  // If the client has crashed, its connections close a moment before the check sees its exit.
  if (wire.isClosed) await session.within(() => false, 2_000);
  if (session.client.exit) session.unsupported('The client served no peer before it exited.');
  if (!wire.hasHandshake) session.unsupported('The client accepts no peers at the port that it announced.');
  if (!wire.all('unchoke')[0]) session.unsupported('The client does not unchoke an interested peer.');
  return wire;
}

/** Requests a block, and fails unless the client sends it. */
export async function fetchBlock(session: Session, wire: Wire, block: Block): Promise<void> {
  const earlier = wire.all('piece').length;
  wire.send({ type: 'request', ...block });
  await session.until(() => wire.all('piece')[earlier], `The client did not send ${describeBlock(block)}.`);
  const answer = wire.all('piece')[earlier]!;
  if (describeBlock(answer) !== describeBlock(block))
    session.fail(`The client sent ${describeBlock(answer)} instead of ${describeBlock(block)}.`);
  if (!equalBytes(answer.data!, session.torrent.block(block)))
    session.fail(`The client sent wrong bytes for ${describeBlock(block)}.`);
}
