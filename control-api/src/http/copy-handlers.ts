/** The handlers that pass files, commands and scrapes to and from the node of a program. */
import { BYTES, copyHeaders, type MachineId, programNameOf, runsProgram, TAR } from '@skep/contract';
import { METRICS_CONTENT_TYPE } from '@skep/contract/api/metrics-text';
import { toHex } from '@skep/host/bytes';
import { nodeView } from '../agents/node-views.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import { templateOf } from '../decisions/state/groups.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { SlotRow } from '../decisions/state/rows.ts';
import { inChunks } from '../page/pages.ts';
import { StoreError } from '../ports/store.ts';
import { badRequest } from '../seedbox/sources.ts';
import type { CallRequest, HandlerComponents, Handlers } from './handler-types.ts';

const hasScrape = (record: ClusterRecord, row: SlotRow) =>
  templateOf(record, row).program?.scrape !== undefined;

/** Adds the event `exec-started`, unless the store fails. Its disk may be full, and the operator needs commands and copies to repair that. */
export async function recordEntry(
  clusters: Clusters,
  record: ClusterRecord,
  { slot, generation }: MachineId,
  program: string,
): Promise<undefined> {
  const events = [{ kind: 'exec-started' as const, slot, generation, data: { program } }];
  try {
    await clusters.transact(record, () => ({ answer: undefined, events }));
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
  }
}

export function createCopyHandlers(
  { host, clusters, liveness, reports: { copies } }: HandlerComponents,
  find: (name: string) => ClusterRecord,
): Pick<
  Handlers,
  | 'copyFromNode'
  | 'copyToNode'
  | 'runCommand'
  | 'sendCommandInput'
  | 'listScrapeTargets'
  | 'scrapeNode'
  | 'getCopy'
  | 'sendCopy'
  | 'receiveCopy'
  | 'endCopy'
> {
  const newId = () => toHex(host.random.bytes(8));

  function runningMachine(record: ClusterRecord, slot: string) {
    const row = record.slots.get(slot);
    if (row === undefined || !runsProgram(slot))
      throw new ProblemError({
        code: 'node-not-found',
        detail: `${record.about.name} has no node ${slot} that runs a program`,
      });
    const { state, silent, generation } = nodeView(record, row, liveness, clusters.now());
    if (silent || (state !== 'joined' && state !== 'serving')) {
      const detail = `The machine of ${slot} is ${silent ? 'silent' : state}. This needs a running machine, so check \`skep nodes\`.`;
      throw new ProblemError({ code: 'node-silent', detail });
    }
    return { slot, generation };
  }

  /** Returns the slot's machine, and adds to the events that someone has entered it. */
  async function enter(record: ClusterRecord, slot: string, program = 'cp') {
    const machine = runningMachine(record, slot);
    await recordEntry(clusters, record, machine, program);
    return machine;
  }

  function bodyOf({ body }: CallRequest) {
    if (body === null) throw badRequest('The request has no body. Send the bytes in it.');
    return body;
  }

  return {
    async copyFromNode({ params, query: { path }, request }) {
      const record = find(params.cluster);
      const order = { direction: 'from-node', id: newId(), path } as const;
      const { body, bytes } = await copies.download(
        record,
        await enter(record, params.slot),
        order,
        request.signal,
      );
      const headers = { 'content-type': TAR, [copyHeaders.id]: order.id, [copyHeaders.bytes]: String(bytes) };
      return new Response(body, { headers });
    },

    async copyToNode({ params, query: { path, name, replace }, request }) {
      const record = find(params.cluster);
      const body = bodyOf(request);
      const order = { direction: 'to-node', id: newId(), path, name, replaces: replace === 'true' } as const;
      return copies.upload(record, await enter(record, params.slot), order, body, request.signal);
    },

    async runCommand({ params, body: line, request }) {
      const record = find(params.cluster);
      const order = { direction: 'command', id: newId(), ...line } as const;
      const machine = await enter(record, params.slot, programNameOf(line.command));
      const { body } = await copies.download(record, machine, order, request.signal);
      return new Response(body, { headers: { 'content-type': BYTES, [copyHeaders.id]: order.id } });
    },

    async sendCommandInput({ params, request }) {
      return copies.sendInput(find(params.cluster), params.copy, bodyOf(request));
    },

    async listScrapeTargets({ params: { cluster }, request }) {
      const record = find(cluster);
      // Prometheus reaches the control API at the address that it has just used, which may be that of a tunnel.
      const targets = [new URL(request.url).host];
      const rows = [...record.slots.values()].filter((row) => hasScrape(record, row));
      return rows.map(({ slot, group }) => ({
        targets,
        labels: {
          __metrics_path__: `/v1/clusters/${cluster}/nodes/${slot}/metrics`,
          // By default, this would be the address, which all nodes share.
          instance: `${cluster}/${slot}`,
          cluster,
          group,
          node: slot,
        },
      }));
    },

    async scrapeNode({ params: { cluster, slot } }) {
      const record = find(cluster);
      const row = record.slots.get(slot);
      if (row !== undefined && !hasScrape(record, row))
        throw new ProblemError({
          code: 'node-not-found',
          detail: `${slot} has no metrics to scrape. Add \`scrape\` to a group of programs.`,
        });
      const text = await copies.scrape(record, runningMachine(record, slot), newId());
      // The type is never the program's own, so that a browser cannot run its answer as a page of the control API.
      return new Response(inChunks(text), { headers: { 'content-type': METRICS_CONTENT_TYPE } });
    },

    async getCopy({ params }) {
      return copies.resultOf(find(params.cluster), params.copy);
    },

    async sendCopy({ params, query, machine, request }) {
      await copies.send(find(params.cluster), machine!, params.copy, bodyOf(request), query.bytes);
      return undefined;
    },

    async receiveCopy({ params, machine }) {
      const body = await copies.receive(find(params.cluster), machine!, params.copy);
      return new Response(body, { headers: { 'content-type': BYTES } });
    },

    async endCopy({ params, body, machine }) {
      copies.finish(find(params.cluster), machine!, params.copy, body);
      return undefined;
    },
  };
}
