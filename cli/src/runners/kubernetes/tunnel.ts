/** Makes the control API's pod reachable at a loopback port, with `kubectl port-forward`. */

import { spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import type { Clock } from '@skep/host';
import { identifyProcess, isAlive, type ProcessIdentity, signalProcess } from '@skep/host/process-identity';
import { sleep } from '@skep/host/timing';
import type { KubernetesTarget } from '../../api/runner-choice.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { freePort } from '../../basics/free-port.ts';
import { withoutInheritedFiles } from '../../basics/inherited-files.ts';
import { until } from '../../basics/timing.ts';
import { awaitControlApi } from './pod-status.ts';
import { call, directTo, RELEASE } from './target.ts';

export interface TunnelOptions {
  /** The URL of an earlier tunnel. The new one keeps its port, because clients and the dashboard use it. */
  readonly url: string | undefined;
  /** Receives the errors of kubectl. */
  readonly logFile: string;
  readonly exitWithParent: boolean;
  /** Gets Kubernetes' reason while the control API has no ready pod. */
  readonly note?: ((text: string) => void) | undefined;
}

/** The control API's loopback port in its pod. */
const POD_PORT = 7701;
const RESPONSE_MS = 10_000;
const CHECK_MS = 5_000;
const OPEN_MS = 60_000;
/** Runs a command, and ends it when the standard input closes. This works even if the parent is killed. */
const UNTIL_INPUT_CLOSES = 'exec 3<&0; (read _ <&3; kill $$) 2>/dev/null & exec "$@"';

/** Resolves when the control API responds. Rejects with `CliError`. */
export async function openTunnel(
  target: KubernetesTarget,
  { url: earlier, logFile, exitWithParent, note }: TunnelOptions,
  clock: Clock,
  signal: AbortSignal,
): Promise<{ url: string; token: string; process: ProcessIdentity }> {
  const pod = await awaitControlApi(target, clock, signal, note);
  const token = await readAdminToken(target, signal);
  const port = await freePort(earlier ? Number(new URL(earlier).port) : 0).catch(() => freePort());
  const url = `http://127.0.0.1:${port}`;
  const { args, env } = directTo(target, 'kubectl');
  const command = ['kubectl', ...args, 'port-forward', '--address=127.0.0.1', pod, `${port}:${POD_PORT}`];
  const log = openSync(logFile, 'a', 0o600);
  const shell = ['-c', exitWithParent ? UNTIL_INPUT_CLOSES : 'exec "$@"', 'sh', ...command];
  const child = withoutInheritedFiles([exitWithParent ? 'pipe' : 'ignore', 'ignore', log], (stdio) =>
    spawn('/bin/sh', shell, { env, detached: true, stdio }),
  );
  closeSync(log);
  child.unref();
  const process = identifyProcess(child.pid!);
  const awaited = () => `the control API to respond through kubectl. See ${logFile}`;
  try {
    return await until({ clock, signal, timeoutMs: OPEN_MS, everyMs: 100, awaited }, async () => {
      if (process && isAlive(process)) return (await responds(url)) ? { url, token, process } : undefined;
      const reason = readFileSync(logFile, 'utf8').trimEnd().split('\n').at(-1);
      throw new CliError('tunnel', exitCodes.unreachable, `kubectl port-forward failed: ${reason}`);
    });
  } catch (error) {
    child.kill('SIGKILL');
    throw error;
  }
}

/**
 * Kills each tunnel that stops responding, so that its supervisor opens a new one. That also ends the requests
 * that hang in it. Rejects when `signal` aborts.
 */
export async function endSilentTunnels(
  current: () => { url: string; process: ProcessIdentity } | undefined,
  clock: Clock,
  signal: AbortSignal,
): Promise<never> {
  for (;;) {
    await sleep(clock, CHECK_MS, signal);
    const tunnel = current();
    if (tunnel && !(await responds(tunnel.url))) signalProcess(tunnel.process, 'SIGKILL');
  }
}

/** Rejects with `CliError`. */
export async function readAdminToken(target: KubernetesTarget, signal?: AbortSignal): Promise<string> {
  const secret = ['get', 'secret', RELEASE, '--output=jsonpath={.data.token}'];
  return atob(await call(target, 'kubectl', secret, { signal })).trim();
}

/** kubectl keeps running after its pod has gone or the laptop has slept, so only a request tests a tunnel. */
const responds = async (url: string) => (await statusOf(`${url}/healthz`)) !== undefined;

/** Returns undefined if there is no response. */
export async function statusOf(
  url: string,
  headers: Record<string, string> = {},
): Promise<number | undefined> {
  const request = { signal: AbortSignal.timeout(RESPONSE_MS), headers: { ...headers, connection: 'close' } };
  try {
    const response = await fetch(url, request);
    await response.text();
    return response.status;
  } catch {
    return undefined;
  }
}
