/** Port mapping by UPnP, for versions 1 and 2 of the Internet Gateway Device. */
import { HostError, type HttpInit, type Route } from '@skep/host';
import { askRouter, type Mapper, type MapperHost } from './mapper.ts';

const ssdpGroup = { host: '239.255.255.250', port: 1900 };
/** Devices of version 2 respond to this search too. */
const search = [
  'M-SEARCH * HTTP/1.1',
  `HOST: ${ssdpGroup.host}:${ssdpGroup.port}`,
  'MAN: "ssdp:discover"',
  'MX: 1',
  'ST: urn:schemas-upnp-org:device:InternetGatewayDevice:1',
  '\r\n',
].join('\r\n');
const connectionService = /^urn:schemas-upnp-org:service:WAN(IP|PPP)Connection:\d$/;
const ONLY_PERMANENT_LEASES = '725';
/** Max attempts to find an external port that is free and allowed. */
const PORT_TRIES = 4;
const MAX_RESPONSE_CHARACTERS = 256 * 1024;
const TIMEOUT_MS = 5_000;

interface Service {
  readonly type: string;
  readonly url: string;
}

export function upnpMapper(host: MapperHost, route: Route): Mapper {
  let services: readonly Service[] = [];
  const map: Mapper = async ({ protocol, internalPort, externalPort, lifetimeSeconds }, signal) => {
    if (services.length === 0) services = await findServices(host, route, signal);
    // A router may list a PPP and an IP connection, of which only one is in use.
    for (const service of services) {
      let [port, seconds] = [externalPort, lifetimeSeconds];
      for (let tries = 0; tries < PORT_TRIES; tries++) {
        const key = { RemoteHost: '', ExternalPort: port, Protocol: protocol };
        const target = { InternalPort: internalPort, InternalClient: route.localHost, Enabled: 1 };
        const mapping = { ...key, ...target, PortMappingDescription: 'Skep', LeaseDuration: seconds };
        const error = await (lifetimeSeconds === 0
          ? call(host, service, 'DeletePortMapping', key, signal)
          : call(host, service, 'AddPortMapping', mapping, signal));
        if (error === undefined) {
          services = [service];
          return { externalPort: port, lifetimeSeconds };
        }
        // Another port may belong to another program, so a removal must not try it.
        if (lifetimeSeconds === 0) break;
        if (error === ONLY_PERMANENT_LEASES) seconds = 0;
        else port = 49_152 + Math.floor(host.random.float() * 16_384);
      }
    }
    throw new HostError('refused', 'The router refused the mapping.');
  };
  return async (request, signal) => {
    // UPnP names a mapping by its external port. A guess could remove the mapping of another computer.
    if (request.externalPort === 0) throw new HostError('refused', 'The granted port is unknown.');
    return map(request, signal).catch((error) => {
      // Search again after a failure, because a router that restarts may change its URLs.
      services = [];
      throw error;
    });
  };
}

async function findServices(host: MapperHost, route: Route, signal: AbortSignal): Promise<Service[]> {
  const message = new TextEncoder().encode(search);
  const targets = [ssdpGroup, { ...ssdpGroup, host: route.gateway }];
  const read = (response: Uint8Array) => decodeLocation(response, route.gateway);
  const location = await askRouter(host, route, { message, targets, read }, signal);
  return decodeServices((await fetchText(host, location, { signal })).text, location);
}

/** Returns the URL of the router's description from a search response, if it points at `gateway`. */
export function decodeLocation(response: Uint8Array, gateway: string): string | undefined {
  const [, location = ''] = /^location:[ \t]*(\S+)/im.exec(new TextDecoder().decode(response)) ?? [];
  return urlAt(gateway, location);
}

/** Returns up to four services that can map ports, from the description at `location`. */
export function decodeServices(xml: string, location: string): Service[] {
  const { hostname } = new URL(location);
  const base = urlAt(hostname, textOf(xml, 'URLBase')) ?? location;
  const services = xml.split('</service>').flatMap((part) => {
    const type = textOf(part, 'serviceType');
    const url = connectionService.test(type) && urlAt(hostname, textOf(part, 'controlURL'), base);
    return url ? [{ type, url }] : [];
  });
  return services.slice(0, 4);
}

/** Rejects other hosts, so that a forged response cannot direct our requests at them. */
function urlAt(gateway: string, text: string, base?: string): string | undefined {
  const url = URL.parse(text, base);
  return url?.protocol === 'http:' && url.hostname === gateway ? url.href : undefined;
}

function textOf(xml: string, element: string): string {
  const [, text = ''] = new RegExp(`<(?:\\w+:)?${element}>([^<]*)`).exec(xml) ?? [];
  return text.trim().replaceAll('&amp;', '&');
}

/** Calls a SOAP action. Resolves with undefined on success, and otherwise with the UPnP error code. */
async function call(
  host: MapperHost,
  { type, url }: Service,
  action: string,
  values: Record<string, string | number>,
  signal: AbortSignal,
): Promise<string | undefined> {
  const fields = Object.entries(values).map(([name, value]) => `<New${name}>${value}</New${name}>`);
  const body =
    '<?xml version="1.0"?><s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/" ' +
    's:encodingStyle="http://schemas.xmlsoap.org/soap/encoding/">' +
    `<s:Body><u:${action} xmlns:u="${type}">${fields.join('')}</u:${action}></s:Body></s:Envelope>`;
  const headers = { 'Content-Type': 'text/xml; charset="utf-8"', SOAPAction: `"${type}#${action}"` };
  const { ok, text } = await fetchText(host, url, { method: 'POST', headers, body, signal });
  // Some routers send a login page or a fault with status 200. Others confirm with an empty body.
  const isConfirmed = ok && (text.trim() === '' || text.includes(`${action}Response`));
  return isConfirmed ? undefined : textOf(text, 'errorCode');
}

async function fetchText({ http }: MapperHost, url: string, init: HttpInit) {
  const { ok, body } = await http.fetch(url, { ...init, timeoutMs: TIMEOUT_MS });
  let text = '';
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += chunk;
    if (text.length > MAX_RESPONSE_CHARACTERS) break;
  }
  return { ok, text };
}
