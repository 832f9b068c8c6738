/** The checks of `skep doctor kubernetes` that ask the cluster. They reject with `CliError`. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseAllDocuments } from 'yaml';
import { builtFile } from '../programs.ts';
import type { KubernetesTarget } from '../runners/choice.ts';
import type { RunnerFlags } from '../runners/runner.ts';
import { list, problemOf } from './pod-status.ts';
import { installedValues, valuesOf } from './release.ts';
import { call, RELEASE } from './target.ts';

/** Resolves with the problem, or with undefined if there is none. */
type Check = (
  target: KubernetesTarget,
  flags: RunnerFlags,
  signal: AbortSignal,
) => Promise<string | undefined>;

export const access: Check = async (target, _, signal) =>
  void (await call(target, 'kubectl', ['get', 'serviceaccount', 'default'], { signal }));

export const rights: Check = async (target, flags, signal) => {
  const objects = await render(target, valuesOf(flags), signal);
  const changes = ['get', 'create', 'patch', 'delete'];
  const rules: { apiGroups: string[]; resources: string[]; verbs: string[] }[] = [
    ...objects.map(({ apiVersion, kind }) => ({
      apiGroups: [apiVersion.replace(/\/?v1$/, '')],
      resources: [`${kind.toLowerCase()}s`],
      verbs: changes,
    })),
    { apiGroups: [''], resources: ['pods/portforward'], verbs: ['create'] },
    // Kubernetes lets you grant only the rights that you have.
    ...objects.flatMap(({ rules = [] }) => rules),
  ];
  const items = rules.flatMap(({ apiGroups: [group], resources, verbs }) =>
    resources.flatMap((name) =>
      verbs.map((verb) => {
        const [resource, subresource] = name.split('/');
        const resourceAttributes = { namespace: target.namespace, group, resource, subresource, verb };
        return {
          apiVersion: 'authorization.k8s.io/v1',
          kind: 'SelfSubjectAccessReview',
          spec: { resourceAttributes },
        };
      }),
    ),
  );
  const format = '{.status.allowed} {..verb} {..resource}/{..subresource}{"\\n"}';
  const command = ['create', '--validate=false', '--filename=-', `--output=jsonpath=${format}`];
  const input = { apiVersion: 'v1', kind: 'List', items };
  const answers = await call(target, 'kubectl', command, { signal, input });
  const denied = answers.match(/(?<=^false ).*\w/gm);
  return denied ? `You may not ${[...new Set(denied)].join(', ')}.` : undefined;
};

/** Runs the image in a pod with the control API's pull secrets, placement and resources. */
export const image: Check = async (target, flags, signal) => {
  const objects = await render(
    target,
    { ...(await installedValues(target, signal)), ...valuesOf(flags) },
    signal,
  );
  const { spec } = objects.find(({ kind }) => kind === 'Deployment').spec.template;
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

async function render(target: KubernetesTarget, input: object, signal: AbortSignal) {
  const command = ['template', RELEASE, builtFile('charts/skep'), '--values=-'];
  return parseAllDocuments(await call(target, 'helm', command, { signal, input })).map((each) => each.toJS());
}
