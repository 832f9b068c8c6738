import type { NodeHost } from '@skep/host/node';
import { openDirectory } from './directory-home.ts';
import type { Environment } from './environment.ts';
import type { Home } from './home.ts';

/** Opens the home that SKEP_STORE selects. Rejects if the value is invalid or the home cannot be opened. */
export async function openHome(
  host: NodeHost,
  env: Environment,
  onError: (message: string) => void,
): Promise<Home> {
  const kind = env.SKEP_STORE ?? 'sqlite';
  if (kind === 'sqlite') return openDirectory(host, env);
  if (kind === 'dynamodb') {
    // Import on demand, because the AWS SDK is slow to load.
    const { openDeploymentHome } = await import('./deployment-home.ts');
    return openDeploymentHome(host, env, onError);
  }
  throw new Error(`SKEP_STORE is ${kind}: set it to sqlite or dynamodb`);
}
