/** The state and secrets of a deployment on AWS. The control API and the watchdog function share them. */
import { SecretsManagerClient } from '@aws-sdk/client-secrets-manager';
import type { Host } from '@skep/host';
import { DynamoDbStore } from '../stores/dynamodb.ts';
import { createDynamoDbClient } from '../stores/dynamodb-client.ts';
import { type Identity, identityOf } from './identity.ts';
import { readSecrets } from './secrets.ts';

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
  close(): Promise<void>;
}

/** Rejects if a secret is invalid or cannot be read. */
export async function openDeployment(host: Host, options: DeploymentOptions): Promise<Deployment> {
  const { table, name, secrets, onError } = options;
  const { adminToken, seed } = await readSecrets(new SecretsManagerClient(), secrets);
  const identity = await identityOf(seed, name);
  const client = createDynamoDbClient();
  const store = new DynamoDbStore({ host, client }, { table, onError });
  return {
    ...identity,
    store,
    adminToken,
    async close() {
      await store.close();
      client.destroy();
    },
  };
}
