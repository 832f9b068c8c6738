/** A run must judge what its programs have really printed. So it reads the exact texts, and hides the secrets only in its results. */
import type { ApiClient } from '@skep/contract';
import type { KnownSecrets } from '@skep/contract/cluster/known-secrets';

type Method = (input: object) => Promise<unknown>;

/** Returns a client whose answers are not masked. */
export function verbatimClient(api: ApiClient): ApiClient {
  const methods = Object.entries(api as unknown as Record<string, Method>).map(([name, method]) => [
    name,
    (input: object) => method({ ...input, isVerbatim: true }),
  ]);
  return Object.fromEntries(methods);
}

/**
 * Returns a client that adds the cluster's new secrets to `known` before it returns a text of a program. An update, a new
 * node or a changed file can bring them at any time. If the list cannot be read, the call rejects.
 */
export function followingSecrets(api: ApiClient, known: KnownSecrets): ApiClient {
  let version: string | undefined;
  async function learn(cluster: string): Promise<void> {
    const list = await api.listKnownSecrets({ params: { cluster }, query: { version } });
    for (const secret of list.secrets) known.add(secret);
    version = list.version;
  }
  // Both requests go at once, because a second round trip would delay each sample. The control API knows a secret before
  // its node does, and so long before a program can print it.
  const withSecrets =
    <Input extends { params: { cluster: string } }, Answer>(read: (input: Input) => Promise<Answer>) =>
    async (input: Input) => {
      const [answer] = await Promise.all([read(input), learn(input.params.cluster)]);
      return answer;
    };
  return {
    ...api,
    getCluster: withSecrets(api.getCluster),
    listEvents: withSecrets(api.listEvents),
    nodeLogs: withSecrets(api.nodeLogs),
  };
}
