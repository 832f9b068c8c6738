/**
 * A home holds the state and credentials of a control API. It is either a local directory, or the DynamoDB
 * table and secrets of an AWS deployment.
 */

import type { Journal, Store, TokenSecrets } from '@skep/control-api';
import type { ServerIdentity } from '@skep/host';

export interface Home {
  readonly store: Store & Journal;
  readonly adminToken: string;
  readonly viewerToken: string;
  readonly tokenSecrets: TokenSecrets;
  readonly masterSecret: Uint8Array;
  /** The TLS key, certificate and server name. Set if machines connect over TLS. */
  readonly tls?: { readonly identity: ServerIdentity; readonly name: string };
  /** Whether Lambda functions share the store. They write orders to it and read the heartbeat from it. */
  readonly isShared: boolean;
  /** Paths of the token files, for the program that started this process. */
  readonly tokenFiles: { readonly adminTokenFile?: string; readonly viewerTokenFile?: string };
  /** The port of the last start. Machines, open pages and bookmarks may still use it. */
  readonly earlierPort?: number | undefined;
  /** Called once the control API is listening on this port. */
  onListening(port: number): void;
  close(): Promise<void>;
}
