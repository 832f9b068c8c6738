#!/usr/bin/env node
// Fake `aws ssm start-session`. Forwards connections to TUNNEL_TARGET (HOST:PORT) instead of an instance, and
// appends its pid and arguments to the file TUNNEL_LOG.
import { appendFileSync } from 'node:fs';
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
const { localPortNumber = [0] } = parseParameters(option('--parameters'));
const [host, port] = process.env.TUNNEL_TARGET.split(':');
const server = createServer((near) => {
  const far = connect(Number(port), host);
  near.on('error', () => far.destroy());
  far.on('error', () => near.destroy());
  near.pipe(far).pipe(near);
}).listen(Number(localPortNumber[0]), '127.0.0.1', () => {
  console.log(`Port ${server.address().port} opened for sessionId stand-in.\nWaiting for connections...`);
});

/** The AWS CLI accepts JSON, or the shorthand `name=value,name=value`. */
function parseParameters(text) {
  if (text.trimStart().startsWith('{')) return JSON.parse(text);
  const pairs = text.split(',').map((pair) => pair.split('='));
  return Object.fromEntries(pairs.map(([name, value]) => [name, [value]]));
}
