/** A topology with tags: one suite for all runners. The programs report the nodes that they hear. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunEvent, RunRecord } from '@skep/contract';
import { beforeAll, describe, expect, it } from 'vitest';
import type { LifeRunner } from './program-life.ts';

/** Greets all nodes from its first moment on. `missing` counts the neighbours that it has not heard lately. */
const greeter = `
const { SKEP_SLOT, SKEP_NODES, SKEP_NEIGHBOURS } = process.env;
const print = (line) => console.log(JSON.stringify(line));
const readNodes = () => JSON.parse(require('fs').readFileSync(SKEP_NODES));
const said = new Set();
const say = (event) => {
  if (!said.has(event)) print({ event });
  said.add(event);
};
const heardAt = {};
const socket = require('dgram').createSocket('udp4').on('message', (name) => {
  heardAt[name] = Date.now();
  say('heard ' + name);
});
function greet() {
  const nodes = readNodes();
  const { neighbours } = nodes.find(({ name }) => name === SKEP_SLOT);
  for (const { name, address, tags } of nodes) {
    if (name !== SKEP_SLOT) socket.send(SKEP_SLOT, 7000, address, () => {});
    if (neighbours.includes(name)) say('listed ' + name);
    if (neighbours.includes(name) && tags?.id === 'id of ' + name) say('tagged ' + name);
  }
  print({ metrics: { up: 1, missing: neighbours.filter((name) => !(heardAt[name] > Date.now() - 2000)).length } });
  setTimeout(greet, 200);
}
for (const { name, address } of readNodes()) if (SKEP_NEIGHBOURS.split(' ').includes(address)) say('given ' + name);
print({ tags: { id: 'id of ' + SKEP_SLOT } });
socket.bind(7000, greet);`;

function scenarioOf(canMove = false) {
  const program = { command: ['node', '-e', greeter], ready: { log: 'metrics' } };
  const afterJoin = { at: '3s', when: { metric: 'app.up.sum', atLeast: 6 } };
  return {
    name: 'topology',
    cluster: { reportInterval: '250ms', groups: { app: { ...program, count: 5 }, boot: program } },
    network: { latency: '5ms', topology: { random: 2, groups: ['app'] } },
    timeline: [
      { at: '2s', join: { group: 'app' } },
      ...(canMove ? [{ at: '2s', fault: { kind: 'move', nodes: 'app-2' } }] : []),
      { ...afterJoin, after: '3s', leave: 'app-1' },
      // This keeps the run going while the nodes use their new edges.
      { ...afterJoin, after: '7s', script: { nodes: 'boot', command: 'true' } },
    ],
    expect: { metrics: [{ metric: 'app.missing', atMost: 0 }] },
    limit: '2m',
  };
}

export function describeTopology(
  title: string,
  runner: Pick<LifeRunner, 'run'> & { canMove?: boolean },
): void {
  describe(`a topology with tags: ${title}`, () => {
    const staying = ['app-2', 'app-3', 'app-4', 'app-5', 'app-6'];
    let events: RunEvent[];
    let initial: NonNullable<RunRecord['edges']>;
    let all: typeof initial;
    const namesAfter = (word: string, slot: string) =>
      events
        .flatMap((each) => (each.kind === 'program-event' && each.slot === slot ? each.data.message : []))
        .flatMap((message) => (message.startsWith(word) ? message.split(' ')[1] : []))
        .sort();
    const neighboursOf = (slot: string, edges = all) =>
      edges
        .filter(({ from, to }) => from === slot || to === slot)
        .map(({ from, to }) => (from === slot ? to : from))
        .sort();

    beforeAll(async () => {
      const folder = mkdtempSync(join(tmpdir(), 'skep-topology-'));
      const [file, out] = [join(folder, 'topology.yaml'), join(folder, 'out')];
      writeFileSync(file, JSON.stringify(scenarioOf(runner.canMove)));
      const { code, stdout, stderr } = await runner.run(['run', file, '--out', out]);
      expect(code, stdout + stderr).toBe(0);
      const read = (name: string) => readFileSync(globSync(`${out}/**/${name}`)[0]!, 'utf8').trim();
      events = read('events.ndjson')
        .split('\n')
        .map((line) => JSON.parse(line));
      initial = JSON.parse(read('run.json')).edges;
      all = [...initial, ...events.flatMap(({ kind, data }) => (kind === 'edge-added' ? data : []))];
      return () => rmSync(folder, { recursive: true });
    }, 900_000);

    it('keeps the edges and their latencies in the bundle', () => {
      expect(initial).toHaveLength(5);
      expect(neighboursOf('app-6')).not.toEqual([]);
      expect(new Set(all.map(({ latencyMs }) => latencyMs))).toEqual(new Set([5]));
    });

    it('lets a node hear only its neighbours, and the nodes outside the graph', () => {
      for (const slot of staying)
        expect(namesAfter('heard', slot)).toEqual([...neighboursOf(slot), 'boot-1']);
      expect(namesAfter('heard', 'boot-1')).toEqual(['app-1', ...staying]);
    });

    it('tells a node its first neighbours, and the later ones', () => {
      expect(namesAfter('given', 'app-3')).toEqual(neighboursOf('app-3', initial));
      for (const slot of staying) expect(namesAfter('listed', slot)).toEqual(neighboursOf(slot));
    });

    it('tells a node the tags of its neighbours', () => {
      for (const slot of staying) expect(namesAfter('tagged', slot)).toEqual(neighboursOf(slot));
    });
  });
}
