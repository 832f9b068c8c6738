/** Finds out whether the kernel has killed a program for its memory. The program's exit shows only a SIGKILL. */
import type { AgentConfig } from '@skep/contract';

/** The count covers other programs too, so only the latest kills matter. A large process needs a moment to end. */
const KEPT_SAMPLES = 3;
/** A shell reports SIGKILL as 137, and so does a program in an image. */
const killEndings = ['SIGKILL', 'exit code 137'];

export class MemoryKills {
  readonly #count: () => number;
  #samples: number[] = [];

  /** `count` returns the number of processes that the computer's kernel has killed for their memory. */
  constructor(count: () => number = () => 0) {
    this.#count = count;
  }

  /** Call this every few seconds. */
  sample(): void {
    this.#samples = [...this.#samples, this.#count()].slice(-KEPT_SAMPLES);
  }

  /** Call this at each start of the program. Earlier kills do not concern it. */
  forget(): void {
    this.#samples = [this.#count()];
  }

  /** Returns whole sentences for a program that has just ended, or undefined if the kernel has killed nothing. */
  explain(
    ending: string,
    { memoryBytes, memoryAdvice }: Pick<AgentConfig, 'memoryBytes' | 'memoryAdvice'>,
  ): string | undefined {
    if (this.#count() <= Math.min(...this.#samples)) return undefined;
    const cause = killEndings.includes(ending)
      ? 'The kernel killed it, because it ran out of memory.'
      : 'The kernel has just killed a process that ran out of memory, which may be the cause.';
    const limit = memoryBytes && `The limit of this node is ${Math.round(memoryBytes / 2 ** 20)} MiB.`;
    return [cause, limit, memoryAdvice].filter(Boolean).join(' ');
  }
}
