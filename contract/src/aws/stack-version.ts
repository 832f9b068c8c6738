/** Decides whether a deployment may give a stack this version of Skep. `skep aws deploy` and the stack's own check both ask. */
import type * as z from 'zod';
import {
  describeTooOld,
  firstReaderOf,
  isTooOld,
  LATEST_FORMAT,
  raisedFormat,
} from '../cluster/compatibility.ts';
import { isEarlier, version } from '../versions.ts';
import { shortList } from '../words.ts';
import { ClustersAnswer, DescribeAnswer, ListAnswer, PingAnswer } from './lambdas.ts';

/** The version of a stack that records none. */
export const FIRST_STACK_VERSION = '0.1.0';

export interface VersionChange {
  /** The version of the stack's last deployment. */
  readonly deployed: string;
  /** The spec that this deployment declares, if any. */
  readonly spec: Parameters<typeof raisedFormat>[0] | undefined;
  readonly downgradeFrom: string | undefined;
  /** Whether the app takes its settings from the command line. */
  readonly hasOptions: boolean;
  /** Calls the deployed `deploy` function. */
  ask<T>(request: object, answer: z.ZodType<T>): Promise<T | undefined>;
}

/** Resolves with undefined if the deployment may go on. Rejects like `ask`. */
export async function versionRefusal(change: VersionChange): Promise<string | undefined> {
  if (change.deployed === version) return undefined;
  if (isEarlier(version, change.deployed)) return downgradeRefusal(change);
  const tooOld = await (isTooOld(change.deployed) ? runningParts(change) : nodesWithOldAgents(change));
  return tooOld.length > 0 ? describeTooOld(shortList(tooOld)) : formatRefusal(change);
}

const PING_MS = 20_000;

/** A stack that is down can come from any release. */
async function runningParts({ ask }: VersionChange): Promise<string[]> {
  const { serving } = (await ask({ action: 'ping', waitMs: PING_MS }, PingAnswer)) ?? {};
  if (serving) return ['the control API'];
  const { instances = [] } = (await ask({ action: 'list' }, ListAnswer)) ?? {};
  return instances.filter(({ state }) => state === 'running').map(({ instanceId }) => instanceId);
}

async function nodesWithOldAgents({ ask }: VersionChange): Promise<string[]> {
  const { clusters = [] } = (await ask({ action: 'clusters' }, ClustersAnswer)) ?? {};
  const found: string[] = [];
  for (const { name } of clusters) {
    const { cluster } = (await ask({ action: 'describe', cluster: name }, DescribeAnswer)) ?? {};
    // The function names no versions, but each agent of the previous release has abilities.
    const old = cluster?.nodes.filter(
      ({ machine, abilities }) => machine === 'up' && abilities?.length === 0,
    );
    found.push(...(old ?? []).map(({ slot }) => `${slot} of ${name}`));
  }
  return found;
}

/** If the deployment failed, CloudFormation would bring back a control API that refuses the store. */
function formatRefusal({ deployed, spec = {} }: VersionChange): string | undefined {
  const raised = raisedFormat(spec);
  if (raised === undefined || !isEarlier(deployed, firstReaderOf(raised.format))) return undefined;
  return (
    `${raised.note} This deployment also upgrades Skep from ${deployed}, so it could not roll back after a failure. ` +
    'Deploy twice: first with the spec of the last deployment, and then with the new one.'
  );
}

async function downgradeRefusal(change: VersionChange): Promise<string | undefined> {
  const { deployed, downgradeFrom, hasOptions } = change;
  const { clusters = [] } = (await change.ask({ action: 'clusters' }, ClustersAnswer)) ?? {};
  const unreadable = clusters.find(({ format = 0 }) => format > LATEST_FORMAT);
  if (unreadable !== undefined)
    return (
      `Cluster ${unreadable.name} has the format ${unreadable.format}, but Skep ${version} reads only formats up to ${LATEST_FORMAT}. ` +
      `Deploy with Skep ${deployed}. To go back anyway, first stop the cluster with \`skep down -c ${unreadable.name}\`, which keeps its disks.`
    );
  if (downgradeFrom === deployed) return undefined;
  const how = hasOptions
    ? `add --set downgradeFrom=${deployed} (with cdk, write -c in place of --set)`
    : `give the construct the property downgradeFrom: '${deployed}'`;
  return `The stack has Skep ${deployed}, but this deployment has the earlier version ${version}. Deploy with Skep ${deployed}. To go back on purpose, ${how}.`;
}
