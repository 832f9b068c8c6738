import { SimWorld } from '@skep/sim';
import { expect, it, vi } from 'vitest';
import { generationOnDisk } from './disk-generation.ts';

it.each(['', '4', '\0\0\0'])(
  'repeats no number after the file has become %j, and names that file',
  async (text) => {
    const world = new SimWorld({ seed: 1 });
    const { files, clock } = world.createHost({ address: '10.0.0.1' });
    const host = { files, clock: { ...clock, wallTime: () => Date.UTC(2027, 0) } };
    const warn = vi.fn();
    const next = (generation: number) =>
      world.complete(generationOnDisk(host, { diskDirectory: '/disk', generation }, warn));
    expect([await next(41), await next(1), warn.mock.calls]).toEqual([41, 42, []]);
    await world.complete(files.writeAtomic('/disk/generation', new TextEncoder().encode(text)));
    expect(await next(1)).toBeGreaterThan(42);
    expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('/disk/generation was damaged'));
  },
);
