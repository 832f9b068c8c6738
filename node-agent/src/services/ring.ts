/** Runs a bootstrap node's ring member, and sends its lease and redeployment requests to the control API. */
import type { Command, MachineId, NodeEvent, Report, RingConfiguration } from '@skep/contract';
import type { AgentClient } from '@skep/contract/api/agent-endpoints';
import { ApiError } from '@skep/contract/api/api-error';
import { formatMachineId } from '@skep/contract/cluster/identity';
import type { Address, Host, TcpListener } from '@skep/host';
import { fromHex } from '@skep/host/bytes';
import {
  type Authority,
  createRing,
  type LamportClock,
  type Ring,
  type RingEvent,
  type RingKeys,
  type SlotDeath,
} from '@skep/p2p-core/ring';
import type { Service, ServiceContext } from '../ports/service.ts';
import { SilenceProbe } from './silence-probe.ts';

type FormRing = Extract<Command, { kind: 'form-ring' }>;
type ApplyDeaths = Extract<Command, { kind: 'apply-deaths' }>;

export interface RingServiceOptions {
  readonly cluster: string;
  readonly clusterUid: string;
  readonly self: MachineId;
  readonly local: Address;
  readonly heartbeatPort: number;
  readonly stateDirectory: string;
  readonly graceMs: number;
  readonly orphanMs: number;
  readonly lamport: LamportClock;
  readonly client: () => AgentClient;
  readonly onEvent: (event: RingServiceEvent) => void;
}

/** For `configuration-adopted`, `added` and `removed` are space-separated names such as `bootstrap-2@3`. */
export type RingServiceEvent = RingEvent & { readonly added?: string; readonly removed?: string };

/** Timeout for requests to the control API. It is shorter than the default lease. */
const CALL_TIMEOUT_MS = 3_000;

/** Events that trigger an immediate report. */
const urgent: ReadonlySet<RingEvent['type']> = new Set([
  'member-suspected',
  'member-refuted',
  'member-dead',
  'elected',
  'lease-granted',
  'lease-lost',
  'leader-changed',
]);

/** Only a bootstrap node has this service. */
export function createRingService(context: ServiceContext): RingService | undefined {
  const { config } = context;
  if (config.role !== 'bootstrap' || config.ringPort === undefined) return undefined;
  return new RingService(context.host, {
    cluster: config.cluster,
    clusterUid: config.clusterUid,
    self: { slot: config.slot, generation: config.generation },
    local: { host: config.listen.host, port: config.ringPort },
    heartbeatPort: config.healthPort,
    stateDirectory: `${config.dataDirectory}/ring`,
    graceMs: config.graceMs,
    orphanMs: config.orphanMs,
    lamport: context.lamport,
    client: context.client,
    onEvent: (event) => {
      context.emit(nodeEventOf(event), event);
      if (event.type === 'generation-over') context.onReplaced();
      else if (urgent.has(event.type)) context.reportNow();
    },
  });
}

export class RingService implements Service {
  readonly #host: Host;
  readonly #options: RingServiceOptions;
  #ring: Ring | undefined;
  #configuration: RingConfiguration | undefined;
  /** The membership changes in the configuration that is being applied. */
  #change: { readonly added?: string; readonly removed?: string } = {};
  #beacon: TcpListener | undefined;
  readonly #probe: SilenceProbe;
  /** The machines that the control API knows to have exited. */
  #exited: SlotDeath[] = [];

  constructor(host: Host, options: RingServiceOptions) {
    this.#host = host;
    this.#options = options;
    this.#probe = new SilenceProbe(host, {
      ...options,
      onChange: () => this.#ring?.observeSlotDeaths([...this.#exited, ...this.#probe.deaths()]),
    });
  }

  async apply(commands: readonly Command[]): Promise<void> {
    for (const command of commands) {
      if (command.kind === 'form-ring') await this.#form(command);
      else if (command.kind === 'apply-deaths') await this.#applyDeaths(command);
    }
  }

  isReady(): boolean {
    return this.#ring !== undefined;
  }

  /** Joins the ring, or adopts a newer configuration of it. */
  async #form(command: FormRing): Promise<void> {
    const host = this.#host;
    const { configuration, ageMs, leaseMs } = command;
    const keys = new Map(Object.entries(command.keys).map(([slot, key]) => [slot, fromHex(key)!]));
    if (this.#ring !== undefined) return this.#adopt(this.#ring, configuration, keys);
    // Listen on TCP while the process lives, so that other members can treat a refused connection as evidence
    // of its death. The listener already exists if an earlier attempt failed in createRing.
    this.#beacon ??= await host.net.listenTcp(this.#options.local, (connection) => {
      connection.destroy();
      return { onBytes: (view) => view.length, onClose: () => undefined };
    });
    this.#ring = await createRing(
      { host, authority: this.#authority(), lamport: this.#options.lamport },
      {
        self: this.#options.self,
        local: this.#options.local,
        stateDirectory: this.#options.stateDirectory,
        configuration,
        keys,
        ageMs,
        timing: { graceMs: this.#options.graceMs, leaseMs },
        onEvent: (event) =>
          this.#options.onEvent(
            event.type === 'configuration-adopted' ? { ...event, ...this.#change } : event,
          ),
      },
    );
    this.#configuration = configuration;
  }

  #adopt(ring: Ring, next: RingConfiguration, keys: RingKeys): void {
    const before = this.#configuration?.members ?? [];
    this.#change = {
      ...namesOf('added', next.members, before),
      ...namesOf('removed', before, next.members),
    };
    ring.configure(next, keys);
    if (next.version > (this.#configuration?.version ?? 0)) this.#configuration = next;
  }

  /**
   * Passes deaths of bootstrap nodes to the failure detector, and all deaths to the redeployment logic.
   * Bootstrap nodes go to both, because a node that left the ring before it exited also needs a replacement.
   * Every member probes the silent machines, so that a new leader need not start again.
   */
  #applyDeaths(command: ApplyDeaths): Promise<void> {
    this.#exited = [];
    for (const { machine, evidence } of command.deaths) {
      if (machine.slot.startsWith('bootstrap-')) this.#ring?.observeDeath(machine, evidence);
      this.#exited.push({ ...machine, reason: evidence, cause: 'evidence' });
    }
    return this.#probe.watch(command.silent ?? []);
  }

  controlReachable(reachable: boolean): void {
    this.#ring?.setAuthorityReachable(reachable);
  }

  /**
   * Pings all other members and returns whether each has responded since the monotonic time `sinceMs`.
   * Returns an empty list before the ring is formed.
   */
  pingAll(sinceMs: number): readonly { readonly member: MachineId; readonly answered: boolean }[] {
    this.#ring?.pingAll();
    return (this.#ring?.status().members ?? []).map(({ member, lastAnswerMs }) => ({
      member,
      answered: (lastAnswerMs ?? Number.NEGATIVE_INFINITY) >= sinceMs,
    }));
  }

  report(): Pick<Report, 'ring'> {
    const status = this.#ring?.status();
    if (status === undefined) return {};
    const membersThatAre = (wanted: string) =>
      status.members.filter(({ state }) => state === wanted).map(({ member }) => member);
    const suspected = membersThatAre('suspect');
    return {
      ring: {
        role: status.role === 'pre-candidate' ? 'candidate' : status.role,
        term: status.term,
        configurationVersion: status.configurationVersion,
        dead: membersThatAre('dead'),
        ...(suspected.length > 0 && { suspected }),
      },
    };
  }

  /** A graceful close notifies the other members. A leader also waits briefly for a successor. */
  async close({ graceful }: { readonly graceful: boolean }): Promise<void> {
    this.#probe.close();
    if (graceful) await this.#ring?.leave();
    await this.#ring?.close();
    await this.#beacon?.close();
  }

  #authority(): Authority {
    const { cluster, self, client } = this.#options;
    const params = { cluster };
    return {
      acquire: (term) =>
        client().requestLease({
          params,
          body: { action: 'acquire', holder: self, term },
          timeoutMs: CALL_TIMEOUT_MS,
        }),
      renew: (term) =>
        client().requestLease({
          params,
          body: { action: 'renew', holder: self, term },
          timeoutMs: CALL_TIMEOUT_MS,
        }),
      requestRedeployment: async (request) => {
        try {
          await client().requestRedeployment({ params, body: request, timeoutMs: CALL_TIMEOUT_MS });
          return { accepted: true };
        } catch (error) {
          if (!(error instanceof ApiError) || error.problem === undefined) throw error;
          const { code, current } = error.problem;
          return {
            accepted: false,
            code,
            ...(code === 'old-term' && current !== undefined ? { term: current } : {}),
          };
        }
      },
    };
  }
}

/** An event field that lists the `members` that are not in `others`. Omitted if the list is empty. */
function namesOf(
  field: 'added' | 'removed',
  members: readonly MachineId[],
  others: readonly MachineId[],
): { readonly added?: string; readonly removed?: string } {
  const known = new Set(others.map(formatMachineId));
  const names = members.map(formatMachineId).filter((name) => !known.has(name));
  return names.length === 0 ? {} : { [field]: names.join(' ') };
}

type Named<Value> = Value extends MachineId ? string : Value;
/** The type of `flat`'s result. It lets the compiler compare each ring event with its kind in the contract. */
type Flat<Event> = Event extends { type: infer Kind }
  ? {
      kind: Kind;
      data: { [Key in keyof Event as Exclude<Key, 'type' | 'lamport' | 'atMs'>]: Named<Event[Key]> };
    }
  : never;

/** Flattens a ring event, because event data allows only short strings, numbers and booleans. */
function flat({ type, lamport: _lamport, atMs: _atMs, ...fields }: RingEvent): Flat<RingEvent> {
  const data: Record<string, string | number> = {};
  for (const [key, value] of Object.entries<string | number | MachineId | undefined>(fields)) {
    if (typeof value === 'string') data[key] = value.slice(0, 400);
    else if (value !== undefined) data[key] = typeof value === 'object' ? formatMachineId(value) : value;
  }
  return { kind: type, data } as Flat<RingEvent>;
}

/** Renames the two kinds that the control API also uses for its own events. */
function nodeEventOf(ringEvent: RingEvent): NodeEvent {
  const event = flat(ringEvent);
  if (event.kind === 'lease-granted') return { ...event, kind: 'agent-lease-granted' };
  if (event.kind === 'lease-refused') return { ...event, kind: 'agent-lease-refused' };
  return event;
}
