/** Opens the deployment's DynamoDB table, which holds the control API's store and the launch rows. */
import { createDynamoDbClient, DynamoDbStore, MemoryStore } from '@skep/control-api/stores';
import type { Host } from '@skep/host';
import { LaunchAgreements } from './launches/agreement.ts';

export function deploymentTable(host: Host, table: string) {
  const store = new DynamoDbStore({ host, client: createDynamoDbClient() }, { table });
  return { store, agreements: new LaunchAgreements({ store }) };
}

/** If somebody has deleted the table, returns empty rows that last for one call. No launch can begin without the table, so a teardown needs none. */
export async function orWithoutTable(agreements: LaunchAgreements): Promise<LaunchAgreements> {
  try {
    await agreements.isClosed();
    return agreements;
  } catch (error) {
    if (Object((error as Error).cause).name !== 'ResourceNotFoundException') throw error;
    return new LaunchAgreements({ store: new MemoryStore() });
  }
}
