import { expect, test } from 'vitest';
import type { FleetMachine } from './fleet.ts';
import type { PeerMessage } from './peer-wire.ts';
import { freeUploadSlotsAreGiven } from './upload-invariant.ts';

type World = Parameters<NonNullable<ReturnType<typeof freeUploadSlotsAreGiven>['assert']>>[0];

test('a peer whose connection was stalled before its first message may wait, but only until it reads', () => {
  const invariant = freeUploadSlotsAreGiven();
  const at = (nowMs: number) => ({ nowMs }) as World;
  const machine = {
    state: 'alive',
    ref: { slot: 'peer-1' },
    request: { config: { uploadBytesPerSecond: 0 } },
  } as FleetMachine;
  const connection = { queuedBytes: 400 };
  invariant.onPeerMessage!(at(25_000), machine, {
    connection,
    infoHash: '',
    isOwn: false,
    kind: 'interested',
  } as PeerMessage);
  expect(invariant.assert!(at(25_250))).toBeUndefined();
  connection.queuedBytes = 0;
  expect(invariant.assert!(at(26_000))).toBeUndefined();
  expect(invariant.assert!(at(27_000))).toBe('peer-1 has unchoked only 0 of 1 interested peers');
});
