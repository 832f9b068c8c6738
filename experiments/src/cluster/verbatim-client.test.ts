import type { ApiClient } from '@skep/contract';
import { KnownSecrets } from '@skep/contract/cluster/known-secrets';
import { expect, it, vi } from 'vitest';
import { followingSecrets, verbatimClient } from './verbatim-client.ts';

const params = { cluster: 'run', slot: 'db-1' };

it.each(['getCluster', 'listEvents', 'nodeLogs'] as const)(
  '%s returns the exact text, but only when its secrets are known',
  async (name) => {
    const listKnownSecrets = vi
      .fn()
      .mockResolvedValueOnce({
        version: '1',
        secrets: [{ kind: 'secret', name: 'key', value: btoa('plum') }],
      })
      .mockRejectedValue(new Error('unreachable'));
    const read = async ({ isVerbatim }: { isVerbatim?: boolean }) => (isVerbatim ? 'plum' : 'masked');
    const known = new KnownSecrets();
    const api = followingSecrets(
      verbatimClient({ [name]: read, listKnownSecrets } as unknown as ApiClient),
      known,
    );
    expect([await api[name]({ params }), known.hide('plum')]).toEqual(['plum', '[secret key]']);
    await expect(api[name]({ params })).rejects.toThrow('unreachable');
    expect(listKnownSecrets.mock.lastCall).toMatchObject([{ query: { version: '1' } }]);
  },
);
