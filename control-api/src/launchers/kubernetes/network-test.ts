/**
 * Two short-lived pods test the network before a cluster starts. Otherwise a firewall would look like a fault of
 * the user's system. Both connect to the control API, and the second one contacts the first over UDP and TCP.
 */
import { OTHERS, rulesOf } from '@skep/contract';
import { type LaunchRequest, slotPorts } from '../../ports/launcher.ts';
import { labels } from '../docker/naming.ts';
import { type PodParts, podOf } from './manifests.ts';

export const NETWORK_TEST = 'network-test';
/** A new Service or NetworkPolicy needs some seconds to take effect. */
export const NETWORK_TEST_MS = 15_000;

/** The arguments are the control API's URL, the time limit, the port and, in the second pod, the first one's address. */
const networkTestScript = `
const [api, limitMs, port, peer] = process.argv.slice(1);
const { hostname, port: apiPort } = new URL(api);
const tcp = (host, port) => (done, fail) => net.connect(port, host, done).on('error', fail);
const udpSocket = () => dgram.createSocket(net.isIPv6(process.env.SKEP_ADDRESS) ? 'udp6' : 'udp4');
const udp = (done, fail) => udpSocket().on('message', done).on('error', fail).send('skep', port, peer);
const test = (path, attempt) => new Promise((done) => {
  let why = 'no answer';
  const again = () => attempt(() => done(timers.forEach(clearTimeout)), (error) => (why = error.code));
  const giveUp = () => process.stderr.write(path + ' (' + why + ')', () => process.exit(3));
  const timers = [setInterval(again, 250), setTimeout(giveUp, limitMs)];
  again();
});
process.on('SIGTERM', () => process.exit(1));
test('TCP to the control API at ' + hostname + ':' + apiPort, tcp(hostname, apiPort)).then(async () => {
  if (peer) {
    await test('UDP between pods', udp);
    await test('TCP between pods', tcp(peer, port));
    process.exit(0);
  }
  const echo = udpSocket().on('message', (data, from) => echo.send(data, from.port, from.address));
  echo.bind(port);
  net.createServer((socket) => socket.destroy()).listen(port);
});`;
/** The script's exit code for a blocked path, which it names in its output. */
export const BLOCKED = 3;

/** The pod has the labels and the placement of a node, so that the same policies apply to it. */
export function networkTestPod(
  parts: PodParts,
  { machine, config: { apiUrl, cluster } }: LaunchRequest,
  ownerUid: string,
  silentNodes: readonly string[],
  peer?: string,
) {
  const request = {
    machine: { ...machine, slot: NETWORK_TEST, generation: peer ? 2 : 1, attempt: 1, token: '' },
    config: { cluster, role: 'peer', group: OTHERS } as LaunchRequest['config'],
    rules: rulesOf({ owner: 'run' }),
  };
  const { metadata, spec } = podOf(parts, request, ownerUid, silentNodes);
  const words = [apiUrl, NETWORK_TEST_MS, slotPorts.listen.port, peer ?? ''].map(String);
  const container = {
    ...spec.containers[0],
    args: ['node', '-e', networkTestScript, ...words],
    volumeMounts: [],
    terminationMessagePolicy: 'FallbackToLogsOnError',
  };
  // Traffic within one Kubernetes node does not pass the firewalls between them.
  const labelSelector = { matchLabels: { [labels.cluster]: machine.clusterUid } };
  const apart = [{ weight: 100, podAffinityTerm: { labelSelector, topologyKey: 'kubernetes.io/hostname' } }];
  const affinity = {
    ...('affinity' in spec && spec.affinity),
    podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: apart },
  };
  return { metadata, spec: { ...spec, affinity, containers: [container], volumes: [] } };
}
