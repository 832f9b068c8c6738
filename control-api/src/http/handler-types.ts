/** The form of a handler, and the components that the handlers use. */

import type { AgentVersion, EndpointName, Endpoints, Session, TokenRole } from '@skep/contract';
import type { Host } from '@skep/host';
import type * as z from 'zod';
import type { Audit } from '../access/audit.ts';
import type { SignIns } from '../access/sign-ins.ts';
import type { Grant, Tokens } from '../access/tokens.ts';
import type { AgentReports } from '../agents/agent-reports.ts';
import type { Allowance } from '../agents/allowance.ts';
import type { Liveness } from '../agents/liveness.ts';
import type { SelfTests } from '../agents/self-tests.ts';
import type { SwarmWatch } from '../agents/swarm-watch.ts';
import type { Clusters } from '../clusters/clusters.ts';
import type { Disks } from '../clusters/disks.ts';
import type { Faults } from '../clusters/faults.ts';
import type { Secrets } from '../clusters/secrets.ts';
import type { MachineRow } from '../decisions/state/rows.ts';
import type { Healing } from '../healing/healing.ts';
import type { OldPacks } from '../healing/old-packs.ts';
import type { Restores } from '../healing/restores.ts';
import type { RingChanges } from '../healing/ring-changes.ts';
import type { Updates } from '../healing/updates.ts';
import type { ImageBuilder } from '../ports/image-builder.ts';
import type { Journal } from '../ports/journal.ts';
import type { Launcher } from '../ports/launcher.ts';
import type { PackStore } from '../ports/packs.ts';
import type { SecretStore } from '../ports/secret-store.ts';
import type { Store } from '../ports/store.ts';
import type { Studies } from '../ports/studies.ts';
import type { Gateway } from '../seedbox/gateway.ts';
import type { Seedbox } from '../seedbox/seedbox.ts';
import type { Uploads } from '../seedbox/uploads.ts';
import type { EventStreamComponents } from './event-stream.ts';

type Output<T> = T extends z.ZodType ? z.output<T> : undefined;

type Part<E, K extends string> = E extends { readonly [P in K]: infer S } ? Output<S> : undefined;

export type CallRequest = Pick<Request, 'url' | 'headers' | 'signal'> & {
  readonly body: ReadableStream<Uint8Array> | null;
};

/** A validated, authorised request. */
export interface Call<E = unknown> {
  readonly params: Part<E, 'params'>;
  readonly query: Part<E, 'query'>;
  readonly body: Part<E, 'body'>;
  /** The calling machine. Set only for agent endpoints. */
  readonly machine: MachineRow | undefined;
  /** The version that an agent has sent in its header. */
  readonly agent: AgentVersion | undefined;
  /** The calling token. Set only for endpoints with a role. */
  readonly caller: E extends { readonly access: TokenRole } ? Grant : undefined;
  readonly isAdmin: boolean;
  readonly request: CallRequest;
}

type Answer<E> = E extends { readonly response: infer R }
  ? R extends z.ZodType
    ? z.input<R>
    : R extends 'none'
      ? undefined
      : Response
  : never;

/** Each handler returns its endpoint's response type or rejects with ProblemError. */
export type Handlers = {
  readonly [N in EndpointName]: (call: Call<Endpoints[N]>) => Promise<Answer<Endpoints[N]>>;
};

export interface HandlerComponents extends FileComponents, WatchComponents {
  readonly host: Host;
  readonly tokens: Tokens;
  readonly signIns: SignIns;
  readonly audit: Audit;
  readonly features: Omit<Session, 'role'>;
  readonly store: Store;
  readonly journal: Journal;
  readonly launcher: Launcher;
  readonly clusters: Clusters;
  readonly disks: Disks;
  readonly healing: Healing;
  readonly ringChanges: RingChanges;
  readonly restores: Restores;
  readonly oldPacks: OldPacks;
  readonly updates: Updates;
  readonly faults: Faults;
  readonly secrets: Secrets;
  readonly selfTests: SelfTests;
  readonly reports: AgentReports;
  readonly commitAllowances: Readonly<Record<'lease' | 'redeployment', Allowance>>;
  /** Limits how many characters each machine adds to the journal. */
  readonly journalAllowance: Allowance;
  readonly studies: Studies | undefined;
  readonly streams: EventStreamComponents;
}

/** The caller closes these parts. The control API refuses the calls that need a missing one. */
export interface FileComponents {
  /** Only `skep ui` has a seedbox. A control API with a seedbox refuses clusters. */
  readonly seedbox?: Seedbox;
  readonly gateway?: Gateway;
  readonly uploads?: Uploads;
  readonly packs?: PackStore;
  readonly secretStore?: SecretStore | undefined;
  readonly imageBuilder?: ImageBuilder | undefined;
  /** The folder that `~` stands for at the start of a path. */
  readonly homeFolder?: string;
}

export interface WatchComponents {
  readonly liveness: Liveness;
  readonly swarmWatch: SwarmWatch;
}
