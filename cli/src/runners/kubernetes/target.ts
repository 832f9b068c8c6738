/** Runs `kubectl` and `helm` in one namespace. They read the user's kubeconfig, so Skep needs no login code. */

import { execFile } from 'node:child_process';
import { delimiter, resolve } from 'node:path';
import { shellCommand } from '@skep/experiments/shell-command';
import type { KubernetesTarget } from '../../api/runner-choice.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import type { RunnerFlags } from '../interface/flags.ts';

/** The name of the Helm release, and of each of its objects. */
export const RELEASE = 'skep';

type Program = 'kubectl' | 'helm';
type CallOptions = { readonly signal?: AbortSignal; readonly input?: object };

/** Fills in the defaults, so that a later change of the current context does not redirect Skep. */
export async function resolveTarget(
  env: Context['env'],
  flags: RunnerFlags,
  signal: AbortSignal,
): Promise<KubernetesTarget> {
  const paths = env.KUBECONFIG?.split(delimiter).filter(Boolean) ?? [];
  const kubeconfig = paths.map((path) => resolve(path)).join(delimiter);
  const given = { kubeconfig, context: flags.context ?? '', namespace: flags.namespace ?? '' };
  const view = await call(given, 'kubectl', ['config', 'view', '--minify', '--output=json'], { signal });
  const [{ name, context }] = JSON.parse(view).contexts;
  return { kubeconfig, context: name, namespace: flags.namespace ?? context.namespace ?? 'default' };
}

export const describeTarget = (target: KubernetesTarget) =>
  `the namespace ${target.namespace} of ${target.context}`;

/** A command to suggest to the user. It names the target, because the current context may be another one. */
export function commandIn({ context, namespace }: KubernetesTarget, command: string): string {
  const words = [context && `--${command.startsWith('helm') ? 'kube-' : ''}context=${context}`];
  words.push(namespace && `--namespace=${namespace}`);
  return `${command} ${shellCommand(words.filter(Boolean))}`.trimEnd();
}

/** The arguments and the environment that direct a program to the target. */
export function directTo({ kubeconfig, context, namespace }: KubernetesTarget, program: Program) {
  const args = [`--${program === 'helm' ? 'kube-' : ''}context=${context}`, `--namespace=${namespace}`];
  return { args, env: { ...process.env, KUBECONFIG: kubeconfig } };
}

/** Resolves with the standard output. `input` goes to the standard input as JSON. Rejects with `CliError`. */
export function call(
  target: KubernetesTarget,
  program: Program,
  command: readonly string[],
  { signal, input }: CallOptions = {},
): Promise<string> {
  const { args, env } = directTo(target, program);
  const options = { env, signal, maxBuffer: 64_000_000 };
  return new Promise((resolve, reject) => {
    const child = execFile(program, [...args, ...command], options, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(signal?.aborted ? signal.reason : failureOf(target, program, error.code, stderr));
    });
    child.stdin!.on('error', () => undefined).end(JSON.stringify(input));
  });
}

/** The REST API of the namespace, through `kubectl`. Paths are as in `pods/NAME`, and a missing object is no error. */
export function rawApi(target: KubernetesTarget, signal: AbortSignal) {
  const send = (verb: string, path: string) =>
    call(target, 'kubectl', [verb, `--raw=/api/v1/namespaces/${target.namespace}/${path}`], { signal }).then(
      JSON.parse,
      (error) => (/\(NotFound\)/.test(error.message) ? undefined : Promise.reject(error)),
    );
  return { get: (path: string) => send('get', path), delete: (path: string) => send('delete', path) };
}

function failureOf(target: KubernetesTarget, program: Program, code: unknown, stderr: string): CliError {
  const advice = `Run \`${commandIn(target, 'skep doctor kubernetes')}\`.`;
  if (code === 'ENOENT')
    return new CliError('missing-program', exitCodes.machine, `${program} is not on the PATH. ${advice}`);
  // kubectl logs each retry before it prints the error.
  const reason = stderr.replace(/^[EWI]\d{4} .*/gm, '').replace(/^\s+|\.?\s*$/g, '');
  const isAway = /unable to connect|connection .*refused|unreachable/i.test(reason);
  const exitCode = isAway ? exitCodes.unreachable : exitCodes.refused;
  return new CliError('kubernetes', exitCode, `${program} failed: ${reason}. ${advice}`);
}
