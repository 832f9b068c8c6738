/** The checks of `skep doctor kubernetes` that ask the cluster. They reject with `CliError`. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseAllDocuments } from 'yaml';
import type { KubernetesTarget } from '../../api/runner-choice.ts';
import { builtFile } from '../../basics/programs.ts';
import type { RunnerFlags } from '../interface/flags.ts';
import { succeeds } from '../interface/requirement.ts';
import { CONTROL_API_SELECTOR, conditionOf, type Item, list, problemOf } from './pod-status.ts';
import { claimIn, conflictOf, installedValues, valuesOf } from './release.ts';
import { call, RELEASE } from './target.ts';

/** Resolves with the problem, or with undefined if there is none. */
type Problem = Promise<string | undefined>;
type Check = (target: KubernetesTarget, flags: RunnerFlags, signal: AbortSignal) => Problem;

export const access: Check = async (target, _, signal) => {
  if (await installedValues(target, signal)) return undefined;
  await call(target, 'kubectl', ['get', 'serviceaccount', 'default'], { signal });
};

const rightsToUse = ['list pods', 'list deployments', 'list persistentvolumeclaims', 'get secrets'];
/** The objects of the chart, and the rights that it grants. */
const rightsToInstall = [
  ...['deployments', 'services', 'persistentvolumeclaims', 'serviceaccounts', 'secrets', 'roles'],
  ...['rolebindings', 'pods', 'pods --subresource=exec'],
].map((name) => `create ${name}`);

export const rights: Check = async (target, flags, signal) => {
  // This rejects if the cluster does not respond, which would otherwise seem to deny everything.
  const isInstalled = await installedValues(target, signal);
  const needed = [...rightsToUse, 'create pods --subresource=portforward'];
  if (!isInstalled) needed.push(...rightsToInstall);
  if (!isInstalled && valuesOf(flags).networkPolicy) needed.push('create networkpolicies');
  const denied: string[] = [];
  const ask = (right: string) => call(target, 'kubectl', `auth can-i ${right}`.split(' '), { signal });
  await Promise.all(needed.map((right) => ask(right).catch(() => denied.push(right))));
  return denied.length > 0 ? `You may not ${denied.sort().join(', ')}.` : undefined;
};

export const values: Check = async (target, flags, signal) => {
  const conflict = await conflictOf(target, valuesOf(flags), await installedValues(target, signal), signal);
  return conflict ?? render('Deployment', target, flags, signal).then(() => undefined, withoutAdvice);
};

export const withoutAdvice = ({ message }: Error) => message.replace(/ Run `skep doctor.*/, '');

export const storage: Check = async (target, flags, signal) => {
  if ((await claimIn(target, signal))?.status?.phase === 'Bound') return undefined;
  // A dry run fills in the default class, even for a user who may not list the classes.
  const input = await render('PersistentVolumeClaim', target, flags, signal);
  input.metadata.name += '-doctor';
  const dryRun = ['create', '--dry-run=server', '--output=json', '--filename=-'];
  const { storageClassName: name } = JSON.parse(
    await call(target, 'kubectl', dryRun, { signal, input }),
  ).spec;
  const visible = (kind: string) => list(target, [kind], signal).catch(() => undefined);
  const [classes, volumes] = await Promise.all([visible('storageclasses'), visible('persistentvolumes')]);
  const isFree = ({ status, spec: { claimRef, storageClassName } = {} }: Item) =>
    status?.phase === 'Available' &&
    (claimRef
      ? claimRef.namespace === target.namespace && claimRef.name === RELEASE
      : storageClassName === name);
  if (volumes?.some(isFree)) return undefined;
  if (!name) return 'There is no default storage class. Set `storage.className` in --values.';
  const isKnown = classes?.some(({ metadata }) => metadata.name === name) ?? true;
  return isKnown ? undefined : `There is no storage class ${name}. Change \`storage.className\` in --values.`;
};

/** Returns the chart's object of this kind. */
async function render(kind: string, ...[target, flags, signal]: Parameters<Check>) {
  const command = ['template', RELEASE, builtFile('charts/skep'), '--values=-'];
  const objects = parseAllDocuments(await call(target, 'helm', command, { signal, input: valuesOf(flags) }));
  return objects.find((each) => each.get('kind') === kind)!.toJS();
}

/** Checks the installed control API, or runs the image in a pod with that pod's settings. */
export const image: Check = async (target, flags, signal) => {
  if (await installedValues(target, signal)) {
    const [pod] = await list(target, ['pods', CONTROL_API_SELECTOR], signal);
    if (pod === undefined) return 'The installed control API has no pod.';
    return conditionOf(pod, 'Ready', 'True')
      ? undefined
      : (problemOf(pod) ?? 'The control API is still starting.');
  }
  if (flags.registry !== undefined && valuesOf(flags).image === undefined) {
    const { state } = await succeeds('docker version')(process.env, signal);
    return state === 'ok'
      ? undefined
      : 'With --registry, Skep builds its image. That needs a running Docker engine.';
  }
  const { spec, metadata } = (await render('Deployment', target, flags, signal)).spec.template;
  const name = `skep-doctor-${randomBytes(3).toString('hex')}`;
  const containers = [{ ...spec.containers[0], args: ['test', '-x', '/skep/agent.cjs'], volumeMounts: [] }];
  const changes = { containers, volumes: [], serviceAccountName: 'default', restartPolicy: 'Never' };
  // With its own component, the pod does not count as a control API.
  const labels = { ...metadata.labels, 'app.kubernetes.io/component': 'doctor' };
  const input = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { ...metadata, name, labels },
    spec: { ...spec, ...changes },
  };
  try {
    await call(target, 'kubectl', ['create', '--filename=-'], { signal, input });
    for (; ; await sleep(500)) {
      const [pod] = await list(target, ['pods', `--field-selector=metadata.name=${name}`], signal);
      if (pod?.status?.phase === 'Failed') return `${containers[0].image} is not an image of Skep.`;
      const problem = problemOf(pod);
      // Like `skep up`, wait for an autoscaler. The doctor's own timeout says "unknown" then.
      const mayGetRoom = problem?.startsWith('Unschedulable') && valuesOf(flags).scheduleTimeoutSeconds !== 0;
      if (pod?.status?.phase === 'Succeeded' || (problem && !mayGetRoom)) return problem;
    }
  } finally {
    await call(target, 'kubectl', ['delete', 'pod', name, '--ignore-not-found', '--wait=false']);
  }
};
