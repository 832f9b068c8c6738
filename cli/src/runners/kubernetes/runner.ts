import { join } from 'node:path';
import { launchLimits, runnerAbilities } from '@skep/contract';
import { RELAY_PORT } from '@skep/contract/cluster/port-relay';
import { shellCommand } from '@skep/experiments/shell-command';
import type { Context } from '../../basics/context.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { placeOptions, type RunnerFlags } from '../interface/flags.ts';
import { NEEDS_REGISTRY } from '../interface/platform.ts';
import { type Requirement, succeeds } from '../interface/requirement.ts';
import type { RunnerOptions } from '../interface/run-options.ts';
import type { Runner } from '../interface/runner.ts';
import { remoteRuns } from '../shared/remote/remote-runner.ts';

const abilities = runnerAbilities.kubernetes!;
/** Time to start and to delete pods whose image is already on the Kubernetes nodes. */
const KUBERNETES_OVERHEAD_MS = 20_000;
/** Time until a new pod has its address, which ends its launch. This is an assumption, not a measurement. */
const POD_LAUNCH_MS = 10_000;

export const kubernetesRunner: Runner = {
  name: 'kubernetes',
  nodeIs: 'a pod',
  abilities,
  requirements: (flags) => [
    { name: 'kubectl', fix: 'sudo snap install kubectl --classic', check: succeeds('command -v kubectl') },
    { name: 'helm', fix: 'sudo snap install helm --classic', check: succeeds('command -v helm') },
    ...clusterNeeds(flags),
  ],
  platform: (context, flags) => ({
    async architecture() {
      const { signal } = context.interrupts;
      const target = await (await import('./target.ts')).resolveTarget(context.env, flags, signal);
      const { installedValues, valuesOf } = await import('./release.ts');
      const values = (await installedValues(target, signal)) ?? valuesOf(flags);
      return (await import('./images.ts')).architectureOf(target, values, signal);
    },
    async buildImage(source, architecture) {
      if (flags.registry === undefined) throw usageError(NEEDS_REGISTRY);
      const { buildLocally, pushImage } = await import('../shared/docker-build.ts');
      const { image, ...program } = await buildLocally(context, source, architecture);
      return { image: await pushImage(context, image, flags.registry), ...program };
    },
  }),
  clusters: {
    async settings({ env, interrupts }, flags) {
      const { resolveTarget } = await import('./target.ts');
      return { name: 'kubernetes', kubernetes: await resolveTarget(env, flags, interrupts.signal) };
    },
    async install(context, flags, { kubernetes }) {
      const { ensureRelease } = await import('./release.ts');
      await ensureRelease(context, kubernetes!, flags, (text) => context.output.note(text));
    },
    installation: async (context, { kubernetes }) =>
      (await import('./upgrade.ts')).findRelease(context, kubernetes!),
    async forward({ machine }, { kubernetes }) {
      const { args, env } = (await import('./target.ts')).directTo(kubernetes!, 'kubectl');
      const line = ['kubectl', ...args, 'port-forward', '--address=127.0.0.1', machine];
      return { tunnel: (localPort) => ({ line: [...line, `${localPort}:${RELAY_PORT}`], env }) };
    },
  },
  async disks({ env, host, interrupts: { signal } }, flags, choice) {
    const { ClaimStore } = await import('@skep/control-api/disks/kubernetes');
    const { RELEASE, rawApi, resolveTarget } = await import('./target.ts');
    const target = choice?.kubernetes ?? (await resolveTarget(env, flags, signal));
    return new ClaimStore({ api: rawApi(target, signal), clock: host.clock }, RELEASE);
  },
  runs: remoteRuns(
    KUBERNETES_OVERHEAD_MS,
    ({ nodes }) => (nodes * POD_LAUNCH_MS) / launchLimits.podsAtOnce,
    sessionOf,
  ),
  reservation: async (size, flags) => (await import('./requests.ts')).requestsOf(size, flags),
  async demo(context, options) {
    const session = await sessionOf(context, options);
    return {
      session,
      cluster: session.cluster,
      nodeIs: 'a pod',
      howKilled: 'with SIGKILL',
      servingMs: abilities.startMs!,
      healingMs: 300_000,
      orphanMs: 60_000,
      reachesNodes: false,
      async offer({ contentRoot, metainfo: { info } }) {
        if (info.files[0]!.path !== info.name)
          throw usageError('On Kubernetes, --content must be a single file.');
        const { uploadFile } = await import('../../api/upload.ts');
        const onPart = () => context.interrupts.signal.throwIfAborted();
        return uploadFile(context.host, session.api, join(contentRoot, info.name), onPart);
      },
    };
  },
};

async function sessionOf(context: Context, { flags, note }: RunnerOptions) {
  const { KubernetesSession } = await import('./session.ts');
  return new KubernetesSession(context, flags, note);
}

function clusterNeeds(flags: RunnerFlags): Requirement[] {
  const { context, namespace, values } = flags;
  const kubectl = shellCommand(['kubectl', ...placeOptions({ context, namespace })]);
  const place = placeOptions({ context, namespace, values });
  const doctor = shellCommand(['skep', 'doctor', 'kubernetes', '--registry', 'REGISTRY', ...place]);
  const beAdmin = `${kubectl} create rolebinding skep-user --clusterrole admin --user USER`;
  const createNamespace = `${kubectl} create namespace ${shellCommand([flags.namespace ?? 'NAMESPACE'])}`;
  return [
    clusterNeed(flags, 'access', 'access to the namespace', createNamespace),
    clusterNeed(flags, 'rights', 'the rights to install the chart, or to use an installed one', beAdmin),
    clusterNeed(flags, 'values', 'valid values for the chart'),
    clusterNeed(flags, 'storage', 'a volume for the control API', `${kubectl} get storageclasses`),
    clusterNeed(flags, 'image', 'an image that the cluster can run', doctor),
  ];
}

function clusterNeed(
  flags: RunnerFlags,
  id: 'access' | 'rights' | 'values' | 'storage' | 'image',
  name: string,
  fix?: string,
) {
  const check: Requirement['check'] = async (env, signal) => {
    const { isOffline } = await import('@skep/host/node');
    if (isOffline(env) && flags.runner === undefined)
      return { state: 'unknown', note: 'Skipped, because SKEP_OFFLINE is set.' };
    if (id === 'image' && flags.runner === undefined)
      return { state: 'unknown', note: 'Only `skep doctor kubernetes` starts a pod to check this.' };
    const checks = await import('./checks.ts');
    const { resolveTarget } = await import('./target.ts');
    try {
      const note = await checks[id](await resolveTarget(env, flags, signal), flags, signal);
      return { state: note === undefined ? 'ok' : 'missing', note };
    } catch (error) {
      if (!(error instanceof CliError) || signal.aborted) throw error;
      const state = id === 'access' && error.code === 'kubernetes' ? 'missing' : 'unknown';
      return { state, note: checks.withoutAdvice(error) };
    }
  };
  return { name, fix, check };
}
