/**
 * The ring, DHT, disk and clock checks of a self-test. Each resolves with a description of its measurement,
 * or rejects with a description of the failure.
 */

import { formatMachineId } from '@skep/contract/cluster/identity';
import { messageOf } from '@skep/contract/unknown-values';
import { type Address, formatAddress, type Host } from '@skep/host';
import { equalBytes } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import type { Dht } from '@skep/p2p-core/discovery/dht';
import { type Trial, TrialFailure, TrialSkipped } from '../basics/trial.ts';
import type { RingService } from './ring.ts';

const RETRY_MS = 500;
const MEBIBYTE = 1_048_576;
const DISK_TEST_BYTES = 256 * 1_024;
/** With less free space, a node cannot store useful content and may fail to restart. */
const MIN_FREE_BYTES = 64 * MEBIBYTE;
const CLOCK_SAMPLES = 3;
/** Max clock difference that passes. It is well above the error of NTP, but still harmless to Skep. */
const MAX_SKEW_MS = 2_000;

/** Checks that every other ring member responds to a ping. */
export async function checkRing({ clock }: Host, ring: RingService, trial: Trial): Promise<string> {
  const sinceMs = clock.now();
  for (;;) {
    const members = ring.pingAll(sinceMs);
    if (members.length === 0) throw new TrialSkipped('The ring has no other members.');
    const silent = members.filter(({ answered }) => !answered).map(({ member }) => formatMachineId(member));
    if (silent.length === 0) return `${counted(members.length, 'other member')} of the ring answered.`;
    trial.awaits(`a response from ${silent.join(', ')}`);
    await sleep(clock, RETRY_MS, trial.signal);
  }
}

/** Checks that every running bootstrap node responds to a DHT ping. */
export async function checkBootstraps(
  { clock }: Host,
  dht: Dht,
  addresses: readonly Address[],
  trial: Trial,
): Promise<string> {
  if (addresses.length === 0)
    throw new TrialFailure('The control API lists no running bootstrap node. Check the ring first.');
  const silent = new Set(addresses.map(formatAddress));
  const cancels: (() => void)[] = [];
  try {
    while (silent.size > 0) {
      trial.awaits(`a response from ${[...silent].join(', ')}`);
      for (const address of addresses) {
        const name = formatAddress(address);
        if (silent.has(name)) cancels.push(dht.ping(address, (answered) => answered && silent.delete(name)));
      }
      await sleep(clock, RETRY_MS, trial.signal);
    }
  } finally {
    for (const cancel of cancels) cancel();
  }
  return `${counted(addresses.length, 'bootstrap node')} answered in the DHT.`;
}

/** Announces an unused infohash, then checks that a lookup at other nodes finds this node. */
export async function checkDht(
  dht: Dht,
  announced: { readonly infoHash: Uint8Array; readonly listen: Address },
  trial: Trial,
): Promise<string> {
  const { infoHash, listen } = announced;
  const cancels: (() => void)[] = [];
  try {
    trial.awaits('another node to accept an announcement');
    const accepted = await trial.unlessAborted(
      new Promise<number>((resolve) => {
        cancels.push(dht.announce(infoHash, listen.port, (count) => count > 0 && resolve(count)));
      }),
    );
    trial.awaits('a lookup to find the announcement');
    const again = { wantedPeers: 1, firstDelayMs: 250, maxDelayMs: 1_000, fromOthersOnly: true };
    await trial.unlessAborted(
      new Promise<void>((resolve) => {
        const onPeers = (peers: readonly Address[]) => {
          if (peers.some(({ host, port }) => port === listen.port && host === listen.host)) resolve();
        };
        cancels.push(dht.findPeers(infoHash, onPeers, undefined, again));
      }),
    );
    return `${counted(accepted, 'node')} accepted an announcement, and a lookup found it.`;
  } finally {
    for (const cancel of cancels) cancel();
  }
}

/** Checks that the disk stores data correctly and has free space. Writes only inside `directory`. */
export async function checkDisk({ files, random }: Host, directory: string, trial: Trial): Promise<string> {
  const path = `${directory}/written`;
  const bytes = random.bytes(DISK_TEST_BYTES);
  trial.awaits('a write to reach the disk');
  await trial.unlessAborted(files.writeAtomic(path, bytes));
  trial.awaits('the test file to be read');
  const back = await trial.unlessAborted(files.read(path, bytes.length));
  if (!equalBytes(back, bytes))
    throw new TrialFailure('The data read from disk differs from the data written.');
  const free = await trial.unlessAborted(files.freeBytes(directory));
  trial.awaits('the test file to be removed');
  await trial.unlessAborted(files.remove(path));
  if (free < MIN_FREE_BYTES)
    throw new TrialFailure(
      `Only ${Math.floor(free / MEBIBYTE)} MiB are free on the disk. Free up some space.`,
    );
  return `${DISK_TEST_BYTES / 1_024} KiB written, synced, read back and removed; ${Math.floor(free / MEBIBYTE)} MiB are free.`;
}

/**
 * Compares the wall clock with the control API's. Uses the sample with the shortest round trip and allows
 * half of that round trip as measurement error.
 */
export async function checkClock(
  { clock }: Host,
  controlTime: (signal: AbortSignal) => Promise<number>,
  trial: Trial,
): Promise<string> {
  let offsetMs = 0;
  let uncertaintyMs = Number.POSITIVE_INFINITY;
  trial.awaits('the control API’s time');
  for (let samples = 0; samples < CLOCK_SAMPLES; ) {
    const sentMs = clock.now();
    const sentAt = clock.wallTime();
    let controlMs: number;
    try {
      controlMs = await trial.unlessAborted(controlTime(trial.signal));
    } catch (error) {
      trial.awaits(`the control API’s time (${messageOf(error)})`);
      await sleep(clock, RETRY_MS, trial.signal);
      continue;
    }
    samples += 1;
    const halfMs = (clock.now() - sentMs) / 2;
    if (halfMs >= uncertaintyMs) continue;
    uncertaintyMs = halfMs;
    offsetMs = sentAt + halfMs - controlMs;
  }
  const message = `${Math.round(Math.abs(offsetMs))} ms ${offsetMs < 0 ? 'behind' : 'ahead of'} the control API’s, ± ${Math.ceil(uncertaintyMs)} ms`;
  if (Math.abs(offsetMs) - uncertaintyMs > MAX_SKEW_MS)
    throw new TrialFailure(`The wall clock is ${message}: synchronise it with NTP.`);
  return `The wall clock is ${message}.`;
}

function counted(count: number, what: string): string {
  return `${count} ${what}${count === 1 ? '' : 's'}`;
}
