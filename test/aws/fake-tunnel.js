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
const { localPortNumber } = JSON.parse(option('--parameters'));
const [host, port] = process.env.TUNNEL_TARGET.split(':');
createServer((near) => {
  const far = connect(Number(port), host);
  near.on('error', () => far.destroy());
  far.on('error', () => near.destroy());
  near.pipe(far).pipe(near);
}).listen(Number(localPortNumber[0]), '127.0.0.1', () => {
  console.log(`Port ${localPortNumber[0]} opened for sessionId stand-in.\nWaiting for connections...`);
});
