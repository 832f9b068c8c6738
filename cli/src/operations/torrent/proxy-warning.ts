/**
 * Skep uses no proxy. A proxy resolves host names itself, so Skep could no longer check that a stranger's URL does
 * not lead to a local program. Peers, the DHT and UDP trackers would bypass it anyway.
 */
import { isOffline } from '@skep/host/node';
import type { Context } from '../../basics/context.ts';

/** Says that Skep ignores the proxy variables, if one is set and Skep may reach the internet. */
export function warnOfProxy({
  env,
  output,
}: Pick<Context, 'env'> & { output: Pick<Context['output'], 'note'> }): void {
  const name = Object.keys(env).find((key) => /^(https?|all)_proxy$/i.test(key) && env[key]);
  if (name === undefined || isOffline(env) || (env.no_proxy ?? env.NO_PROXY) === '*') return;
  output.note(
    `skep: ${name} is set, but Skep uses no proxy. Trackers, web servers and peers see your address. To hide this warning, set NO_PROXY='*'.`,
  );
}
