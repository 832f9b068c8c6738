/**
 * Background work of a control API on AWS: writes a heartbeat for the Lambda functions and executes their
 * orders.
 */

import type { ControlApi, Store } from '@skep/control-api';
import { Heartbeat, Orders } from '@skep/control-api';
import type { Host } from '@skep/p2p-core/host';
import { inProcessClient } from './in-process-client.ts';

export interface DeploymentTasksOptions {
  readonly adminToken: string;
  readonly version: string;
  readonly onError: (message: string) => void;
}

export class DeploymentTasks {
  readonly #heartbeat: Heartbeat;
  readonly #orders: Orders;

  constructor(
    { host: { clock }, store, api }: { host: Host; store: Store; api: ControlApi },
    { adminToken, version, onError }: DeploymentTasksOptions,
  ) {
    const client = inProcessClient(api, adminToken);
    this.#heartbeat = new Heartbeat({ clock, store }, { version, onError, onReturn: () => api.refresh() });
    this.#orders = new Orders({ clock, store, client }, { onError });
  }

  start(): void {
    this.#heartbeat.start();
    this.#orders.start();
  }

  stop(): void {
    this.#heartbeat.stop();
    this.#orders.stop();
  }
}
