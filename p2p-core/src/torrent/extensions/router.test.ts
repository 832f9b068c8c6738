import { expect, test } from 'vitest';
import { decodeExtensionHandshake } from '../../wire/extension-messages.ts';
import type { Extension, ExtensionContext, ExtensionPeer } from './extension.ts';
import { ExtensionRouter } from './router.ts';

test('a later handshake changes only the ids that it lists', () => {
  const extensions = ['a', 'b'].map(
    (name): Extension => ({
      name,
      start: ({ send }) => ({ onHandshake: (peer) => send(peer, new Uint8Array()), onMessage() {} }),
    }),
  );
  const router = new ExtensionRouter(extensions, {} as ExtensionContext);
  const peer = {} as ExtensionPeer;
  const idsAfter = (text: string) => {
    const used: number[] = [];
    router.onHandshake(peer, decodeExtensionHandshake(Buffer.from(text))!, (id) => used.push(id));
    return used;
  };
  expect(idsAfter('d1:md1:ai3eee')).toEqual([3]);
  expect(idsAfter('d1:md1:bi4eee')).toEqual([3, 4]);
  expect(idsAfter('d13:metadata_sizei9ee')).toEqual([3, 4]);
  expect(idsAfter('d1:md1:ai0e1:bi5eee')).toEqual([5]);
});
