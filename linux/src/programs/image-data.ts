/** The data of a program with an image. It is in `SKEP_DATA`, and in the folders of the image's `VOLUME`s beside that. */
import { BUSYBOX, TOOLS_DIRECTORY, VOLUMES_FOLDER } from './container-layout.ts';
import type { Programs } from './programs.ts';

interface DataPlace {
  /** `SKEP_DATA`. */
  readonly directory: string;
  readonly container?: string | undefined;
}

const rootOf = ({ directory }: DataPlace) => directory.replace(/\/[^/]+$/, '');

/** Resolves with the output. Rejects if the command fails. */
async function busybox(programs: Programs, place: DataPlace, args: string[]): Promise<string> {
  const command = await programs.start({ ...place, command: BUSYBOX, args });
  if ((await command.exited).code !== 0) throw new Error(command.output());
  return command.output();
}

/** Whether any of these folders has a file. Rejects if the search cannot run in the image. */
export async function hasData(programs: Programs, place: DataPlace): Promise<boolean> {
  const search = 'find "$@" ! -type d -print -quit 2>/dev/null; true';
  const folders = [place.directory, `${rootOf(place)}/${VOLUMES_FOLDER}`];
  return (await busybox(programs, place, ['sh', '-c', search, 'sh', ...folders])) !== '';
}

/** Leaves each `VOLUME` as a new disk has it. Resolves with whether that has deleted or changed a file. */
export async function resetVolumes(programs: Programs, place: DataPlace): Promise<boolean> {
  return (
    (await busybox(programs, place, ['sh', `${TOOLS_DIRECTORY}/volumes.sh`, 'reset', rootOf(place)])) !== ''
  );
}
