/**
 * Records the user's deployments in the state directory, so that later commands need only the stack name. The
 * records contain no secrets. They may be out of date; AWS is the source of truth.
 */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { readRecord, writePrivately } from '../../basics/private-files.ts';

const Deployment = z.object({
  stack: z.string(),
  region: z.string(),
  profile: z.string().optional(),
  expiresAt: z.iso.datetime(),
  /** The user's `--set` values, which a suggested deploy command must repeat. */
  context: z.record(z.string(), z.string()).optional(),
});
export type Deployment = z.infer<typeof Deployment>;

export function rememberDeployment(stateDirectory: string, deployment: Deployment): void {
  mkdirSync(folder(stateDirectory), { recursive: true, mode: 0o700 });
  writePrivately(file(stateDirectory, deployment.stack), JSON.stringify(deployment));
}

/** Returns undefined if the stack has no record. Throws `UnreadableData`. */
export function recallDeployment(stateDirectory: string, stack: string): Deployment | undefined {
  return readRecord(
    file(stateDirectory, stack),
    Deployment,
    'Delete it, and name the stack’s region with --region.',
  );
}

export function forgetDeployment(stateDirectory: string, stack: string): void {
  rmSync(file(stateDirectory, stack), { force: true });
}

const folder = (stateDirectory: string): string => join(stateDirectory, 'deployments');
const file = (stateDirectory: string, stack: string): string => join(folder(stateDirectory), `${stack}.json`);
