/** Runs a peer's client in a cluster with a mix of clients, and gives it the peer's torrents. */

import type { Command, RunClient, RunningClient } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { HttpServer } from '@skep/host';
import { ClientTorrent } from '../clients/client-torrent.ts';
import { warmUpDiskCheck } from '../clients/disk-check.ts';
import { adapters } from '../clients/index.ts';
import { announceUrl, serveRelay } from '../clients/tracker.ts';
import type { Service, ServiceContext } from '../ports/service.ts';
import { downloadFiles, startFolder } from '../programs/group-files.ts';
import { createTorrentService } from './torrents.ts';

export class ClientService implements Service {
  readonly #context: ServiceContext;
  readonly #end = new AbortController();
  #commands: readonly Command[] = [];
  #starting: Promise<void> | undefined;
  #client: RunningClient | undefined;
  #torrents: Service | undefined;
  #relay: HttpServer | undefined;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  /** The client starts in the background, so that the agent keeps reporting. */
  async apply(commands: readonly Command[]): Promise<void> {
    this.#commands = commands;
    const command = commands.find((each) => each.kind === 'run-client');
    if (command !== undefined) this.#starting ??= this.#start(command).catch((error) => this.#fail(error));
    await this.#torrents?.apply(commands);
  }

  isReady(): boolean {
    return this.#client !== undefined;
  }

  report() {
    return { client: this.#client, ...this.#torrents?.report?.() };
  }

  async close(options: { graceful: boolean }): Promise<void> {
    await this.#torrents?.close(options);
    this.#end.abort();
    await this.#relay?.close();
  }

  async #start(command: RunClient): Promise<void> {
    const { host, groupPrograms: programs, policies, config } = this.#context;
    if (programs === undefined) throw new Error('This machine cannot start programs.');
    const directory = `${config.dataDirectory}/client`;
    // Each generation starts without saved state, so every client resumes by checking its files.
    await host.files.remove(directory);
    await warmUpDiskCheck(host, directory);
    if (command.trackerMoves) {
      const current = () => this.#commands.find((each) => each.kind === 'run-client')?.tracker;
      this.#relay = await serveRelay(host, { host: config.listen.host, port: config.healthPort }, current);
    }
    const tracker = announceUrl({ ...command, tracker: this.#relay?.local ?? command.tracker });
    const { signal } = this.#end;
    const installFiles = command.packs && (await downloadFiles(this.#context, command.packs, signal));
    await installFiles?.();
    const onFailure = (error: Error) => this.#fail(error);
    const client = await adapters[command.client]({
      ...command,
      host,
      programs,
      policies,
      directory,
      startIn: startFolder(this.#context, command),
      signal,
      onFailure,
    });
    signal.throwIfAborted();
    this.#client = { name: command.client, version: client.version };
    this.#torrents = createTorrentService(
      this.#context,
      async (infoHash, { metainfo, contentRoot, mode }, onComplete) => {
        const torrentPath = `${directory}/${infoHash}.torrent`;
        const job = { infoHash, metainfo: metainfo!, torrentPath, folder: contentRoot, mode };
        return new ClientTorrent({ host, client, tracker, onComplete }, job);
      },
    );
    await this.#torrents.apply(this.#commands);
    this.#context.checkReady();
  }

  /** A machine without its client is dead, so the agent exits and the cluster replaces it. */
  #fail(error: unknown): void {
    if (this.#end.signal.aborted) return;
    const message = messageOf(error).slice(0, 400);
    this.#context.emit({ kind: 'client-failed', data: { message } });
    this.#context.onFailed(message);
  }
}
