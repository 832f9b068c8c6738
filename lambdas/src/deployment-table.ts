/** Opens the deployment's DynamoDB table, which holds the control API's store and the launch rows. */
import { createDynamoDbClient, DynamoDbStore } from '@skep/control-api/stores';
import type { Host } from '@skep/host';
import { LaunchAgreements } from './launches/agreement.ts';

export function deploymentTable(host: Host, table: string) {
  const store = new DynamoDbStore({ host, client: createDynamoDbClient() }, { table });
  return { store, agreements: new LaunchAgreements({ store }) };
}
