/** The state and secrets of a deployment on AWS. The control API and the watchdog function share them. */
import { SecretsManagerClient } from '@aws-sdk/client-secrets-manager';
import type { Host } from '@skep/host';
import type { TokenSecrets } from '../ports/token-secrets.ts';
import { DynamoDbStore } from '../stores/dynamodb.ts';
import { createDynamoDbClient } from '../stores/dynamodb-client.ts';
import { type Identity, identityOf } from './identity.ts';
import { adminSecret, readSecrets } from './secrets.ts';

export interface DeploymentOptions {
  readonly table: string;
  /** The DNS name that machines use to reach the control API. */
  readonly name: string;
  /** The names or ARNs of the two secrets. */
  readonly secrets: { readonly admin: string; readonly identity: string };
  readonly onError: (message: string) => void;
}

export interface Deployment extends Identity {
  readonly store: DynamoDbStore;
  readonly adminToken: string;
  readonly tokenSecrets: TokenSecrets;
  close(): Promise<void>;
}

/** A change of a token waits for a read of the admin's secret that is under way. */
const SECRET_TIMEOUT_MS = 10_000;

/** Rejects if a secret is invalid or cannot be read. */
export async function openDeployment(host: Host, options: DeploymentOptions): Promise<Deployment> {
  const { table, name, secrets, onError } = options;
  const secretsManager = new SecretsManagerClient({
    requestHandler: { requestTimeout: SECRET_TIMEOUT_MS, throwOnRequestTimeout: true },
  });
  const { adminToken, seed } = await readSecrets(secretsManager, secrets);
  const identity = await identityOf(seed, name);
  const client = createDynamoDbClient();
  const store = new DynamoDbStore({ host, client }, { table, onError });
  return {
    ...identity,
    store,
    adminToken,
    tokenSecrets: adminSecret(secretsManager, secrets.admin),
    async close() {
      await store.close();
      client.destroy();
      secretsManager.destroy();
    },
  };
}
