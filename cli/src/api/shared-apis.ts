/**
 * Lets `skep aws connect` and `skep demo` share their control API with the user's other commands. The URL and
 * token are in the state directory, where only the user can read them.
 */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { identifyProcess } from '@skep/host/process-identity';
import * as z from 'zod';
import { exitCodes } from '../basics/exit-codes.ts';
import { CliError } from '../basics/failure.ts';
import { readOrEmpty, readProcessRecord, writePrivately } from '../basics/private-files.ts';
import { readRunningApi, tokenFile } from './records.ts';

export type ApiOwner = 'connect' | 'demo';

export interface SharedApi {
  readonly url: string;
  readonly token: string;
}

/** Lists the APIs whose commands are still running. */
export function readSharedApis(
  stateDirectory: string,
  owners: ApiOwner[] = ['connect', 'demo'],
): SharedApi[] {
  return owners.flatMap((owner) => readSharedApi(stateDirectory, owner) ?? []);
}

function readSharedApi(stateDirectory: string, owner: ApiOwner): SharedApi | undefined {
  return readRunningApi(recordFile(stateDirectory, owner), sharedTokenFile(stateDirectory, owner));
}

/** Registers this process's API. Throws `CliError` if another instance of the command has registered one. */
export function shareApi(
  stateDirectory: string,
  owner: ApiOwner,
  { url, token }: SharedApi,
  awsOptions?: readonly string[],
): void {
  const other = readSharedApi(stateDirectory, owner);
  if (other !== undefined) {
    throw new CliError(
      'connected',
      exitCodes.refused,
      `Another skep ${owner === 'connect' ? 'aws connect' : owner} is already running, with the control API ${other.url}. Stop it first.`,
    );
  }
  mkdirSync(stateDirectory, { recursive: true, mode: 0o700 });
  writePrivately(sharedTokenFile(stateDirectory, owner), token);
  const record = { url, awsOptions, ...identifyProcess(process.pid) };
  writePrivately(recordFile(stateDirectory, owner), JSON.stringify(record));
}

/** Replaces the token of the API that this process has registered. */
export function shareNewToken(stateDirectory: string, owner: ApiOwner, token: string): void {
  writePrivately(sharedTokenFile(stateDirectory, owner), token);
}

const savedTokenFiles = (stateDirectory: string, token: string | undefined): string[] =>
  [
    tokenFile(stateDirectory),
    sharedTokenFile(stateDirectory, 'connect'),
    sharedTokenFile(stateDirectory, 'demo'),
  ].filter((file) => readOrEmpty(file).trim() === token);

/** Finds the file in which a command has saved this token. */
export const savedTokenFileOf = (stateDirectory: string, token: string | undefined): string | undefined =>
  savedTokenFiles(stateDirectory, token)[0];

/** After a rotation, renews the copies of a token that the tunnels to Kubernetes and AWS have saved. */
export function replaceSavedToken(stateDirectory: string, old: string, token: string): void {
  for (const file of savedTokenFiles(stateDirectory, old)) writePrivately(file, token);
}

/** The AWS CLI's options for the region and the profile of `skep aws connect`. */
export function connectedAwsOptions(stateDirectory: string): string[] {
  const record = readProcessRecord(
    recordFile(stateDirectory, 'connect'),
    z.object({ awsOptions: z.array(z.string()) }),
  );
  return record?.awsOptions ?? [];
}

/** Removes the registration if it matches `url`. */
export function unshareApi(stateDirectory: string, owner: ApiOwner, url: string): void {
  if (readSharedApi(stateDirectory, owner)?.url !== url) return;
  rmSync(recordFile(stateDirectory, owner), { force: true });
  rmSync(sharedTokenFile(stateDirectory, owner), { force: true });
}

export const sharedTokenFile = (stateDirectory: string, owner: ApiOwner): string =>
  join(stateDirectory, `${owner}-token`);
const recordFile = (stateDirectory: string, owner: ApiOwner): string => join(stateDirectory, `${owner}.json`);
