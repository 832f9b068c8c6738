/** Gets the list of nodes that the command of a program names, for the services that apply the command after it. */
import type { Command } from '@skep/contract';
import type { MachineContext, Service } from '../ports/service.ts';
import type { NodeList, NodeLists } from '../programs/node-lists.ts';

/** A list may take as long as a report, which is one interval and this margin. */
const TIMEOUT_MARGIN_MS = 5_000;

export class NodeListService implements Service {
  /** Set once a command has named a list. */
  current!: NodeList;
  readonly #context: MachineContext;
  readonly #lists: NodeLists;
  readonly #closing = new AbortController();

  constructor(context: MachineContext, lists: NodeLists) {
    this.#context = context;
    this.#lists = lists;
  }

  async apply(commands: readonly Command[]): Promise<void> {
    const command = commands.find((each) => each.kind === 'run-program');
    if (command === undefined) return;
    const { config, directClient, reportIntervalMs } = this.#context;
    this.current = await this.#lists.get(command.nodesVersion, {
      // Other agents may wait for this request, so a fault of this node must not delay it.
      client: directClient(),
      cluster: config.cluster,
      timeoutMs: reportIntervalMs() + TIMEOUT_MARGIN_MS,
      signal: this.#closing.signal,
    });
  }

  close(): void {
    this.#closing.abort();
  }
}
