/** Finds the engine that the `docker` command uses, and checks that the docker runner can work with it. */
import { spawnSync } from 'node:child_process';
import { release } from 'node:os';
import { installing, isInContainer, USE_THE_CONTAINER } from '@skep/linux/computer';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { after, type Requirement, succeeds } from '../interface/requirement.ts';

const DEFAULT_ENGINE = 'unix:///var/run/docker.sock';
const ANSWER_MS = 10_000;

/**
 * The control API listens at the gateway of each cluster's network, so it needs the engine's bridges. This script
 * fails if the engine $1 shows that it has another kernel than $2, or another network namespace.
 */
const SHARES_OUR_NETWORK = `
  kernel=$(docker --host "$1" info --format '{{.KernelVersion}}')
  bridge=$(docker --host "$1" network inspect bridge --format '{{index .Options "com.docker.network.bridge.name"}}')
  [ "\${kernel:-$2}" = "$2" ] && { [ -z "$bridge" ] || [ -e "/proc/sys/net/ipv4/conf/$bridge" ]; }`;

const wrongPlace = () =>
  'The docker runner needs an engine that shares the network of this Linux system. Docker Desktop, Colima, rootless ' +
  `and remote engines do not. ${process.env.SKEP_CONTAINER === '1' ? 'Use the process runner.' : USE_THE_CONTAINER}`;
const canHaveEngine = () => process.platform === 'linux' && process.env.SKEP_CONTAINER !== '1';

/** The address in DOCKER_HOST, or else that of Docker's current context. */
function currentEngine(): string {
  if (process.env.DOCKER_HOST) return process.env.DOCKER_HOST;
  const args = ['context', 'inspect', '--format={{.Endpoints.docker.Host}}'];
  return spawnSync('docker', args, { encoding: 'utf8', timeout: ANSWER_MS }).stdout?.trim() || DEFAULT_ENGINE;
}

let checkedEngine: string | undefined;

/**
 * Returns the engine's address. Throws `CliError` if its containers could not reach the control API. An engine that
 * does not respond is no error here, because the runner reports that with the reason.
 */
export function usableEngine(): string {
  if (checkedEngine !== undefined) return checkedEngine;
  const engine = currentEngine();
  const args = ['-c', SHARES_OUR_NETWORK, 'sh', engine, release()];
  if (!canHaveEngine() || spawnSync('/bin/sh', args, { stdio: 'ignore', timeout: ANSWER_MS }).status === 1)
    throw new CliError('engine', exitCodes.machine, wrongPlace());
  checkedEngine = engine;
  return engine;
}

/** The checks of `skep doctor docker`. */
export function engineRequirements(image: string): Requirement[] {
  const place = { name: 'an engine on this Linux system', advice: wrongPlace() };
  if (!canHaveEngine()) return [{ ...place, check: async () => ({ state: 'missing' }) }];
  const engine = currentEngine();
  const responds: Requirement['check'] = async (env, signal) => {
    const { isOffline } = await import('@skep/host/node');
    if (isOffline(env) && !engine.startsWith('unix:'))
      return { state: 'unknown', note: 'Skipped, because SKEP_OFFLINE is set and the engine is remote.' };
    return succeeds('docker --host "$1" version', engine)(env, signal);
  };
  const isLocal = after([responds], succeeds(SHARES_OUR_NETWORK, engine, release()));
  const starting =
    engine === DEFAULT_ENGINE && !isInContainer()
      ? { fix: 'sudo systemctl start docker && sudo usermod -aG docker "$USER" && newgrp docker' }
      : { advice: `Start the engine at ${engine}, and check your access with \`docker version\`.` };
  return [
    { name: 'the docker command', ...installing('docker.io'), check: succeeds('command -v docker') },
    { name: 'access to a running Docker engine', ...starting, check: responds },
    { ...place, check: isLocal },
    {
      name: `the image ${image}`,
      fix: `docker build -t ${image} .`,
      check: after([isLocal], succeeds('docker --host "$1" image inspect -- "$2"', engine, image)),
    },
  ];
}
