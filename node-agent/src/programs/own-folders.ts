/** Keeps the nodes of one computer from meeting in its folders, and warns of each folder that they still share. */
import type { MachineContext } from '../ports/service.ts';
import type { ListedProgram } from './node-lists.ts';

const NO_NAMESPACES = 'they have no namespaces. Write to $SKEP_DATA';

export class OwnFolders {
  /** The node's overlay of the folder in which its commands start, if it has one. */
  start: string | undefined;
  hasSharedMemory = true;
  readonly #context: MachineContext;
  readonly #warn: (message: string) => void;

  constructor(context: MachineContext, warn: (message: string) => void) {
    this.#context = context;
    this.#warn = warn;
  }

  /** Call this once, before the first command runs. */
  async separate(command: ListedProgram): Promise<void> {
    const { separateFolders, config } = this.#context;
    if (separateFolders === undefined) return;
    const { directory = [], nodes } = command;
    const ofStart = await this.#mountStart(command);
    const reasons = await separateFolders(
      [config.dataDirectory, config.secretsDirectory ?? [], directory].flat(),
    );
    this.hasSharedMemory = reasons['/dev/shm'] === undefined;
    if (nodes.length === 1) return;
    for (const [folder, reason] of Object.entries(reasons))
      this.#warn(
        `The nodes share ${folder}, so a fixed path can connect them despite a fault. That is because ${reason}.`,
      );
    if (ofStart !== undefined)
      this.#warn(
        `The nodes share the folder in which they start, so one can overwrite the files of another. That is because ${ofStart}.`,
      );
  }

  /** Resolves with the reason why the nodes share that folder, unless they are meant to. */
  async #mountStart({ directory, packs }: ListedProgram): Promise<string | undefined> {
    const { startFolder, config } = this.#context;
    if (!config.ownsStartFolder || directory === undefined || packs !== undefined) return undefined;
    if (startFolder === undefined) return NO_NAMESPACES;
    const kept = config.diskDirectory && `${config.diskDirectory}/start-folder`;
    const result = await startFolder.mount({
      folder: directory,
      root: `${config.dataDirectory}/start`,
      kept,
    });
    if ('problem' in result) return result.problem;
    this.start = result.path;
    return undefined;
  }

  /** Call this before each later start of the program, so that it gets the user's present files. */
  async refresh(): Promise<void> {
    if (this.start !== undefined) await this.#context.startFolder!.refresh();
  }
}
