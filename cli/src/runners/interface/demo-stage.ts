/** A stage is a place where `skep demo` runs. */

import type { ApiClient, NodeView } from '@skep/contract';
import type { Metainfo } from '@skep/p2p-core/metainfo';
import type { AppContext, AwsFlags, RunnerFlags } from './flags.ts';

/** The parts of the demo that depend on the runner. */
export interface DemoStage {
  readonly session: DemoSession;
  /** Name of the cluster. */
  readonly cluster: string;
  /** Completes "each node is …" in the output, for example "a process". */
  readonly nodeIs: string;
  /** Completes "Killing the leader …" in the output, for example "with SIGKILL". */
  readonly howKilled: string;
  /** Timeouts for nodes to start serving, and for a dead node to be replaced. */
  readonly servingMs: number;
  readonly healingMs: number;
  /** An agent exits if it cannot reach the control API for this long. */
  readonly orphanMs: number;
  /** Whether this computer can connect to the nodes directly. */
  readonly reachesNodes: boolean;
  /** Makes the content available to the seed. Rejects with `CliError` if the copies would not fit on disk. */
  offer(content: DemoContent, copies: number): Promise<OfferedContent>;
}

export type OfferedContent =
  | { readonly contentRoot: string }
  | { readonly contentUrl: string }
  | { readonly kind: 'upload'; readonly upload: string };

/** The control API and the temporary cluster that the demo uses. */
export interface DemoSession {
  readonly url: string;
  readonly token: string;
  readonly api: ApiClient;
  readonly isEphemeral: boolean;
  start(): Promise<void>;
  /** Call this before creating the cluster, so that cleanup deletes it even if the response was lost. */
  expectCluster(): void;
  nodes(): Promise<NodeView[]>;
  /** Aborted with `CliError` if the control API keeps crashing. */
  readonly failure: AbortSignal;
  /** Saves the logs and returns their directory. */
  saveLogs(): Promise<string>;
  /** Removes everything that the session created. Stops waiting if `hurry` is aborted. */
  end(hurry: AbortSignal): Promise<void>;
}

export interface DemoContent {
  readonly metainfo: Metainfo;
  /** Parent directory of the file or folder. */
  readonly contentRoot: string;
  /** Hex digest of all files, concatenated in torrent order. */
  readonly sha256: string;
}

export interface StageFlags extends AwsFlags, RunnerFlags {
  readonly bootstrap: number;
  readonly index: number;
  readonly peers: number;
  readonly keep?: boolean;
  /** The AWS deployment to use. Without it, the demo deploys its own and destroys it at the end. */
  readonly stack?: string;
  /** The settings of the demo's own stack. */
  readonly set?: AppContext;
  readonly yes?: boolean;
}

export interface StageOptions {
  readonly flags: StageFlags;
  readonly contentPath: string;
  readonly note: (text: string) => void;
}
