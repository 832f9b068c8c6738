/** This is not in disks.ts, which loads all runners and would slow the start of `skep cp`. */
import { type ApiClient, currentDisks, type Disk } from '@skep/contract';

/** The disks of these nodes, for a question before they lose their data. */
export async function disksOfNodes(
  api: ApiClient,
  cluster: string,
  slots: readonly string[],
): Promise<Disk[]> {
  return currentDisks(await api.listDisks({ query: { cluster } })).filter(({ slot }) => slots.includes(slot));
}
