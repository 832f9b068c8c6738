/** The files in the state directory that say where a running control API is. */

import { join } from 'node:path';
import { isAlive, type ProcessIdentity } from '@skep/host/process-identity';
import * as z from 'zod';
import { readOrEmpty, readProcessRecord, readRecord } from '../basics/private-files.ts';

export interface DaemonRecord {
  readonly url: string;
  readonly token: string;
  readonly process: ProcessIdentity;
  /** The version of the control API. Missing for a tunnel, and in the records of 0.1.0. */
  readonly version?: string | undefined;
}

export const Address = z.object({
  url: z.string(),
  pid: z.int().min(2),
  startTime: z.string().min(1),
  version: z.string().optional(),
  build: z.string().optional(),
  /** The folder of that build. A restart after a crash uses it, so that only an upgrade changes the version. */
  folder: z.string().optional(),
});

export const addressFile = (directory: string): string => join(directory, 'control-api.json');

export const logFile = (directory: string): string => join(directory, 'control-api.log');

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

const Identity = z.object({ pid: z.int(), startTime: z.string() });

/** Reads a file that names a process, which may have ended. */
export const readIdentity = (path: string): ProcessIdentity | undefined => readProcessRecord(path, Identity);

/** Reads the two files that describe a control API. Returns undefined if their process is not running. */
export function readRunningApi(addressPath: string, tokenPath: string): DaemonRecord | undefined {
  const address = readAddress(addressPath);
  const token = readOrEmpty(tokenPath).trim();
  if (address === undefined || token === '') return undefined;
  const { url, version, pid, startTime } = address;
  const identity = { pid, startTime };
  return isAlive(identity) ? { url, token, process: identity, version } : undefined;
}
