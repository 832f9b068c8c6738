/** Finds out where the program of an image keeps its data. */
import type { Programs } from './programs.ts';

const BUSYBOX = '/.skep/busybox';
/** The launcher lists the image's `VOLUME`s in SKEP_VOLUMES, with colons between them. */
const FIND_DATA = `has() { ${BUSYBOX} find "$@" ! -type d -print -quit 2>/dev/null | read -r _; }
has "$1" && { echo "$1"; exit; }
${BUSYBOX} touch -d "@$3" "$2" || exit
IFS=:
for volume in $SKEP_VOLUMES; do
  has "$volume" '(' -path "$4" -o -path "$5" ')' -prune -o -newer "$2" && { echo "$volume"; exit; }
done
exit 0`;

/**
 * Returns `dataFolder` if that has a file, or else a `VOLUME` of the image with a file that has changed since the Unix time `sinceMs`.
 * The two `ignored` folders are Skep's own, and may lie inside a `VOLUME`. The first one must be writable.
 * Rejects if the search cannot run in the image.
 */
export async function findData(
  programs: Programs,
  {
    dataFolder,
    sinceMs,
    ignored,
    container,
  }: {
    dataFolder: string;
    sinceMs: number;
    ignored: readonly [string, string];
    container?: string | undefined;
  },
): Promise<string | undefined> {
  // BusyBox compares whole seconds, so it would miss a file from the same second as its reference.
  const reference = [`${ignored[0]}/before-start`, `${Math.floor(sinceMs / 1_000) - 1}`];
  const args = ['sh', '-c', FIND_DATA, 'sh', dataFolder, ...reference, ...ignored];
  const search = await programs.start({ command: BUSYBOX, args, directory: '/', container });
  if ((await search.exited).code !== 0) throw new Error(`The search has failed: ${search.output()}`);
  return search.output().trim() || undefined;
}
