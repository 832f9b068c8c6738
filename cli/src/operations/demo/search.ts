/** The demo's last step: an index node loses its machine and its disk, and the replacement answers a search. */
import { type ApiClient, formatMachineId } from '@skep/contract';

/** The `search` field of --json. Times are milliseconds since the kill. */
export interface DemoSearch {
  readonly query: string;
  /** Machines, as slot@generation. */
  readonly killed: string;
  readonly answeredBy: string;
  readonly redeployedMs: number;
  readonly foundMs: number;
  readonly magnet: string;
}

export interface SearchStepParts {
  readonly api: ApiClient;
  now(): number;
  /** Repeats `check` until it returns a value. Rejects after a timeout. */
  poll<T>(awaited: string, check: () => Promise<T | undefined>): Promise<T>;
  print(text: string): void;
  printStep(what: string, afterMs: number, how: string): void;
}

const SLOT = 'index-1';

/** Skips the step and resolves with undefined if the torrent's name has no word to search for. */
export async function searchThroughReplacement(
  { api, now, poll, print, printStep }: SearchStepParts,
  { cluster, name, infoHash }: { cluster: string; name: string; infoHash: string },
): Promise<DemoSearch | undefined> {
  const query = /[\p{L}\p{N}]{1,30}/u.exec(name)?.[0];
  if (query === undefined) {
    print('Skipping the search, because the name of the content has no letters or digits');
    return undefined;
  }
  const params = { cluster };
  const current = async () => (await api.listNodes({ params })).find((node) => node.slot === SLOT);
  const find = () =>
    poll(`${SLOT} to find "${query}"`, async () => {
      const { results, answeredBy } = await api.search({ params, query: { q: query, node: SLOT } });
      const result = results.find((each) => each.infoHash === infoHash);
      return result && { answeredBy, magnet: result.magnet };
    });

  const { answeredBy: killed } = await find();
  print(`A search for "${query}" finds the torrent. Killing ${SLOT} and erasing its disk`);
  const killedAtMs = now();
  await poll(`the control API to kill ${SLOT}`, async () => {
    // Check the generation, so that a retry after a lost response does not kill the replacement.
    if ((await current())?.generation === killed.generation)
      await api.injectFault({ params, body: { kind: 'restart', nodes: [SLOT], disk: 'lose' } });
    return true;
  });
  const { generation } = await poll(`the redeployment of ${SLOT}`, async () => {
    const node = await current();
    return node?.state === 'serving' && node.generation > killed.generation ? node : undefined;
  });
  const redeployedMs = Math.round(now() - killedAtMs);
  printStep('redeployed', redeployedMs, `${SLOT} is serving again as generation ${generation}`);
  const { answeredBy, magnet } = await find();
  const foundMs = Math.round(now() - killedAtMs);
  printStep('first search', foundMs, `found the torrent through the new ${SLOT}`);
  return {
    query,
    killed: formatMachineId(killed),
    answeredBy: formatMachineId(answeredBy),
    redeployedMs,
    foundMs,
    magnet,
  };
}
