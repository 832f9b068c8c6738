/**
 * Secrets and tokens. A machine's secrets are derived from the master secret, so a retried launch gets the
 * same ones. Tokens are compared by their hashes, in constant time.
 */
import type { Download, MachineId, SlotName } from '@skep/contract';
import type { Compute } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { machineKey } from '../decisions/state/rows.ts';
import type { MachineRef } from '../ports/launcher.ts';

const encoder = new TextEncoder();

/** The secret that authenticates a machine's join: 64 hex digits, valid only for this launch attempt. */
export function joinSecret(
  compute: Compute,
  masterSecret: Uint8Array,
  machine: Omit<MachineRef, 'token'>,
): string {
  const { clusterUid, slot, generation, attempt } = machine;
  return derive(compute, masterSecret, ['join', clusterUid, slot, generation, attempt]);
}

/** The symmetric keys that authenticate datagrams between `self` and each other ring member, by slot. */
export function ringKeys(
  compute: Compute,
  masterSecret: Uint8Array,
  { clusterUid, self, members }: { clusterUid: string; self: MachineId; members: readonly MachineId[] },
): Record<SlotName, string> {
  const keys = members
    .filter(({ slot }) => slot !== self.slot)
    .map((member) => {
      const pair = [self, member].map(({ slot, generation }) => machineKey(slot, generation)).sort();
      return [member.slot, derive(compute, masterSecret, ['ring', clusterUid, ...pair])];
    });
  return Object.fromEntries(keys);
}

/** The secret that authenticates a machine's announces to the cluster's tracker: 32 hex digits. */
export function trackerPasskey(
  compute: Compute,
  masterSecret: Uint8Array,
  { clusterUid, slot, generation }: MachineId & { clusterUid: string },
): string {
  return derive(compute, masterSecret, ['tracker', clusterUid, slot, generation]).slice(0, 32);
}

/** The key with which root on a machine checks `imageGrant`. Neither its agent nor its program ever sees it. */
export function imageKey(
  compute: Compute,
  masterSecret: Uint8Array,
  { clusterUid, slot, generation }: MachineId & { clusterUid: string },
): string {
  return derive(compute, masterSecret, ['image', clusterUid, slot, generation]);
}

/** Lets the machine with this key run the image. linux/src/programs/skep-images.py computes the same. */
export function imageGrant(compute: Compute, key: string, { specVersion, image }: Download): string {
  return toHex(compute.hmacSha256(encoder.encode(key), encoder.encode(`${specVersion} ${image}`)));
}

/** The token `viewer` after a rotation. */
export function viewerSecret(compute: Compute, masterSecret: Uint8Array, salt: string): string {
  return `skep_${derive(compute, masterSecret, ['viewer', salt])}`;
}

/** A public name for the token with this hash: 16 hex digits. */
export function tokenId(compute: Compute, masterSecret: Uint8Array, hash: string): string {
  return derive(compute, masterSecret, ['token', hash]).slice(0, 16);
}

/** SHA-256 in hexadecimal. */
export function hashText(compute: Pick<Compute, 'hash'>, text: string): string {
  return toHex(compute.hash('sha256', encoder.encode(text)));
}

/** Compares hashes or derived secrets in a time that depends on their length only. */
export function equalSecrets(one: string, other: string): boolean {
  if (one.length !== other.length) return false;
  let difference = 0;
  for (let index = 0; index < one.length; index++) {
    difference |= one.charCodeAt(index) ^ other.charCodeAt(index);
  }
  return difference === 0;
}

function derive(compute: Compute, masterSecret: Uint8Array, name: readonly (string | number)[]): string {
  return toHex(compute.hmacSha256(masterSecret, encoder.encode(JSON.stringify(name))));
}
