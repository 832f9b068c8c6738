import { join } from 'node:path';
import type { Context } from '../context.ts';
import { CliError, usageError } from '../failure.ts';
import type { RunOptions } from '../run/run-options.ts';
import { estimateOnKubernetes } from './estimates.ts';
import { type Requirement, succeeds } from './requirement.ts';
import type { Runner, RunnerFlags } from './runner.ts';

/** Allows time for a Kubernetes node to pull the image. */
const POD_MS = 300_000;

export const kubernetesRunner: Runner = {
  name: 'kubernetes',
  nodeIs: 'a pod',
  usesImage: true,
  usesChart: true,
  estimate: estimateOnKubernetes,
  requirements: (flags) => [
    { name: 'kubectl', fix: 'sudo snap install kubectl --classic', check: succeeds('command -v kubectl') },
    { name: 'helm', fix: 'sudo snap install helm --classic', check: succeeds('command -v helm') },
    {
      name: 'access to the namespace',
      fix: `kubectl config use-context CONTEXT && kubectl create namespace ${flags.namespace ?? 'NAMESPACE'}`,
      check: clusterCheck('access', flags),
    },
    {
      name: 'the rights to install the chart',
      fix: `kubectl create rolebinding skep-user --clusterrole admin --user USER --namespace ${flags.namespace ?? 'NAMESPACE'}`,
      check: clusterCheck('rights', flags),
    },
    {
      name: 'an image that the cluster can run',
      fix: 'docker build -t IMAGE . && docker push IMAGE && skep doctor kubernetes --image IMAGE',
      check: clusterCheck('image', flags),
    },
  ],
  clientPlace: () => ({ support: { loopback: false } }),
  async up({ env, interrupts }, flags) {
    const { resolveTarget } = await import('../kubernetes/target.ts');
    return { name: 'kubernetes', kubernetes: await resolveTarget(env, flags, interrupts.signal) };
  },
  run: async (context, _, options) =>
    (await import('../run/remote-runs.ts')).runRemotely(context, await sessionOf(context, options), options),
  async runStudy(context, folder, runs, options) {
    const { runStudyRemotely } = await import('../run/remote-runs.ts');
    return runStudyRemotely(context, await sessionOf(context, options), folder, runs, options);
  },
  async demo(context, options) {
    const session = await sessionOf(context, options);
    return {
      session,
      cluster: session.cluster,
      nodeIs: 'a pod',
      howKilled: 'with SIGKILL',
      servingMs: POD_MS,
      healingMs: POD_MS,
      orphanMs: 60_000,
      reachesNodes: false,
      async offer({ contentRoot, metainfo: { info } }) {
        if (info.files[0]!.path !== info.name)
          throw usageError('On Kubernetes, --content must be a single file.');
        const { uploadFile } = await import('../daemon/upload.ts');
        return uploadFile(context.host, session.api, join(contentRoot, info.name), () =>
          context.interrupts.signal.throwIfAborted(),
        );
      },
    };
  },
};

async function sessionOf(context: Context, { flags, note }: Pick<RunOptions, 'flags' | 'note'>) {
  const { KubernetesSession } = await import('../kubernetes/session.ts');
  return new KubernetesSession(context, flags, note);
}

function clusterCheck(name: 'access' | 'rights' | 'image', flags: RunnerFlags): Requirement['check'] {
  return async (env, signal) => {
    const { isOffline } = await import('@skep/p2p-core/host/node');
    if (isOffline(env)) return { state: 'unknown', note: 'Skipped, because SKEP_OFFLINE is set.' };
    if (name === 'image' && flags.runner === undefined)
      return {
        state: 'unknown',
        note: 'This check starts a pod, so only `skep doctor kubernetes` performs it.',
      };
    const checks = await import('../kubernetes/checks.ts');
    const { resolveTarget } = await import('../kubernetes/target.ts');
    try {
      const note = await checks[name](await resolveTarget(env, flags, signal), flags, signal);
      return { state: note === undefined ? 'ok' : 'missing', note };
    } catch (error) {
      if (!(error instanceof CliError) || signal.aborted) throw error;
      const isMissing = name === 'access' && error.code === 'kubernetes';
      return {
        state: isMissing ? 'missing' : 'unknown',
        note: error.message.replace(/ Run `skep doctor.*/, ''),
      };
    }
  };
}
