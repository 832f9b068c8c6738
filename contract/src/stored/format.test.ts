import { describe, expect, it } from 'vitest';
import * as z from 'zod';
import { parseStored, readStored } from './format.ts';
import { unknownFieldsOf } from './unknown-fields.ts';

const Pet = z.strictObject({
  name: z.string(),
  home: z.union([z.strictObject({ street: z.string() }), z.strictObject({ boat: z.string() })]),
  toys: z.array(z.strictObject({ kind: z.string() })).default([]),
});
const format = {
  schema: Pet,
  version: 3,
  migrations: {
    1: ({ title, ...rest }: Record<string, unknown>) => ({ ...rest, name: title }),
    2: ({ street, ...rest }: Record<string, unknown>) => ({ ...rest, home: { street } }),
  },
  remedy: 'Ask the vet.',
};
const rex = { name: 'Rex', home: { street: 'Elm' }, toys: [] };

describe('readStored', () => {
  it.each([
    { title: 'Rex', street: 'Elm' },
    { format: 2, name: 'Rex', street: 'Elm' },
    { format: '3', ...rex },
  ])('applies the migrations from the version of %j', (stored) => {
    expect(readStored(format, stored, 'pet.json')).toEqual(rex);
  });

  it('ignores unknown fields at any depth, and leaves the input as it is', () => {
    const stored = {
      ...rex,
      format: 3,
      age: 2,
      home: { boat: 'Ark', deck: 1 },
      toys: [{ kind: 'ball', size: 1 }],
    };
    const before = structuredClone(stored);
    expect(readStored(format, stored, 'pet.json')).toEqual({
      name: 'Rex',
      home: { boat: 'Ark' },
      toys: [{ kind: 'ball' }],
    });
    expect(stored).toEqual(before);
  });

  it.each([
    ['{"format":4}', 'newer-format', /^pet.json has the format 4, .* up to 3\. .* Use the newer version/],
    ['{"format":3,"name":1}', 'damaged', /^pet.json is damaged \(name: .*\)\. .* Ask the vet\.$/],
    ['{"format":"x"}', 'damaged', /its format is not a number/],
    ['{"format":0}', 'damaged', /never written the format 0/],
    ['{"format":3,', 'damaged', /it is not JSON/],
    ['', 'damaged', /it is not JSON/],
    ['null', 'damaged', /is damaged/],
  ])('refuses %j', (text, code, message) => {
    expect(() => parseStored(format, text, 'pet.json')).toThrow(
      expect.objectContaining({ code, message: expect.stringMatching(message) }),
    );
  });
});

describe('unknownFieldsOf', () => {
  const stored = { name: 'Rex', age: 2, home: { street: 'Elm', floor: 3 } };
  const keep = unknownFieldsOf(stored, rex)!;

  it('finds none if the schema has only added defaults', () => {
    expect(unknownFieldsOf({ name: 'Rex', home: rex.home }, rex)).toBeUndefined();
  });

  it('keeps them when other fields change', () => {
    expect(keep({ ...rex, name: 'Max' })).toEqual({ ...stored, name: 'Max', toys: [] });
  });

  it('drops those inside a field that has got a new value', () => {
    expect(keep({ ...rex, home: { boat: 'Ark' } })).toEqual({ ...rex, age: 2, home: { boat: 'Ark' } });
  });
});
