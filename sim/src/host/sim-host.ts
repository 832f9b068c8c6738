/**
 * SimHost is one process on a simulated machine. Protocol code uses it as a Host. Tests and scenarios can
 * also crash, pause, resume and restart it, access its disk and change its link rates.
 */
import { hash } from 'node:crypto';
import type {
  Clock,
  Compute,
  Databases,
  Files,
  Host,
  Http,
  Network,
  Payload,
  Random,
  RandomStream,
  Timer,
} from '@skep/host';
import { SimDatabases } from './disk/databases.ts';
import type { SimDisk } from './disk/disk.ts';
import { SimFiles } from './disk/files.ts';
import { SimPayload } from './disk/payload.ts';
import { SimHttp } from './http/http.ts';
import type { Fabric } from './net/fabric.ts';
import type { Machine } from './net/machine.ts';
import type { NetworkWorld } from './net/sockets.ts';
import { SimNetwork } from './net/sockets.ts';
import type { SimProcess } from './sim-process.ts';
import type { Trace } from './trace.ts';

export interface CrashOptions {
  /**
   * - `process` (default): the kernel resets connections and refuses new ones. Completed writes survive.
   * - `machine`: power loss. Peers are not notified, and unsynced writes may be lost.
   */
  readonly kind?: 'process' | 'machine';
  /** Probability that a machine crash loses each unsynced sector. Default 0.5. */
  readonly unsyncedLossRate?: number;
}

/** The parts of the world that hosts use. All hosts share one instance. */
export interface HostWorld {
  readonly fabric: Fabric;
  readonly trace: Trace;
  readonly networkWorld: NetworkWorld;
  now(): number;
  wallTimeOf(machine: Machine): number;
  /** Creates a random stream. The same label produces the same sequence. */
  randomOf(label: string): RandomStream;
}

/** A process and the machine that it runs on. */
export interface ProcessContext {
  readonly machine: Machine;
  readonly process: SimProcess;
  /** Starts at 1 and increases with each restart. */
  readonly generation: number;
  /** Starts the next process with the same options. */
  restart(): SimHost;
}

/** Creates its components on first use, because most hosts in a large world need only a few of them. */
export class SimHost implements Host {
  readonly compute: Compute = compute;
  readonly #world: HostWorld;
  readonly #context: ProcessContext;
  #clock: Clock | undefined;
  #random: Random | undefined;
  #net: SimNetwork | undefined;
  #http: Http | undefined;
  #files: Files | undefined;
  #databases: Databases | undefined;
  #payload: Payload | undefined;

  constructor(world: HostWorld, context: ProcessContext) {
    this.#world = world;
    this.#context = context;
  }

  get clock(): Clock {
    this.#clock ??= new SimClock(this.#world, this.#context);
    return this.#clock;
  }

  get random(): Random {
    this.#random ??= this.#world.randomOf(`host/${this.address}/${this.generation}`);
    return this.#random;
  }

  get net(): Network {
    return this.#network;
  }

  get http(): Http {
    const { process } = this.#context;
    this.#http ??= new SimHttp({ process, net: this.#network });
    return this.#http;
  }

  get files(): Files {
    this.#files ??= new SimFiles(this.#context.process, this.disk);
    return this.#files;
  }

  get databases(): Databases {
    this.#databases ??= new SimDatabases(this.#context.process, this.disk);
    return this.#databases;
  }

  get payload(): Payload {
    this.#payload ??= new SimPayload(this.#context.process, this.disk);
    return this.#payload;
  }

  /** Starts at 1 and increases with each restart. */
  get generation(): number {
    return this.#context.generation;
  }

  get address(): string {
    return this.#context.machine.address;
  }

  get state(): 'running' | 'paused' | 'dead' {
    return this.#context.process.state;
  }

  get disk(): SimDisk {
    return this.#context.machine.disk;
  }

  /** Changes the machine's link rates. Data already in flight is not affected. */
  setLink(rates: { readonly upBytesPerSecond?: number; readonly downBytesPerSecond?: number }): void {
    const { machine } = this.#context;
    machine.upBytesPerSecond = rates.upBytesPerSecond ?? machine.upBytesPerSecond;
    machine.downBytesPerSecond = rates.downBytesPerSecond ?? machine.downBytesPerSecond;
  }

  /** Simulates SIGKILL or power loss. Later Host calls have no effect, and pending ones never settle. */
  crash({ kind = 'process', unsyncedLossRate = 0.5 }: CrashOptions = {}): void {
    const { machine, process } = this.#context;
    if (process.isDead) return;
    this.#trace('crash');
    for (const connection of [...machine.connections]) connection.abandon(kind === 'process');
    machine.connections.clear();
    machine.listeners.clear();
    machine.udp.clear();
    process.die();
    machine.disk.abandon();
    if (kind === 'process') return;
    machine.isOn = false;
    machine.disk.loseUnsynced(unsyncedLossRate);
  }

  /**
   * Simulates SIGSTOP. Timers and deliveries wait, but time passes and the kernel still acknowledges data.
   */
  pause(): void {
    this.#trace('pause');
    this.#context.process.pause();
  }

  /** Simulates SIGCONT. Delayed timers and deliveries run in their original order. */
  resume(): void {
    this.#trace('resume');
    this.#context.process.resume();
  }

  /** Kills this process if it is alive, and starts a new one with the same address and disk. */
  restart(): SimHost {
    this.crash();
    return this.#context.restart();
  }

  get #network(): SimNetwork {
    if (this.#net === undefined) {
      const { machine, process } = this.#context;
      const { fabric, trace, now, networkWorld } = this.#world;
      this.#net = new SimNetwork({ machine, process, fabric, trace, now }, networkWorld);
    }
    return this.#net;
  }

  #trace(kind: 'crash' | 'pause' | 'resume'): void {
    const { machine, generation } = this.#context;
    this.#world.trace.add(this.#world.now(), kind, machine, machine, generation);
  }
}

class SimClock implements Clock {
  readonly #world: HostWorld;
  readonly #context: ProcessContext;

  constructor(world: HostWorld, context: ProcessContext) {
    this.#world = world;
    this.#context = context;
  }

  now(): number {
    return this.#world.now();
  }

  wallTime(): number {
    return this.#world.wallTimeOf(this.#context.machine);
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const { process } = this.#context;
    return process.isDead ? never : process.later(Math.max(delayMs || 0, 0), callback);
  }
}

/** Returned to dead processes. It never fires. */
const never: Timer = { cancel: () => undefined };

const HMAC_BLOCK_BYTES = 64;

const compute: Compute = {
  parallelism: 1,
  hash: (algorithm, bytes) => new Uint8Array(hash(algorithm, bytes, 'buffer')),
  // Implements RFC 2104 directly. Node's Hmac creates a key object per call, which costs more than hashing.
  hmacSha256: (key, bytes) => {
    const short = key.length > HMAC_BLOCK_BYTES ? hash('sha256', key, 'buffer') : key;
    const inner = new Uint8Array(HMAC_BLOCK_BYTES + bytes.length).fill(0x36, 0, HMAC_BLOCK_BYTES);
    const outer = new Uint8Array(HMAC_BLOCK_BYTES + 32).fill(0x5c, 0, HMAC_BLOCK_BYTES);
    for (let i = 0; i < short.length; i++) {
      inner[i]! ^= short[i]!;
      outer[i]! ^= short[i]!;
    }
    inner.set(bytes, HMAC_BLOCK_BYTES);
    outer.set(hash('sha256', inner, 'buffer'), HMAC_BLOCK_BYTES);
    return new Uint8Array(hash('sha256', outer, 'buffer'));
  },
};
