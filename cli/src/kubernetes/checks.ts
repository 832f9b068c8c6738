/** The checks of `skep doctor kubernetes` that ask the cluster. They reject with `CliError`. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseAllDocuments } from 'yaml';
import { builtFile } from '../programs.ts';
import type { KubernetesTarget, RunnerFlags } from '../runners/choice.ts';
import { list, problemOf } from './pod-status.ts';
import { installedValues, valuesOf } from './release.ts';
import { call, RELEASE } from './target.ts';

/** Resolves with the problem, or with undefined if there is none. */
type Problem = Promise<string | undefined>;
type Check = (target: KubernetesTarget, flags: RunnerFlags, signal: AbortSignal) => Problem;

export const access: Check = async (target, _, signal) =>
  void (await call(target, 'kubectl', ['get', 'serviceaccount', 'default'], { signal }));

/** The objects of the chart, and the rights that it grants. */
const neededRights = [
  ...['deployments', 'services', 'persistentvolumeclaims', 'serviceaccounts', 'secrets', 'roles'],
  ...['rolebindings', 'pods', 'pods --subresource=exec', 'pods --subresource=portforward'],
];

export const rights: Check = async (target, flags, signal) => {
  // Without this, a cluster that does not respond would seem to deny everything.
  await access(target, flags, signal);
  const denied: string[] = [];
  const ask = (name: string) => call(target, 'kubectl', `auth can-i create ${name}`.split(' '), { signal });
  await Promise.all(neededRights.map((name) => ask(name).catch(() => denied.push(name))));
  return denied.length > 0 ? `You may not create ${denied.sort().join(', ')}.` : undefined;
};

/** Runs the image in a pod with the control API's pull secrets, placement and resources. */
export const image: Check = async (target, flags, signal) => {
  const values = { ...(await installedValues(target, signal)), ...valuesOf(flags) };
  const render = ['template', RELEASE, builtFile('charts/skep'), '--values=-'];
  const objects = parseAllDocuments(await call(target, 'helm', render, { signal, input: values }));
  const { spec } = objects.find((each) => each.get('kind') === 'Deployment')!.toJS().spec.template;
  const name = `skep-doctor-${randomBytes(3).toString('hex')}`;
  const containers = [{ ...spec.containers[0], args: ['test', '-x', '/skep/agent.cjs'], volumeMounts: [] }];
  const changes = { containers, volumes: [], serviceAccountName: 'default', restartPolicy: 'Never' };
  const input = { apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec: { ...spec, ...changes } };
  try {
    await call(target, 'kubectl', ['create', '--filename=-'], { signal, input });
    for (; ; await sleep(500)) {
      const [pod] = await list(target, ['pods', `--field-selector=metadata.name=${name}`], signal);
      if (pod?.status?.phase === 'Failed') return `${containers[0].image} is not an image of Skep.`;
      if (pod?.status?.phase === 'Succeeded' || problemOf(pod)) return problemOf(pod);
    }
  } finally {
    await call(target, 'kubectl', ['delete', 'pod', name, '--ignore-not-found', '--wait=false']);
  }
};
