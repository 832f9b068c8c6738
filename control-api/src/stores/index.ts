/** Implementations of `Store` and `Journal`. */

export { DynamoDbStore } from './dynamodb.ts';
export { createDynamoDbClient } from './dynamodb-client.ts';
export { MemoryStore } from './memory.ts';
