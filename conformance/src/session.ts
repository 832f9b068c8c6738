/** Everything that a case works with: a torrent, a tracker, peers, web servers and the client under test. */

import type { Address, Host, TcpConnection, TcpHandler } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import { nodePrograms } from '@skep/linux/programs';
import { customVariables } from '@skep/node-agent/custom-client';
import { Client } from './client.ts';
import { Exchange } from './exchange.ts';
import { contains, filesIn, wrongFile } from './files.ts';
import { type HttpRequest, type HttpResponse, serveHttp } from './http.ts';
import { actAsSeed, askedForMetadata, type Seed } from './seed.ts';
import type { Fields, Torrent } from './torrent.ts';
import { Tracker } from './tracker.ts';
import { Wire } from './wire.ts';

/** What all cases of one run share. */
export interface Settings {
  /** A shell command. */
  readonly command: string;
  /** The command's working directory. */
  readonly startIn: string;
  /** The IPv4 address of the client, and of the trackers and web servers. */
  readonly clientHost: string;
  /** Clients ban by address, so each peer takes the next one. After the last, they start again. */
  readonly peerHosts: readonly string[];
  /** Longest wait for something that the client must do. */
  readonly timeoutMs: number;
  readonly maxMemoryBytes: number;
}

/** Ends a case with a verdict other than "passed". The message says what happened. */
export class Ending extends Error {
  readonly verdict: Exclude<Verdict, 'passed'>;
  /** Replaces the case's hint, if the observation points to another cause. */
  readonly hint: string | undefined;
  constructor(verdict: Ending['verdict'], message: string, hint?: string) {
    super(message);
    this.verdict = verdict;
    this.hint = hint;
  }
}

type Condition = () => unknown;

const POLL_MS = 100;

export class Session {
  readonly host: Host;
  readonly torrent: Torrent;
  readonly exchange: Exchange;
  readonly tracker: Tracker;
  /** The connections that the client made, once it has sent its handshake. */
  readonly wires: Wire[] = [];
  /** The client's `$FOLDER`. It lies so deep in the case's folder that no unsafe path can leave that. */
  readonly folder: string;
  /** A limit for waits whose end does not decide between "passed" and "failed". */
  readonly watchMs: number;
  client!: Client;
  /** Whether the client has connected to any peer of the tracker's list. */
  hasConnected = false;
  readonly #settings: Settings;
  readonly #root: string;
  readonly #port: number;
  readonly #signal: AbortSignal;
  #announceUrl: string | undefined;
  #peerCount = 0;
  #situation: { readonly isMet: Condition; readonly otherwise: string } | undefined;

  /** `root` is the case's own empty folder, and `port` the client's. */
  constructor(
    host: Host,
    torrent: Torrent,
    job: Settings & { root: string; port: number },
    signal: AbortSignal,
  ) {
    this.host = host;
    this.torrent = torrent;
    this.exchange = new Exchange(host.clock);
    this.tracker = new Tracker(this.exchange, torrent.infoHash);
    this.folder = `${job.root}/a/b/download`;
    this.watchMs = job.timeoutMs / 2;
    this.#settings = job;
    this.#root = job.root;
    this.#port = job.port;
    this.#signal = signal;
  }

  /** Adds a seed to the tracker's list. A function chooses the seed's behaviour for each connection. */
  async seed(behaviour: Seed | ((wire: Wire) => Seed) = {}): Promise<void> {
    const { peers } = this.tracker;
    const name = `peer ${peers.length + 1}`;
    const address = await this.#listen(this.#nextHost(), (connection) => {
      const wire = this.#wire(name);
      wire.connection = connection;
      this.hasConnected = true;
      wire.onHandshake = () => {
        this.wires.push(wire);
        actAsSeed(wire, this.exchange, typeof behaviour === 'function' ? behaviour(wire) : behaviour);
        wire.onHandshake();
      };
      return wire;
    });
    peers.push({ ...address, name });
  }

  /** Whether two peers can have different addresses. */
  get hasTwoAddresses(): boolean {
    return this.#settings.peerHosts.length > 1;
  }

  /**
   * Adds two seeds. The one that the client reaches first is `bad`. The other offers nothing before the client has
   * met the problem, by default with a request to the bad one. Both shake hands at once, because some clients dial
   * their peers one after another before they request anything.
   */
  async badAndGoodSeed(bad: Seed, good: Seed = {}, hasMet?: Condition): Promise<void> {
    if (!this.hasTwoAddresses) throw new Ending('skipped', 'This computer has only one loopback address.');
    const isBad = (wire: Wire) => wire.name === this.wires[0]!.name;
    const isAsked = (wire: Wire) => wire.all('request').length > 0 || askedForMetadata(wire);
    const isMet = hasMet ?? (() => this.wires.filter(isBad).some(isAsked));
    this.requireSituation(isMet, 'The client did not ask the first peer, or did not read its bad data.');
    const choose = (wire: Wire): Seed =>
      isBad(wire) ? bad : { ...good, beforeOffer: () => this.hold(wire, isMet) };
    await this.seed(choose);
    await this.seed(choose);
  }

  /** Delays a peer's messages until a moment after the condition has become true. The limit prevents a deadlock. */
  hold(wire: Wire, condition: Condition): void {
    wire.later(async () => {
      const endMs = this.host.clock.now() + this.watchMs;
      while (!condition() && !wire.isClosed && this.host.clock.now() < endMs) await wire.sleep(POLL_MS);
    });
    wire.pause(3 * POLL_MS);
  }

  /** Names the situation that the case is about. Until the client meets it, a pass or a timeout is inconclusive. */
  requireSituation(isMet: Condition, otherwise: string): void {
    this.#situation = { isMet, otherwise };
  }

  checkSituation(): void {
    if (this.#situation && !this.#situation.isMet()) this.inconclusive(this.#situation.otherwise);
  }

  /** Starts a web server and returns its origin. `name` is its name in the exchange. */
  async webServer(name: string, respond: (request: HttpRequest) => HttpResponse): Promise<string> {
    const { host, port } = await this.#listen(this.#settings.clientHost, (connection) =>
      serveHttp(connection, { name, exchange: this.exchange }, respond),
    );
    return `http://${host}:${port}`;
  }

  /** Returns the announce URL of `tracker`. */
  async announceUrl(): Promise<string> {
    this.#announceUrl ??= await this.webServer('tracker', (request) => this.tracker.answerHttp(request));
    return `${this.#announceUrl}/announce`;
  }

  /** Returns a second announce URL of `tracker`, for UDP. */
  async udpAnnounceUrl(): Promise<string> {
    const socket = await this.host.net.bindUdp(
      { host: this.#settings.clientHost, port: 0 },
      (request, from) => {
        const response = this.tracker.answerUdp(request);
        if (response) socket.send(response, from);
      },
    );
    return `udp://${socket.local.host}:${socket.local.port}/announce`;
  }

  /** Starts the client with a .torrent file. `fields` adds or replaces keys beside `info`. */
  async start(fields: Fields = {}): Promise<void> {
    const path = `${this.#root}/case.torrent`;
    await this.host.files.writeAtomic(
      path,
      this.torrent.file({ announce: await this.announceUrl(), ...fields }),
    );
    await this.#run(path);
  }

  /** Starts the client with a magnet link. */
  async startMagnet(): Promise<void> {
    const tracker = encodeURIComponent(await this.announceUrl());
    await this.#run(
      `magnet:?xt=urn:btih:${toHex(this.torrent.infoHash)}&dn=${this.torrent.name}&tr=${tracker}`,
    );
  }

  /** Waits until the client has requested a block. Otherwise fails, and says how far the client got. */
  async firstRequest(): Promise<void> {
    await this.until(
      async () => this.#missingStep() === undefined || (await this.isComplete()),
      async () => this.#missingStep(),
    );
  }

  /** Waits until all files are right. Otherwise fails, and says how far the client got. */
  async download(): Promise<void> {
    const happened = async () =>
      this.#missingStep() ?? (await wrongFile(this.host.files, this.folder, this.torrent));
    // The start and the transfer each get the whole timeout, because some clients need 15 s for their first request.
    await this.firstRequest();
    await this.until(() => this.isComplete(), happened);
  }

  async isComplete(): Promise<boolean> {
    return (await wrongFile(this.host.files, this.folder, this.torrent)) === undefined;
  }

  /** Whether a file in `$FOLDER` contains these bytes. */
  hasSaved(bytes: Uint8Array): Promise<boolean> {
    return contains(this.host.files, this.folder, bytes);
  }

  /** The plainest case: one seed, and a download. */
  async downloadFrom(seed: Seed = {}, fields?: Fields): Promise<void> {
    await this.seed(seed);
    await this.start(fields);
    await this.download();
  }

  /** The files in the case's folder that lie outside of `$FOLDER`. */
  async filesOutside(): Promise<string[]> {
    return (await filesIn(this.host.files, this.#root)).filter((path) => !path.startsWith(`${this.folder}/`));
  }

  /** Connects to the port that the client announced, as a peer without pieces. Returns before the connection is open. */
  connect(name: string): Wire {
    const wire = this.#wire(name);
    const remote = { host: this.#settings.clientHost, port: Number(this.tracker.announces.at(-1)?.port) };
    this.exchange.note(`${name} → client`, `connects to ${remote.host}:${remote.port}`);
    wire.connection = this.host.net.connectTcp(remote, wire, { localHost: this.#nextHost() });
    return wire;
  }

  /** Waits for a condition. Returns false if the client exits or the time is up. Throws if the client breaks a rule. */
  async within(condition: Condition, limitMs = this.#settings.timeoutMs): Promise<boolean> {
    const startMs = this.host.clock.now();
    for (let isLast = false; ; ) {
      if (this.exchange.violation !== undefined) this.fail(this.exchange.violation);
      if (await condition()) return true;
      if (isLast) return false;
      const waitedMs = this.host.clock.now() - startMs;
      // Look once more after an exit, because the client's last messages may still be on their way.
      isLast = this.client.exit !== undefined || waitedMs > limitMs;
      // Long waits poll less often, because many conditions read files.
      await sleep(this.host.clock, waitedMs < 2_000 ? POLL_MS : 4 * POLL_MS, this.#signal);
    }
  }

  /** Like `within`, but fails instead of returning false. `happened` describes the failure. */
  async until(
    condition: Condition,
    happened: string | (() => Promise<string | undefined>),
    hint?: string,
  ): Promise<void> {
    if (await this.within(condition)) return;
    const text = typeof happened === 'string' ? happened : await happened();
    // The client has finished since the last look.
    if (text === undefined) return;
    this.checkSituation();
    this.fail(this.#withEnd(text), hint);
  }

  /** Like `until`, for a wait whose failure proves no bug of this case. The case is then inconclusive. */
  async evidence(condition: Condition, happened: string): Promise<void> {
    if (!(await this.within(condition))) this.inconclusive(this.#withEnd(happened));
  }

  inconclusive(happened: string): never {
    throw new Ending('inconclusive', happened);
  }

  fail(happened: string, hint?: string): never {
    throw new Ending('failed', happened, hint);
  }

  /** `happened` says what the check saw. It cannot see why: the client may lack the feature, or have crashed. */
  unsupported(happened: string): never {
    throw new Ending('unsupported', happened);
  }

  #withEnd(happened: string): string {
    const { exit, ending } = this.client;
    const end = exit ? `The client ${ending}.` : `The check waited ${this.#settings.timeoutMs / 1_000} s.`;
    return `${happened} ${end}`;
  }

  #missingStep(): string | undefined {
    if (this.tracker.peers.length === 0) return undefined;
    if (this.tracker.announces.length === 0) return 'The client did not announce to the tracker.';
    if (!this.hasConnected) return "The client did not connect to a peer from the tracker's list.";
    if (this.wires.length === 0)
      return 'The client connected to a peer, but sent no plain handshake of 68 bytes.';
    const missing = (['interested', 'request'] as const).find((type) =>
      this.wires.every((wire) => wire.all(type).length === 0),
    );
    return missing && `The client sent no "${missing}" message.`;
  }

  #nextHost(): string {
    const { peerHosts } = this.#settings;
    return peerHosts[this.#peerCount++ % peerHosts.length]!;
  }

  #wire(name: string): Wire {
    return new Wire({ clock: this.host.clock, exchange: this.exchange, torrent: this.torrent }, name);
  }

  async #listen(host: string, accept: (connection: TcpConnection) => TcpHandler): Promise<Address> {
    return (await this.host.net.listenTcp({ host, port: 0 }, accept)).local;
  }

  async #run(torrent: string): Promise<void> {
    const { command, startIn, clientHost, maxMemoryBytes } = this.#settings;
    await this.host.files.makeDirectory(this.folder);
    const program = await nodePrograms.start({
      command: 'sh',
      // With this trap, the shell outlives Ctrl-C. Otherwise its exit would kill the client before its last announce.
      args: ['-c', `trap : INT\n${command}`],
      env: customVariables({ torrent, folder: this.folder, listen: { host: clientHost, port: this.#port } }),
      directory: `${this.#root}/home`,
      startIn,
    });
    this.exchange.note('client', `starts with ${torrent}`);
    this.client = new Client(program, this.exchange, this.host.clock, maxMemoryBytes);
  }
}

/**
 * A case is `inconclusive` if it saw neither a bug nor evidence of the right behaviour. It is `skipped` if an earlier
 * one failed or was inconclusive, or if this computer cannot run it.
 */
export type Verdict = 'passed' | 'failed' | 'inconclusive' | 'unsupported' | 'skipped';
