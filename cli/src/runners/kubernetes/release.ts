/** Installs and removes the Helm release that runs the control API. */
import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '@skep/contract/unknown-values';
import { isOffline } from '@skep/host/node';
import { parse } from 'yaml';
import type { KubernetesTarget } from '../../api/runner-choice.ts';
import type { Context } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import { builtFile } from '../../basics/programs.ts';
import type { RunnerFlags } from '../interface/flags.ts';
import { architectureOf, supplyOwnImage } from './images.ts';
import { awaitControlApi, type Item, list } from './pod-status.ts';
import { call, commandIn, describeTarget, RELEASE } from './target.ts';

type Values = Record<string, unknown>;

/** The chart's values that --values and --image set. Throws `CliError` if the file is not a YAML mapping. */
export function valuesOf({ values: path, image }: RunnerFlags): Values {
  try {
    const values = path === undefined ? {} : parse(readFileSync(path, 'utf8'));
    if (values?.constructor !== Object) throw new Error('it is not a mapping');
    return { ...values, ...(image && { image }) };
  } catch (error) {
    throw usageError(`${path} cannot be read (${messageOf(error)}). Check --values.`);
  }
}

/** Returns the values of the release, or undefined if it is not installed. */
export function installedValues(target: KubernetesTarget, signal: AbortSignal): Promise<Values | undefined> {
  return call(target, 'helm', ['get', 'values', RELEASE, '--all', '--output=json'], { signal }).then(
    JSON.parse,
    (error) => (/release: not found/.test(error.message) ? undefined : Promise.reject(error)),
  );
}

/**
 * Installs the chart unless the namespace has it. With --registry, it first supplies Skep's image, unless the user has
 * named one. Rejects with `CliError` if the installed chart has other values.
 */
export async function ensureRelease(
  context: Context,
  target: KubernetesTarget,
  flags: RunnerFlags,
  note: (text: string) => void,
): Promise<void> {
  const {
    host,
    env,
    interrupts: { signal },
  } = context;
  const wanted = valuesOf(flags);
  const installed = await installedValues(target, signal);
  const conflict = await conflictOf(target, wanted, installed, signal);
  if (conflict !== undefined) throw usageError(conflict);
  if (installed !== undefined) return;
  if (flags.registry !== undefined)
    wanted.image ??= await supplyOwnImage(
      context,
      flags.registry,
      await architectureOf(target, wanted, signal),
    );
  note(`Installing the control API in ${describeTarget(target)}.`);
  const input = { offline: isOffline(env), uninstallWhenIdle: true, ...wanted };
  try {
    await call(target, 'helm', ['install', RELEASE, builtFile('charts/skep'), '--values=-'], {
      signal,
      input,
    });
    await awaitControlApi(
      target,
      host.clock,
      signal,
      note,
      wanted.scheduleTimeoutSeconds as number | undefined,
    );
  } catch (error) {
    // Another command was faster, so the release is not ours to remove.
    if (/name that is still in use|release: already exists/.test(messageOf(error))) return;
    await uninstall(target).catch(() => undefined);
    // The next attempt could not change the class of a claim that has no volume.
    const claim = await claimIn(target).catch(() => undefined);
    if (claim?.status?.phase === 'Pending') await call(target, 'kubectl', ['delete', 'pvc', RELEASE]);
    throw error;
  }
}

/** The claim of the control API's volume. It outlives an installation. */
export async function claimIn(target: KubernetesTarget, signal?: AbortSignal): Promise<Item | undefined> {
  return (await list(target, ['pvc', `--field-selector=metadata.name=${RELEASE}`], signal))[0];
}

/** Says why the wanted values do not fit the installed release, or the volume of an earlier one. */
export async function conflictOf(
  target: KubernetesTarget,
  wanted: Values,
  installed: Values | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (installed !== undefined) {
    // An upgrade would restart the control API, which may be running other people's studies.
    const other = Object.keys(wanted).filter((key) => !contains(installed[key], wanted[key]));
    if (other.length === 0) return undefined;
    const upgrade = commandIn(target, 'skep upgrade --image IMAGE --runner kubernetes');
    return (
      `Skep is installed in ${describeTarget(target)} with another value of ${other.join(', ')}. ` +
      `Omit --image and --values, choose another --namespace, or run \`${uninstallCommand(target)}\`.` +
      (other.includes('image') ? ` \`${upgrade}\` changes the image, and keeps programs running.` : '')
    );
  }
  const spec = wanted.storage ? (await claimIn(target, signal))?.spec : undefined;
  if (spec === undefined) return undefined;
  const actual = { size: spec.resources?.requests.storage, className: spec.storageClassName };
  const given = Object.entries(wanted.storage as Values).filter(([key, value]) => value && key in actual);
  if (contains(actual, Object.fromEntries(given))) return undefined;
  return (
    `The volume of an earlier installation has ${JSON.stringify(actual)}. Remove \`storage\` from --values, ` +
    `or delete the volume and its results with \`${deleteClaimCommand(target)}\`.`
  );
}

export const uninstallCommand = (target: KubernetesTarget) => commandIn(target, `helm uninstall ${RELEASE}`);
const deleteClaimCommand = (target: KubernetesTarget) => commandIn(target, `kubectl delete pvc ${RELEASE}`);

function contains(whole: unknown, part: unknown): boolean {
  if (typeof part !== 'object' || Array.isArray(part)) return isDeepStrictEqual(whole, part);
  return Object.entries(part ?? {}).every(([key, value]) => contains((whole as Values)?.[key], value));
}

/** Call this when no cluster or unfinished study remains. Returns a sentence that says what happened. */
export async function retireRelease(target: KubernetesTarget, signal: AbortSignal): Promise<string> {
  const place = describeTarget(target);
  if (!(await installedValues(target, signal))?.uninstallWhenIdle)
    return `The control API stays in ${place}. Remove it with \`${uninstallCommand(target)}\`.`;
  await uninstall(target, signal);
  return `Removed the control API from ${place}. Its results stay until you run \`${deleteClaimCommand(target)}\`.`;
}

/** Helm's own --wait sometimes fails while the deployment is still terminating. */
async function uninstall(target: KubernetesTarget, signal?: AbortSignal): Promise<void> {
  await call(target, 'helm', ['uninstall', RELEASE, '--cascade=foreground'], { signal });
  const objects = ['deployment', 'service', 'serviceaccount', 'secret'].map((kind) => `${kind}/${RELEASE}`);
  await call(target, 'kubectl', ['wait', '--for=delete', '--timeout=5m', ...objects], { signal });
}
