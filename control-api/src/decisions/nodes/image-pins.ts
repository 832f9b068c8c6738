/** Chooses the image for which each tag of a spec stands. contract/src/cluster/image-pins.ts says what a pin is. */
import {
  type ClusterPlan,
  type Declaration,
  describeWaysBack,
  type ImagePin,
  type ImagePins,
  isSameImage,
  movableImagesOf,
  movedImages,
  type NodeTemplate,
  pinOf,
  specChanges,
} from '@skep/contract';
import { type ClusterState, currentMachine, type Decided, put } from '../state/decision.ts';
import { declaredSpec, templateOf } from '../state/groups.ts';
import type { AboutRow, MachineRow } from '../state/rows.ts';

/** By the declared name: what the runner says that a tag stands for now, or why it cannot tell. */
export type Resolutions = ReadonlyMap<string, { readonly image: string } | { readonly problem: string }>;

/** The pins of a new cluster. */
export function firstPins(resolutions: Resolutions): AboutRow['imagePins'] {
  const known = [...resolutions].flatMap(([name, result]) => ('image' in result ? [[name, result]] : []));
  return known.length > 0 ? { 1: Object.fromEntries(known) } : undefined;
}

/** The latest version of the spec whose update has succeeded, if that is known. */
export function provenVersionOf({ about, update }: ClusterState): number | undefined {
  return (update?.state ?? 'complete') === 'complete' ? about.specVersion : about.provenVersion;
}

/** The version of the spec to which this request goes back. One that has failed is no way back. */
function versionToRestore(
  { about, earlierSpecs }: ClusterState,
  { spec, isRollback }: Declaration,
): number | undefined {
  if (isRollback) return about.deployment?.fromVersion;
  const proven = earlierSpecs.get(String(about.provenVersion));
  const isProven = proven !== undefined && specChanges(declaredSpec(proven), spec).length === 0;
  return isProven && specChanges(declaredSpec(about.spec), spec).length > 0 ? about.provenVersion : undefined;
}

/** Returns the pins for a spec that replaces the stored one, and their fields of its plan. */
export function choosePins(
  state: ClusterState,
  declaration: Declaration,
  resolutions: Resolutions,
  now: number,
): { readonly pins: ImagePins } & Pick<ClusterPlan, 'notes' | 'provenImages'> {
  const { imagePins = {}, specVersion, spec } = state.about;
  const restored = imagePins[versionToRestore(state, declaration) ?? ''];
  const inUse = movableImagesOf(declaredSpec(spec));
  const pins = new Map<string, ImagePin>();
  const notes: string[] = [];
  for (const name of movableImagesOf(declaration.spec)) {
    const earlier = pinOf(restored, name);
    const present = pinOf(imagePins[specVersion], name);
    // A stack also applies its spec for an upgrade of Skep or a new expiry, and its diff shows no moved tag.
    const followsTag = declaration.declaredAtMs === undefined || present === undefined;
    const result = followsTag ? resolutions.get(name) : undefined;
    const found = result && 'image' in result ? result.image : undefined;
    if (earlier !== undefined) {
      pins.set(name, earlier);
      if (found !== undefined && !isSameImage(found, earlier.image))
        notes.push(
          `This spec has worked before, so ${name} gets the image that it had then. To follow that tag, apply the spec once more.`,
        );
    } else if (present !== undefined && isSameImage(found ?? present.image, present.image)) {
      pins.set(name, present);
      if (result && 'problem' in result)
        notes.push(
          `Skep cannot tell whether the tag ${name} has moved, so it keeps ${present.image}. ${result.problem}`,
        );
    } else if (found !== undefined) {
      const runsByName = present === undefined && inUse.includes(name);
      pins.set(name, { image: found, ...(runsByName && { adoptedAtMs: now }) });
    }
  }
  const chosen = Object.fromEntries(pins);
  const proven = imagePins[provenVersionOf(state) ?? ''];
  const waysBack = movedImages(proven, chosen).map((name) => [name, proven![name]!.image]);
  const provenImages = waysBack.length > 0 ? Object.fromEntries(waysBack) : undefined;
  return { pins: chosen, provenImages, notes: [...notes, ...describeWaysBack(provenImages)] };
}

/** The pins after a spec has become the version `specVersion`. Those of a version end with its spec. */
export function withPins(
  { about, earlierSpecs }: ClusterState,
  specVersion: number,
  pins: ImagePins,
): AboutRow['imagePins'] {
  const isStored = (version: string) => earlierSpecs.has(version) || version === String(about.specVersion);
  const kept = Object.entries(about.imagePins ?? {}).filter(([version]) => isStored(version));
  return kept.length + Object.keys(pins).length > 0
    ? { ...Object.fromEntries(kept), [specVersion]: pins }
    : undefined;
}

export interface UnpinnedImage {
  readonly specVersion: number;
  readonly name: string;
  /** The machines that run it, the oldest first. A tag moves forward, so a later one may have a newer image. */
  readonly machines: readonly MachineRow[];
}

/** The images that machines run without a pin. The store is older than the pins, or only the nodes can reach the registry. */
export function unpinnedImages(state: ClusterState): UnpinnedImage[] {
  const versions = new Map([...state.earlierSpecs, [String(state.about.specVersion), state.about.spec]]);
  return [...versions].flatMap(([version, spec]) =>
    movableImagesOf(declaredSpec(spec))
      .filter((name) => pinOf(state.about.imagePins?.[version], name) === undefined)
      .map((name) => {
        const specVersion = Number(version);
        const machines = [...state.slots.values()]
          .filter(
            (slot) => slot.specVersion === specVersion && templateOf(state, slot).machine.image === name,
          )
          .map((slot) => currentMachine(state, slot))
          .filter(({ revision }) => revision !== undefined)
          .sort((one, other) => one.sinceMs - other.sinceMs);
        return { specVersion, name, machines };
      }),
  );
}

/** Makes the image that a machine runs the pin of its version, unless that has got one meanwhile. */
export function decideAdoptImage(
  { about }: ClusterState,
  { specVersion, name }: UnpinnedImage,
  image: string,
  now: number,
): Decided<undefined> {
  const pins = about.imagePins?.[specVersion];
  if (pinOf(pins, name) !== undefined) return { answer: undefined };
  const imagePins = {
    ...about.imagePins,
    [specVersion]: { ...pins, [name]: { image, adoptedAtMs: now } },
  };
  return { answer: undefined, changes: [put.about({ ...about, imagePins })] };
}

/** The image for the launch of a machine. A repeated launch must ask for the same as the first one, which may have had no pin. */
export function imageToLaunch(
  { machine, launch: { pin } }: NodeTemplate,
  { sinceMs }: MachineRow,
): string | undefined {
  return pin !== undefined && sinceMs >= (pin.adoptedAtMs ?? 0) ? pin.image : machine.image;
}

/** The name under which a machine has or gets the image of a template. With another name, its agent would change the container. */
export function imageFor(
  { machine, launch: { pin } }: NodeTemplate,
  { revision }: MachineRow,
): string | undefined {
  const runsByName = pin?.adoptedAtMs !== undefined && revision?.groupImage === machine.image;
  return pin === undefined || runsByName ? machine.image : pin.image;
}
