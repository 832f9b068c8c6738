#!/usr/bin/env node
import { once } from 'node:events';
// Fake `aws ssm start-session`. Asks TUNNEL_SESSIONS (see session.ts) for the way to the instance, and appends its pid and
// arguments to the file TUNNEL_LOG. A test without instances sets TUNNEL_TARGET (HOST:PORT) instead.
import { appendFileSync } from 'node:fs';
import { get } from 'node:http';
import { connect, createServer } from 'node:net';

const args = process.argv.slice(2);
const option = (name) => args[args.indexOf(name) + 1];
appendFileSync(process.env.TUNNEL_LOG, `${JSON.stringify({ pid: process.pid, args })}\n`);
if (args[0] !== 'ssm' || args[1] !== 'start-session') {
  console.error(`unsupported command: ${args.join(' ')}`);
  process.exit(252);
}
if (option('--document-name') !== 'AWS-StartPortForwardingSession') {
  console.error('An error occurred (InvalidDocument) when calling the StartSession operation');
  process.exit(254);
}
// A test that kills the command must not leave this process behind.
const parent = process.ppid;
setInterval(() => process.ppid === parent || process.exit(), 5_000);
const { localPortNumber = [0], portNumber } = parseParameters(option('--parameters'));
const [host, port] = process.env.TUNNEL_TARGET?.split(':') ?? [
  '127.0.0.1',
  await openSession(option('--target')),
];
const server = createServer((near) => {
  const far = connect(Number(port), host);
  near.on('error', () => far.destroy());
  far.on('error', () => near.destroy());
  near.pipe(far).pipe(near);
}).listen(Number(localPortNumber[0]), '127.0.0.1', () => {
  console.log(`Port ${server.address().port} opened for sessionId stand-in.\nWaiting for connections...`);
});

/** Returns the local port that leads to the instance. Ends this process when the instance ends. */
async function openSession(instance) {
  const [response] = await once(
    get(`${process.env.TUNNEL_SESSIONS}/${instance}/${portNumber[0]}`),
    'response',
  );
  if (response.statusCode === 404) {
    console.error(
      `An error occurred (TargetNotConnected) when calling the StartSession operation: ${instance} is not connected.`,
    );
    process.exit(254);
  }
  response.once('close', () => {
    console.log('Exiting session with sessionId: stand-in.');
    process.exit();
  });
  const [port] = await once(response, 'data');
  return String(port);
}

/** The AWS CLI accepts JSON, or the shorthand `name=value,name=value`. */
function parseParameters(text) {
  if (text.trimStart().startsWith('{')) return JSON.parse(text);
  const pairs = text.split(',').map((pair) => pair.split('='));
  return Object.fromEntries(pairs.map(([name, value]) => [name, [value]]));
}
