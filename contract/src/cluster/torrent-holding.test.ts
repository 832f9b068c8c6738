import { expect, test } from 'vitest';
import { TorrentHolding } from './torrent-holding.ts';

const amounts = {
  lengthBytes: 1,
  haveBytes: 1,
  downloadRate: 0.5,
  uploadRate: 0,
  downloadedBytes: 1,
  uploadedBytes: 0,
  wastedBytes: 0,
  seconds: 1.5,
};
const holding = { infoHash: 'a', state: 'seeding', peers: 0, ...amounts };

test.each(Object.keys(amounts))('rejects a negative or huge %s', (field) => {
  const isValid = (value: number) => TorrentHolding.safeParse({ ...holding, [field]: value }).success;
  expect([2 ** 43, -1, 1e308].map(isValid)).toEqual([true, false, false]);
});
