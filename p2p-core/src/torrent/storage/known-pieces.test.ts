import type { FileStat } from '@skep/host';
import { describe, expect, test } from 'vitest';
import { Bitfield } from '../bitfield.ts';
import { matchingBytesOf, placeFiles } from './file-places.ts';
import type { FileRecord } from './file-state.ts';
import { classifyFiles, knownPieces } from './known-pieces.ts';

/** Pieces have 10 bytes. Piece 0 is in `a`; piece 1 spans `a`, the padding and `b`; 2 and 3 are in `b`. */
const info = {
  pieceLength: 10,
  pieceCount: 4,
  files: [
    { path: 'a', length: 15 },
    { path: 'none', length: 0 },
    { path: '.pad', length: 2, isPadding: true as const },
    { path: 'b', length: 20 },
  ],
};
const places = placeFiles(info);
const file = (sizeBytes: number, identity: string): FileStat => ({
  kind: 'file',
  sizeBytes,
  modifiedMs: 0,
  isExecutable: false,
  identity,
});
const whole = [file(15, 'a:1'), file(0, 'none:1'), undefined, file(20, 'b:1')];
const have = (...pieces: number[]) => {
  const field = new Bitfield(4);
  for (const piece of pieces) field.set(piece);
  return field;
};
const with3 = (b: FileStat | undefined) => [...whole.slice(0, 3), b];
const onDisk = (stats: (FileStat | undefined)[]) =>
  places.map((place) => ({ ...place, stat: stats[place.index] }));
/** The records of files with these identities, in the torrent's order. */
function records(identities: (string | undefined)[] = []): Map<string, FileRecord> {
  const files = new Map<string, FileRecord>();
  for (const { index, path } of places) {
    const identity = identities[index];
    if (identity !== undefined)
      files.set(path, identity === 'missing' ? { kind: 'missing' } : { kind: 'synced', identity });
  }
  return files;
}

test('padding is not listed as a file, but shifts later offsets', () => {
  expect(
    places.map(({ index, start, firstPiece, endPiece }) => [index, start, firstPiece, endPiece]),
  ).toEqual([
    [0, 0, 0, 2],
    [1, 15, 1, 1],
    [3, 17, 1, 4],
  ]);
});

describe('with recorded identities', () => {
  const recorded = { have: have(0, 1, 2), files: records(['a:1', 'none:1', 'missing', 'b:1']) };
  const check = (b: FileStat | undefined) => knownPieces(onDisk(with3(b)), info, recorded);

  test('recorded pieces of unchanged files are trusted', () => {
    expect(check(file(20, 'b:1'))).toEqual({ known: [0, 1, 2], unverified: [] });
  });

  test('pieces are hashed if the file system does not reveal every write', () => {
    expect(check({ ...file(20, 'b:1'), hidesWrites: true })).toEqual({ known: [0], unverified: [1, 2, 3] });
  });

  test('only the pieces of a changed file are hashed', () => {
    expect(check(file(20, 'b:2'))).toEqual({ known: [0], unverified: [1, 2, 3] });
  });

  test('pieces beyond the end of a short file are skipped', () => {
    expect(check(file(15, 'b:2'))).toEqual({ known: [0], unverified: [1, 2] });
    expect(check(undefined)).toEqual({ known: [0], unverified: [] });
  });
});

test('an identity without an inode is not trusted', () => {
  const recorded = { have: have(0, 1, 2, 3), files: records(['a:1', 'none:1', 'missing', ':1']) };
  expect(knownPieces(onDisk(with3(file(20, ':1'))), info, recorded)).toEqual({
    known: [0],
    unverified: [1, 2, 3],
  });
});

test('without a resume state, all pieces in existing files are hashed', () => {
  expect(knownPieces(onDisk(whole), info, undefined)).toEqual({ known: [], unverified: [0, 1, 2, 3] });
  expect(knownPieces(onDisk(with3(undefined)), info, undefined)).toEqual({ known: [], unverified: [0] });
});

test('a piece that contains only padding is hashed', () => {
  const padded = {
    ...info,
    pieceCount: 5,
    files: [...info.files, { path: '.pad', length: 13, isPadding: true as const }],
  };
  expect(knownPieces(onDisk([]), padded, undefined)).toEqual({ known: [], unverified: [4] });
});

describe('existing files', () => {
  /** Classifies the files as if all their pieces were hashed, and only those in `valid` matched. */
  const classify = (b: FileStat | undefined, valid: number[], identities?: string[]) => {
    const files = onDisk(with3(b));
    const { unverified: hashed } = knownPieces(files, info, undefined);
    const pieces = { have: have(...valid), hashed: new Set(hashed), pieceLength: 10 };
    const { foreign, unverified, changed } = classifyFiles(files, pieces, ({ path }) =>
      records(identities).get(path),
    );
    return [
      foreign.map((each) => [each.path, matchingBytesOf(each, pieces.have, 10)]),
      unverified.map(({ path }) => path),
      ...changed.map(({ path }) => path),
    ];
  };

  test('complete files are accepted', () => {
    expect(classify(file(20, 'b:1'), [0, 1, 2, 3])).toEqual([[], []]);
  });

  test('files that differ, or are longer, are foreign', () => {
    expect(classify(file(20, 'b:1'), [0, 1, 3])).toEqual([[['b', 10]], []]);
    expect(classify(file(21, 'b:1'), [0, 1, 2, 3])).toEqual([[['b', 20]], []]);
    expect(classify(file(20, 'b:1'), [])[0]).toEqual([
      ['a', 0],
      ['b', 0],
    ]);
  });

  test('a corrupt shared piece is blamed on the file that has the wrong size', () => {
    expect(classify(file(21, 'b:1'), [0, 3])).toEqual([[['b', 7]], ['a']]);
  });

  test('a corrupt piece is not blamed on a file that shares it with an unfinished file', () => {
    const files = [file(15, 'a:1'), undefined, undefined, file(20, 'b:1')];
    const pieces = { have: have(0), hashed: new Set([0, 1]), pieceLength: 10 };
    const saved = records([undefined, 'missing', 'missing', 'b:1']);
    const { foreign, unverified } = classifyFiles(onDisk(files), pieces, ({ path }) => saved.get(path));
    expect([foreign, unverified.map(({ path }) => path)]).toEqual([[], ['a']]);
  });

  test('a file that matches but cannot be fully checked is unverified', () => {
    // Piece 1 also overlaps `b`, which is missing.
    expect(classify(undefined, [0])).toEqual([[], ['a']]);
    expect(classify(undefined, [])).toEqual([[['a', 0]], []]);
  });

  test('an empty file belongs to Skep only if the resume state lists it', () => {
    expect(classify(file(0, 'b:1'), [0])).toEqual([[['b', 0]], ['a']]);
    expect(classify(file(0, 'b:1'), [0], ['a:1', 'none:1', 'missing', 'missing'])).toEqual([[], []]);
  });

  test('a listed file belongs to Skep unless it is too long, or was replaced and has no valid piece', () => {
    const listed = (b: string) => ['a:1', 'none:1', 'missing', b];
    expect(classify(file(20, 'b:1'), [0], listed('b:1'))).toEqual([[], []]);
    expect(classify(file(20, 'c:1'), [0, 3], listed('b:1'))).toEqual([[], [], 'b']);
    // A file with the same inode belongs to Skep, whether or not the resume state recorded a piece of it.
    expect(classify(file(20, 'b:2'), [0], listed('b:1'))).toEqual([[], [], 'b']);
    for (const [size, identity, before] of [
      [20, 'c:1', 'b:1'],
      [25, 'b:2', 'b:1'],
      [20, 'c:1', 'missing'],
    ] as const)
      expect(classify(file(size, identity), [0], listed(before))).toEqual([[['b', 0]], []]);
  });
});
