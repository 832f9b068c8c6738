/** The files in the state directory that say where a running control API is. */

import { join } from 'node:path';
import { isAlive, type ProcessIdentity } from '@skep/host/process-identity';
import * as z from 'zod';
import { readOrEmpty, readRecord } from '../basics/private-files.ts';

export interface DaemonRecord {
  readonly url: string;
  readonly token: string;
  readonly process: ProcessIdentity;
  /** The version of the control API. Missing for a tunnel, and for version 0.1.0. */
  readonly version?: string | undefined;
}

export const Address = z.object({
  url: z.string(),
  pid: z.int().min(2),
  startTime: z.string().min(1),
  version: z.string().optional(),
});

export const addressFile = (directory: string): string => join(directory, 'control-api.json');

export const tokenFile = (directory: string): string => join(directory, 'admin-token');

/** Returns undefined if the daemon is not running. */
export function readDaemonRecord(directory: string): DaemonRecord | undefined {
  return readRunningApi(addressFile(directory), tokenFile(directory));
}

export function readAddress(path: string): z.infer<typeof Address> | undefined {
  return readRecord(
    path,
    Address,
    'Delete it, and run `skep up` with the --runner and the options that your clusters have.',
  );
}

/** Reads the two files that describe a control API. Returns undefined if their process is not running. */
export function readRunningApi(addressPath: string, tokenPath: string): DaemonRecord | undefined {
  const address = readAddress(addressPath);
  const token = readOrEmpty(tokenPath).trim();
  if (address === undefined || token === '') return undefined;
  const { url, version, ...identity } = address;
  return isAlive(identity) ? { url, token, process: identity, version } : undefined;
}
