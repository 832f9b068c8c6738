/** Parameters that several endpoint tables share. */
import * as z from 'zod';
import { ClusterName, SlotName } from '../cluster/identity.ts';

export const cluster = z.object({ cluster: ClusterName });
export const clusterSlot = z.object({ cluster: ClusterName, slot: SlotName });
/** A sign-in code, or the token of a session. */
export const Secret = z.string().regex(/^[0-9a-f]{64}$/, 'use 64 hex digits');
