import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../test/setup/free-port.ts';

it.each(['portNumber=7701,localPortNumber=PORT', '{"portNumber":["7701"],"localPortNumber":["PORT"]}'])(
  'opens a tunnel with --parameters %s',
  async (parameters) => {
    const target = createServer((_, response) => response.end('inside')).listen(0, '127.0.0.1');
    await once(target, 'listening');
    const port = String(await freePort());
    const command = ['ssm', 'start-session', '--document-name', 'AWS-StartPortForwardingSession'];
    const tunnel = spawn(
      process.execPath,
      [
        join(import.meta.dirname, 'fake-tunnel.js'),
        ...command,
        '--parameters',
        parameters.replace('PORT', port),
      ],
      {
        env: {
          TUNNEL_LOG: '/dev/null',
          TUNNEL_TARGET: `127.0.0.1:${(target.address() as AddressInfo).port}`,
        },
      },
    );
    onTestFinished(() => {
      tunnel.kill();
      target.close();
    });
    await once(tunnel.stdout, 'readable');
    const response = await fetch(`http://127.0.0.1:${port}`);
    expect(await response.text()).toBe('inside');
  },
);
