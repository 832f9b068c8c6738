/** The images that a cluster may still need for a new machine, and those of them that have vanished. */
import { type ClusterView, isFixedImage } from '@skep/contract';
import type { KeptImages } from '../../ports/launcher.ts';
import { type ClusterState, type Decided, put, storedSpecs } from '../state/decision.ts';
import { declaredSpec, templateOf } from '../state/groups.ts';
import type { SlotRow } from '../state/rows.ts';
import { slotsOf } from './differences.ts';

/** The images of all stored versions, because a rollback can bring each of them back. */
export function imagesToKeep(state: ClusterState): KeptImages {
  const pins = Object.values(state.about.imagePins ?? {}).flatMap((each) => Object.values(each));
  const groups = storedSpecs(state).flatMap((spec) => Object.values(declaredSpec(spec).groups ?? {}));
  return {
    pinned: [...new Set(pins.map(({ image }) => image))],
    declared: [...new Set(groups.flatMap(({ image }) => image ?? []))].filter(isFixedImage),
  };
}

/** By an image whose name cannot move, the slots that would get it from healing. */
export function slotsByImage(state: ClusterState): Map<string, SlotRow[]> {
  const slots = new Map<string, SlotRow[]>();
  for (const row of state.slots.values()) {
    const { launch, machine } = templateOf(state, row);
    const image = launch.pin?.image ?? machine.image;
    if (image === undefined || !isFixedImage(image)) continue;
    if (!slots.has(image)) slots.set(image, []);
    slots.get(image)!.push(row);
  }
  return slots;
}

/** Leaves out the images that no slot needs any more. */
export function missingImagesOf(state: ClusterState): NonNullable<ClusterView['missingImages']> {
  const { missingImages } = state.about;
  if (missingImages === undefined) return [];
  return [...slotsByImage(state)]
    .filter(([image]) => missingImages.includes(image))
    .map(([image, slots]) => ({ image, slots: slotsOf(slots) }));
}

export function decideMissingImages({ about }: ClusterState, images: readonly string[]): Decided<undefined> {
  const { missingImages: before = [], ...rest } = about;
  if (String(before) === String(images)) return { answer: undefined };
  const next = images.length > 0 ? { ...rest, missingImages: images } : rest;
  return { answer: undefined, changes: [put.about(next)] };
}
