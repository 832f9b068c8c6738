/** Connects to the control API's server with s2n-tls, the TLS library of AWS's load balancers. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:tls';
import { promisify } from 'node:util';
import { serverIdentity } from '@skep/control-api/certificate';
import { createNodeHost } from '@skep/host/node';
import { afterAll, expect, it } from 'vitest';
import { pathOf } from '../../tools/aws-local/account/emulator.ts';

const python = pathOf('python');
/** The idle timeout in infra/lib/control-load-balancer.ts. */
const IDLE_TIMEOUT_SECONDS = 300;

/** Like a load balancer, the client does not verify the certificate. It prints the status and the headers. */
const CLIENT = `
import json, sys
from awscrt import http, io
options = io.TlsContextOptions()
options.verify_peer = False
tls = io.ClientTlsContext(options).new_connection_options()
connection = http.HttpClientConnection.new("127.0.0.1", int(sys.argv[1]), tls_connection_options=tls).result()
request = http.HttpRequest("GET", "/healthz", http.HttpHeaders([("host", "10.83.0.5:7700")]))
stream = connection.request(request, lambda status_code, headers, **_: print(json.dumps([status_code, dict(headers)])))
stream.activate()
stream.completion_future.result()
`;

const host = createNodeHost();
afterAll(() => host.close());
const tls = await serverIdentity(new Uint8Array(32).fill(1), 'control.bees.internal');
const { local } = await host.http.serve({ host: '127.0.0.1', port: 0 }, async () => new Response('ok'), {
  tls,
});

it('awscrt connects, and its connection stays open longer than a load balancer keeps it', async () => {
  const { stdout } = await promisify(execFile)(python, ['-c', CLIENT, String(local.port)]);
  const [status, headers] = JSON.parse(stdout);
  expect(status).toBe(200);
  expect(Number(/timeout=(\d+)/.exec(headers['Keep-Alive'])![1])).toBeGreaterThan(IDLE_TIMEOUT_SECONDS);
}, 60_000);

it('a client connects with TLS 1.2 and a cipher of the load balancer', async () => {
  const ciphers = 'ECDHE-ECDSA-AES128-GCM-SHA256';
  const socket = connect({ ...local, maxVersion: 'TLSv1.2', ciphers, rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  expect(socket.getProtocol()).toBe('TLSv1.2');
  socket.destroy();
});
