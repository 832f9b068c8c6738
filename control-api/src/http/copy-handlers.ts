/** The handlers for copies to and from the node of a program. */
import { copyHeaders, runsProgram, TAR } from '@skep/contract';
import { toHex } from '@skep/host/bytes';
import { nodeView } from '../agents/node-views.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { ProblemError } from '../decisions/problem-error.ts';
import { badRequest } from '../seedbox/sources.ts';
import type { HandlerComponents, Handlers } from './handler-types.ts';

export function createCopyHandlers(
  { host, clusters, liveness, reports: { copies } }: HandlerComponents,
  find: (name: string) => ClusterRecord,
): Pick<Handlers, 'copyFromNode' | 'copyToNode' | 'getCopy' | 'sendCopy' | 'receiveCopy' | 'endCopy'> {
  const newId = () => toHex(host.random.bytes(8));

  /** Returns the slot's machine, and adds to the events that someone has entered it. */
  async function enter(record: ClusterRecord, slot: string) {
    const row = record.slots.get(slot);
    if (row === undefined || !runsProgram(slot))
      throw new ProblemError({
        code: 'node-not-found',
        detail: `${record.about.name} has no node ${slot} that runs a program`,
      });
    const { state, silent, generation } = nodeView(record, row, liveness, clusters.now());
    if (silent || (state !== 'joined' && state !== 'serving')) {
      const detail = `The machine of ${slot} is ${silent ? 'silent' : state}. A copy needs a running machine, so check \`skep nodes\`.`;
      throw new ProblemError({ code: 'node-silent', detail });
    }
    const events = [{ kind: 'exec-started' as const, slot, generation, data: { program: 'cp' } }];
    return clusters.transact(record, () => ({ answer: { slot, generation }, events }));
  }

  function bodyOf({ body }: Request) {
    if (body === null) throw badRequest('The request has no body. Send a tar archive.');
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

    async getCopy({ params }) {
      return copies.resultOf(find(params.cluster), params.copy);
    },

    async sendCopy({ params, query, machine, request }) {
      await copies.send(find(params.cluster), machine!, params.copy, bodyOf(request), query.bytes);
      return undefined;
    },

    async receiveCopy({ params, machine }) {
      const body = await copies.receive(find(params.cluster), machine!, params.copy);
      return new Response(body, { headers: { 'content-type': TAR } });
    },

    async endCopy({ params, body, machine }) {
      copies.finish(find(params.cluster), machine!, params.copy, body);
      return undefined;
    },
  };
}
