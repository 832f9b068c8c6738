import type { ListedNode, NodeListParts } from '@skep/contract';
import { expect, it, vi } from 'vitest';
import { type ListSource, NodeLists } from './node-lists.ts';

const node = (number: number): ListedNode => ({
  name: `app-${number}`,
  group: 'app',
  address: `10.0.0.${number}`,
  tags: {},
});

function open() {
  const getNodeList = vi.fn<ListSource['client']['getNodeList']>();
  const lists = new NodeLists();
  const answer = (parts: NodeListParts['parts']) => getNodeList.mockResolvedValueOnce({ parts });
  const get = (version: string) =>
    lists.get(version, { client: { getNodeList }, cluster: 'hive', timeoutMs: 1 });
  return { getNodeList, lists, answer, get };
}

it('fetches a version once for all agents, also for one that asks late', async () => {
  const { getNodeList, answer, get } = open();
  answer([node(1)]);
  answer([node(2)]);
  const [one, other] = await Promise.all([get('a'), get('a')]);
  await get('b');
  expect(other).toBe(one);
  expect(await get('a')).toBe(one);
  expect(getNodeList).toHaveBeenCalledTimes(2);
});

it('asks for the changes again after a lost answer, and remembers the addresses of nodes that left', async () => {
  const { getNodeList, lists, answer, get } = open();
  answer([node(1), node(2)]);
  await get('a');
  getNodeList.mockRejectedValueOnce(new Error('lost'));
  await expect(get('b')).rejects.toThrow('lost');
  answer([{ start: 1, end: 2 }, node(3)]);
  expect((await get('b')).nodes).toEqual([node(2), node(3)]);
  expect(getNodeList.mock.lastCall![0].query).toEqual({ from: 'a' });
  expect(['10.0.0.1', '10.0.0.4'].map((address) => lists.hasListed(address))).toEqual([true, false]);
});

it('changes an address for one agent only', async () => {
  const { answer, get } = open();
  answer([node(1)]);
  const moved = (await get('a')).withAddress('app-1', '192.168.0.2');
  expect(new TextDecoder().decode(moved.json)).toContain('192.168.0.2');
  expect((await get('a')).nodes).toEqual([node(1)]);
});
