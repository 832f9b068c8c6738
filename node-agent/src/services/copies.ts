/** Performs copies: those of `skep cp`, commands and scrapes. Their bytes bypass injected faults, and never delay a report. */
import type { CopyOrder, CopyResult, ReportAnswer } from '@skep/contract';
import { COMMAND_SILENCE_MS, CommandChannel } from '@skep/contract/cluster/command-channel';
import { COPY_STALL_MS } from '@skep/contract/cluster/copies';
import { messageOf } from '@skep/contract/unknown-values';
import type { CommandLine } from '@skep/linux';
import type { MachineContext, Service } from '../ports/service.ts';
import { fetchMetrics } from '../programs/probes.ts';
import type { ProgramService } from './program.ts';

type Params = { cluster: string; copy: string };

const MAX_PROBLEM_LENGTH = 1_000;

export class CopyService implements Service {
  readonly #context: MachineContext;
  readonly #program: ProgramService;
  /** The copies in progress, because an answer can repeat an order. The control API refuses to begin a copy twice. */
  readonly #copies = new Map<string, Promise<void>>();
  readonly #closing = new AbortController();

  constructor(context: MachineContext, program: ProgramService) {
    this.#context = context;
    this.#program = program;
  }

  apply(): void {}

  onResponse({ copies = [] }: ReportAnswer): void {
    for (const order of copies) {
      if (this.#copies.has(order.id)) continue;
      const copy = this.#run(order).finally(() => this.#copies.delete(order.id));
      this.#copies.set(order.id, copy);
    }
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all(this.#copies.values());
  }

  async #run(order: CopyOrder): Promise<void> {
    const { config, directClient, log } = this.#context;
    const { signal } = this.#closing;
    const params = { cluster: config.cluster, copy: order.id };
    const body: CopyResult = await this.#copy(order, params).then(
      () => ({}),
      (error) => ({ problem: messageOf(error).slice(0, MAX_PROBLEM_LENGTH).toWellFormed() }),
    );
    // The control API has forgotten a complete scrape.
    if (order.direction === 'scrape' && body.problem === undefined) return;
    await directClient()
      .endCopy({ params, body, signal })
      .catch((error) => log.warn('cannot report the end of a copy', { ...body, error: messageOf(error) }));
  }

  #copy(order: CopyOrder, params: Params): Promise<void> {
    if (order.direction === 'scrape') return this.#scrape(params);
    if (order.direction === 'command') return this.#runCommand(order, params);
    const { archives, groupPrograms, directClient } = this.#context;
    const place = this.#program.placeOf(order.path);
    // With `onProgress`, the timeout counts only the time without progress.
    const call = { params, signal: this.#closing.signal, timeoutMs: COPY_STALL_MS, onProgress() {} };
    if (order.direction === 'from-node')
      return archives!.pack(groupPrograms!, place, (body, bytes) =>
        directClient().sendCopy({ ...call, query: { bytes }, body }),
      );
    return archives!.unpack(
      groupPrograms!,
      { ...order, ...place },
      async () => (await directClient().receiveCopy(call)).body!,
    );
  }

  async #scrape(params: Params): Promise<void> {
    const context = this.#context;
    const { signal } = this.#closing;
    const { assignment } = this.#program;
    if (assignment?.command.scrape === undefined)
      throw new Error('Its program has no `scrape` yet. Try again.');
    const { body, problem } = await fetchMetrics({ ...assignment, context, signal });
    if (body === undefined) throw new Error(`${problem}. Check the program and \`scrape\`.`);
    const text = new Blob([body]);
    await context
      .directClient()
      .sendCopy({ params, signal, query: { bytes: text.size }, body: text.stream() });
  }

  async #runCommand(line: CommandLine, params: Params): Promise<void> {
    const { host, runCommand, groupPrograms, directClient } = this.#context;
    if (this.#program.assignment === undefined) throw new Error('It has no program yet. Try again.');
    const ended = new AbortController();
    const signal = AbortSignal.any([this.#closing.signal, ended.signal]);
    const call = { params, signal, timeoutMs: COMMAND_SILENCE_MS, onProgress() {} };
    const channel = new CommandChannel(host.clock);
    try {
      const sent = directClient().sendCopy({ ...call, query: { bytes: 0 }, body: channel.outgoing });
      // If this request fails, the control API breaks the input off too.
      sent.catch(() => undefined);
      // The command starts only after this, so a repeated order cannot run it twice.
      const input = (await directClient().receiveCopy(call)).body!;
      await runCommand!(groupPrograms!, this.#program.specOf(undefined), line, async (command) => {
        const received = channel.receive(input, async (_, data) =>
          data.length > 0 ? command.write(data) : command.endInput(),
        );
        const finished = Promise.all([
          command.exitCode,
          channel.sendAll('stdout', command.stdout),
          channel.sendAll('stderr', command.stderr),
        ]).then(([code]) => channel.send('exit', Uint8Array.of(code)));
        const lost = received.then(() => Promise.reject(new Error('The input has broken off.')));
        await Promise.race([finished, lost]);
      });
      channel.close();
      await sent;
    } finally {
      ended.abort();
      channel.close();
    }
  }
}
