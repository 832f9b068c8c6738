/** Reads and damages the table of the only stack in an emulated account. */
import {
  DeleteItemCommand,
  DeleteTableCommand,
  DescribeTableCommand,
  DynamoDBClient,
  ListTablesCommand,
  paginateScan,
} from '@aws-sdk/client-dynamodb';
import { clientOf, type EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';

export async function openTable(user: EmulatedUser) {
  const client = new DynamoDBClient(clientOf(user));
  const [TableName] = (await client.send(new ListTablesCommand({}))).TableNames!;
  const rows = async () =>
    (await Array.fromAsync(paginateScan({ client }, { TableName }))).flatMap(({ Items = [] }) => Items);
  return {
    rows,
    async empty(): Promise<void> {
      const { Table } = await client.send(new DescribeTableCommand({ TableName }));
      const names = Table!.KeySchema!.map(({ AttributeName }) => AttributeName!);
      for (const row of await rows()) {
        const Key = Object.fromEntries(names.map((name) => [name, row[name]!]));
        await client.send(new DeleteItemCommand({ TableName, Key }));
      }
    },
    delete: () => client.send(new DeleteTableCommand({ TableName })),
  };
}
