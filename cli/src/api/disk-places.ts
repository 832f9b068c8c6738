/**
 * Remembers on which runners the user's stopped control APIs have left disks. Only the runners record the disks. This tells
 * `skep disks` where to look, and keeps `skep up` from starting a cluster empty on another runner.
 */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { readRecord, writePrivately } from '../basics/private-files.ts';
import { RunnerChoice } from './runner-choice.ts';

const file = (directory: string) => join(directory, 'disk-places.json');

/** Whether two control APIs with these settings have the same disks. */
export function isSamePlace(one: RunnerChoice, other: RunnerChoice | undefined): boolean {
  const placeOf = ({ name, dockerHost, kubernetes }: RunnerChoice) => [name, dockerHost, kubernetes];
  return other !== undefined && isDeepStrictEqual(placeOf(one), placeOf(other));
}

/** Always has the process runner, whose disks are in the state directory itself. */
export function readDiskPlaces(directory: string): RunnerChoice[] {
  const remedy =
    'Delete it. Then name the runner of your disks with --runner, because Skep will not know it.';
  const places = readRecord(file(directory), z.array(RunnerChoice), remedy) ?? [];
  return [{ name: 'process' }, ...places.filter(({ name }) => name !== 'process')];
}

export function recordDiskPlace(directory: string, place: RunnerChoice, hasDisks: boolean): void {
  const others = readDiskPlaces(directory).filter((each) => !isSamePlace(each, place));
  const isKnown = others.length < readDiskPlaces(directory).length;
  if (place.name !== 'process' && (hasDisks || isKnown))
    writePrivately(file(directory), JSON.stringify(hasDisks ? [...others, place] : others));
}
