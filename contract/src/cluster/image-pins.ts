/**
 * A tag can move, so each version of a spec has a *pin* for the `image` of each group: a name for that image which cannot move. Machines
 * get only the pin. It is stored beside the spec, which stays as it was declared.
 */
import * as z from 'zod';

const ImagePin = z.object({
  /** The name with a digest, or the id of a local image. */
  image: z.string(),
  /** Set if machines have started before the pin was known. Those from before this time have the image under its declared name. */
  adoptedAtMs: z.number().optional(),
});
export type ImagePin = z.infer<typeof ImagePin>;

/** By the declared name. An image has no pin until the runner or a node has told it. */
export type ImagePins = Readonly<Record<string, ImagePin>>;

/** By version of the spec. */
export const PinsByVersion = z.record(z.string(), z.record(z.string(), ImagePin));
export type PinsByVersion = z.infer<typeof PinsByVersion>;

/** Whether a name cannot move: it is an id, has a digest, or has the tag of a CDK asset. */
export const isFixedImage = (image: string): boolean => /:[0-9a-f]{64}$/.test(image);

export const pinOf = (pins: ImagePins | undefined, image: string | undefined): ImagePin | undefined =>
  pins && image !== undefined && Object.hasOwn(pins, image) ? pins[image] : undefined;

/** The name without its tag and its digest. */
export const repositoryOf = (image: string): string => image.replace(/@.*/, '').replace(/:[^/:]*$/, '');

/** Container runtimes write `redis` as `docker.io/library/redis`. */
export const withoutDockerHub = (image: string): string => image.replace(/^docker\.io\/(library\/)?/, '');

/** One image can have pins in several repositories. */
export const isSameImage = (one: string, other: string): boolean => contentOf(one) === contentOf(other);

const contentOf = (image: string) => image.replace(/^.*@/, '');

type WithImages = {
  readonly groups?: Readonly<Record<string, { readonly image?: string | undefined }>> | undefined;
};

/** The declared images that need a pin. A `build` needs none, because its image is named after its content. */
export function movableImagesOf({ groups = {} }: WithImages): string[] {
  const images = Object.values(groups).flatMap(({ image }) => image ?? []);
  return [...new Set(images)].filter((image) => !isFixedImage(image));
}

/** The images that have a pin in both, and not the same one. */
export function movedImages(before: ImagePins | undefined, after: ImagePins = {}): string[] {
  return Object.keys(after).filter(
    (name) => (pinOf(before, name) ?? after[name]!).image !== after[name]!.image,
  );
}

export function describeMove(name: string, { image }: ImagePin): string {
  return `The tag ${name} now stands for another image (${/sha256:([0-9a-f]{12})/.exec(image)?.[1] ?? image}).`;
}

/** `provenImages` is that of a plan. */
export function describeWaysBack(provenImages: Readonly<Record<string, string>> = {}): string[] {
  return Object.entries(provenImages).map(
    ([name, image]) => `To go back to the last image of ${name} that has worked, write \`image: ${image}\`.`,
  );
}
