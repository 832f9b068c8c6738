/**
 * Measures how many DHT lookups succeed under two Sybil attacks, in the simulator. The results depend only on the
 * options. See docs/how-to/use-reputation.md.
 */
import { parseArgs } from 'node:util';
import { runSybilAttack } from './sim/sybils.ts';

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '10000' },
    percent: { type: 'string', default: '20' },
    hostile: { type: 'string', default: '32' },
    'vary-lists': { type: 'boolean', default: false },
    lookups: { type: 'string', default: '1000' },
    bep42: { type: 'string', multiple: true, default: ['off', 'on'] },
    seed: { type: 'string', default: '1' },
  },
});
const nodes = Number(values.nodes);
const common = {
  nodes,
  hostilePerKey: Number(values.hostile),
  variesLists: values['vary-lists'],
  lookups: Number(values.lookups),
  seed: Number(values.seed),
};

console.log('| Attack | BEP 42 | Lookups that succeed | Messages per lookup |\n| --- | --- | --- | --- |');
for (const bep42 of values.bep42.map((value) => value === 'on')) {
  const print = (
    attack: string,
    { found, messagesPerLookup }: { found: number; messagesPerLookup: number },
  ) =>
    console.log(
      `| ${attack} | ${bep42 ? 'on' : 'off'} | ${(100 * found).toFixed(1)} % | ${messagesPerLookup.toFixed(0)} |`,
    );
  const [everywhere] = await runSybilAttack({
    ...common,
    bep42,
    sybilShare: Number(values.percent) / 100,
    keys: 0,
  });
  print(`${values.percent} % random Sybils`, everywhere!);
  // Many keys average out luck. But each adds hostile nodes, which also disturb the lookups of other keys.
  const [elsewhere, ...atKeys] = await runSybilAttack({
    ...common,
    bep42,
    sybilShare: 0,
    keys: Math.ceil(nodes / 1_000),
  });
  for (const result of atKeys) print(`${values.hostile} at the key, ${result.keys}`, result);
  print(`${values.hostile} at other keys`, elsewhere!);
}
