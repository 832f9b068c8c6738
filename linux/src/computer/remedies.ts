/** Advice that fits this computer. A refusal before a run and `skep doctor` both use it, so they say the same. */
import { existsSync } from 'node:fs';

/** A shell command that solves a problem, or else whole sentences that say what to do. */
export type Remedy = { readonly fix: string } | { readonly advice: string };

/**
 * The values of `--security-opt` that let a container create user namespaces and configure their networks.
 * .devcontainer/devcontainer.json has the same.
 */
export const containerSecurityOptions = [
  'seccomp=unconfined',
  'apparmor=unconfined',
  'systempaths=unconfined',
];

export const USE_THE_CONTAINER =
  'Open a Linux shell with `skep container`, and use the process runner there.';

export const describeRemedy = (remedy: Remedy): string =>
  'fix' in remedy ? `Run \`${remedy.fix}\`.` : remedy.advice;

/** Docker, Podman and Kubernetes each leave one of these signs. */
export const isInContainer = (): boolean =>
  existsSync('/.dockerenv') || existsSync('/run/.containerenv') || 'KUBERNETES_SERVICE_HOST' in process.env;

export const hasApt = (): boolean => process.platform === 'linux' && existsSync('/usr/bin/apt-get');

/** Says how to get these Debian packages, which are separated by spaces. */
export function installing(packages: string): Remedy {
  if (process.env.SKEP_CONTAINER === '1')
    return {
      advice: `Start the container again with \`skep container --install ${packages.replaceAll(' ', ',')}\`.`,
    };
  if (hasApt()) return { fix: `sudo apt-get install ${packages}` };
  return { advice: `Install it with your package manager. Debian has it as ${packages}.` };
}
