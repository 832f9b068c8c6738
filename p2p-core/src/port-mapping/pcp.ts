/** The MAP requests of the Port Control Protocol (RFC 6887) and of its predecessor NAT-PMP (RFC 6886). */

import { HostError, parseIp, type Route } from '@skep/host';
import { equalBytes } from '@skep/host/bytes';
import { askRouter, type Grant, type Mapper, type MapperHost, type MapRequest } from './mapper.ts';

const SERVER_PORT = 5351;
const PCP_VERSION = 2;
const PCP_MAP = 1;
const ipProtocols = { TCP: 6, UDP: 17 };
const pmpOpcodes = { UDP: 1, TCP: 2 };
const RESPONSE_BIT = 0x80;

const viewOf = (bytes: Uint8Array) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export function pcpMapper(host: MapperHost, route: Route): Mapper {
  // The router renews or removes a mapping only for the nonce that created it.
  const nonce = host.random.bytes(12);
  return mapperOf(host, route, (request) => encodePcp(request, route.localHost, nonce), decodePcp);
}

export function natPmpMapper(host: MapperHost, route: Route): Mapper {
  return mapperOf(host, route, encodeNatPmp, decodeNatPmp);
}

function mapperOf(
  host: MapperHost,
  route: Route,
  encode: (request: MapRequest) => Uint8Array,
  decode: typeof decodePcp,
): Mapper {
  return async (request, signal) => {
    // Both protocols require a removal to suggest no port.
    const message = encode(request.lifetimeSeconds === 0 ? { ...request, externalPort: 0 } : request);
    const targets = [{ host: route.gateway, port: SERVER_PORT }];
    const read = (response: Uint8Array) => decode(response, message);
    const grant = await askRouter(host, route, { message, targets, read }, signal);
    if (grant === 'refused') throw new HostError('refused', 'The router refused the mapping.');
    return grant;
  };
}

function encodePcp(request: MapRequest, localHost: string, nonce: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(60);
  const view = viewOf(bytes);
  bytes.set([PCP_VERSION, PCP_MAP]);
  view.setUint32(4, request.lifetimeSeconds);
  bytes.set(parseIp(`::ffff:${localHost}`)!, 8);
  bytes.set(nonce, 24);
  bytes[36] = ipProtocols[request.protocol];
  view.setUint16(40, request.internalPort);
  view.setUint16(42, request.externalPort);
  bytes.set(parseIp('::ffff:0.0.0.0')!, 44);
  return bytes;
}

/** Reads the response to the PCP request `sent`. Returns undefined for any other datagram. */
export function decodePcp(response: Uint8Array, sent: Uint8Array): Grant | 'refused' | undefined {
  if (response.length < 4 || response[1]! < RESPONSE_BIT) return undefined;
  // A router that knows only NAT-PMP responds with its own version.
  if (response[0] !== PCP_VERSION || response[3] !== 0) return 'refused';
  // The response repeats the nonce and the protocol.
  if (response.length < 60 || !equalBytes(response.subarray(24, 37), sent.subarray(24, 37))) return undefined;
  return { externalPort: viewOf(response).getUint16(42), lifetimeSeconds: viewOf(response).getUint32(4) };
}

function encodeNatPmp(request: MapRequest): Uint8Array {
  const bytes = new Uint8Array(12);
  const view = viewOf(bytes);
  bytes[1] = pmpOpcodes[request.protocol];
  view.setUint16(4, request.internalPort);
  view.setUint16(6, request.externalPort);
  view.setUint32(8, request.lifetimeSeconds);
  return bytes;
}

/** Reads the response to the NAT-PMP request `sent`. Returns undefined for any other datagram. */
export function decodeNatPmp(response: Uint8Array, sent: Uint8Array): Grant | 'refused' | undefined {
  if (response.length < 4 || response[1] !== sent[1]! + RESPONSE_BIT) return undefined;
  const view = viewOf(response);
  if (response[0] !== 0 || view.getUint16(2) !== 0) return 'refused';
  if (response.length < 16 || view.getUint16(8) !== viewOf(sent).getUint16(4)) return undefined;
  return { externalPort: view.getUint16(10), lifetimeSeconds: view.getUint32(12) };
}
