/** The acceptance run's own programs. They need a build, and show whether a topology holds and a disk lasts. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Each node sends to all nodes, and counts whether it hears its neighbours and any others. */
const PROGRAM = `import { createSocket } from 'node:dgram';
import { readFileSync } from 'node:fs';

const { SKEP_NODES, SKEP_SLOT } = process.env;
const senders = new Set();
const socket = createSocket('udp4').on('message', (name) => senders.add(String(name)));
socket.bind(7000);
setInterval(() => {
  const nodes = JSON.parse(readFileSync(SKEP_NODES, 'utf8'));
  const own = nodes.find(({ name }) => name === SKEP_SLOT);
  for (const node of nodes) if (node !== own) socket.send(SKEP_SLOT, 7000, node.address, () => {});
  const others = [...senders].filter((name) => !own.neighbours.includes(name)).length;
  console.log(JSON.stringify({ metrics: { neighbours: senders.size - others, others } }));
}, 500);
`;

/** A line of three nodes has two edges, and both ends of each edge hear each other. */
const SCENARIO = `name: acceptance-program
cluster:
  groups:
    app: { count: 3, build: ., ready: { log: metrics } }
network: { topology: line }
for: 15s
expect:
  metrics:
    - { metric: app.neighbours.sum, atLeast: 4, holds: atEnd }
    - { metric: app.others, atMost: 0, holds: always }
`;

/** Creates `folder` with the program, its Dockerfile and its scenario. Returns the scenario's path. */
export function writeProgram(folder: string, baseImage: string): string {
  mkdirSync(folder);
  writeFileSync(join(folder, 'Dockerfile'), `FROM ${baseImage}\nCOPY app.mjs /\nCMD ["node", "/app.mjs"]\n`);
  writeFileSync(join(folder, 'app.mjs'), PROGRAM);
  writeFileSync(join(folder, 'scenario.yaml'), SCENARIO);
  return join(folder, 'scenario.yaml');
}

/** Writes a random text once, and publishes the file as a tag at each start. */
const KEEPER = `cd $SKEP_DATA; [ -e note ] || cat /proc/sys/kernel/random/uuid >note; sync
echo '{"tags": {"note": "'$(cat note)'"}}'; exec sleep 1d`;

/** Writes the spec of a lasting cluster into the folder of `writeProgram`, whose image it uses. Returns its path. */
export function writeKeeper(folder: string, name: string): string {
  const path = join(folder, 'keeper.yaml');
  const keeper = { build: '.', disk: '1GiB', command: KEEPER, ready: { log: 'note' } };
  writeFileSync(path, JSON.stringify({ name, groups: { keeper } }));
  return path;
}
