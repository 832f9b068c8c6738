/**
 * A DynamoDB client with short timeouts, so that the store retries a lost request instead of waiting for
 * minutes.
 */
import { DynamoDBClient } from '@aws-sdk/client-dynamodb';

const CONNECTION_TIMEOUT = 2_000;
/** This is enough, because DynamoDB completes even a transaction of 100 actions in well under a second. */
const REQUEST_TIMEOUT = 5_000;

/** The SDK reads the region, credentials and endpoint from the environment, unless `settings` has them. */
export function createDynamoDbClient(settings: { region?: string; profile?: string } = {}): DynamoDBClient {
  return new DynamoDBClient({
    ...settings,
    requestHandler: {
      connectionTimeout: CONNECTION_TIMEOUT,
      requestTimeout: REQUEST_TIMEOUT,
      throwOnRequestTimeout: true,
    },
  });
}
