/**
 * Routes each request: denies it, handles it locally, or forwards it to MiniStack and patches the response if needed.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type Server, type ServerResponse } from 'node:http';
import { buffer, text } from 'node:stream/consumers';
import { refuseRemoteCallers } from '../gateway.ts';
import type { Call } from './actions.ts';
import type { Builds } from './builds.ts';
import type { Ec2 } from './ec2.ts';
import { answerByLimits, type Limits } from './limits.ts';
import { type Permissions, withRoleSession } from './permissions.ts';
import { Ec2Error, writeError } from './query-protocol.ts';
import type { ScalingGroups } from './scaling-groups.ts';

export interface ProxyOptions {
  /** MiniStack's URL. */
  readonly upstream: string;
}

export class MiniStackProxy {
  readonly #ec2: Ec2;
  readonly #builds: Builds;
  readonly #groups: ScalingGroups;
  readonly #permissions: Permissions;
  readonly #limits: Limits;
  readonly #upstream: URL;
  #port = 0;
  readonly #servers: Server[] = [];

  constructor(
    components: { ec2: Ec2; builds: Builds; groups: ScalingGroups; permissions: Permissions; limits: Limits },
    { upstream }: ProxyOptions,
  ) {
    this.#ec2 = components.ec2;
    this.#builds = components.builds;
    this.#groups = components.groups;
    this.#permissions = components.permissions;
    this.#limits = components.limits;
    this.#upstream = new URL(upstream);
  }

  /** Call once for each address. */
  async listen(host: string, port: number): Promise<void> {
    this.#port = port;
    const server = createServer((incoming, outgoing) => {
      this.#handle(incoming, outgoing).catch(() => outgoing.destroy());
    });
    // Disable the timeout, because a Lambda invocation may take up to 15 minutes.
    server.requestTimeout = 0;
    refuseRemoteCallers(server, host);
    server.listen(port, host);
    await once(server, 'listening');
    this.#servers.push(server);
  }

  async close(): Promise<void> {
    for (const server of this.#servers.splice(0)) {
      const closed = once(server, 'close');
      server.close();
      server.closeAllConnections();
      await closed;
    }
  }

  async #handle(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    const service = serviceOf(incoming);
    if (service === undefined) return this.#forward(incoming, outgoing);
    const bytes = await buffer(incoming);
    const body = bytes.toString('utf8');
    const operation = incoming.headers['x-amz-target']?.toString().split('.')[1];
    const url = new URL(incoming.url!, this.#upstream);
    const call = { service, method: incoming.method!, url, operation, body };
    const denial = await this.#permissions.denialOf(incoming, call);
    if (denial !== undefined) return deny(outgoing, call, denial);

    const limited = answerByLimits(this.#limits, operation, body);
    if (limited !== undefined) {
      outgoing
        .writeHead(limited.status, { 'content-type': 'application/x-amz-json-1.1' })
        .end(JSON.stringify(limited.answer));
      return;
    }
    const ofEc2 = service === 'ec2' ? await this.#ec2.answer(body) : undefined;
    if (ofEc2 !== undefined) {
      outgoing.writeHead(ofEc2.status, { 'content-type': 'text/xml;charset=UTF-8' }).end(ofEc2.body);
      return;
    }
    const correct = this.#correctionOf(call);
    if (correct === undefined) return this.#forward(incoming, outgoing, bytes);
    const answer = await this.#sendUpstream(incoming, bytes);
    const original = await text(answer);
    const { 'content-length': _, ...headers } = answer.headers;
    outgoing
      .writeHead(answer.statusCode!, headers)
      .end(answer.statusCode === 200 ? correct(original) : original);
  }

  /** Returns the function that patches MiniStack's response to a call, if the response needs one. */
  #correctionOf({ service, operation, body }: Call): ((answer: string) => string) | undefined {
    if (service === 'autoscaling') return (answer) => this.#groups.corrected(answer);
    if (service === 'cloudformation') return withOwnArchitecture;
    if (service === 'sts' && new URLSearchParams(body).get('Action') === 'AssumeRole')
      return (answer) => withRoleSession(answer, body, this.#limits.sessionMs);
    // ECR's host name does not exist here, so this computer's Docker engine must push to the proxy.
    if (operation === 'GetAuthorizationToken')
      return (answer) => answer.replace(/(?<="proxyEndpoint": ?")[^"]+/, `http://127.0.0.1:${this.#port}`);
    if (service !== 'codebuild') return undefined;
    if (operation === 'StopBuild') this.#builds.stopBuild(JSON.parse(body).id);
    if (operation === 'StartBuild')
      return (answer) => JSON.stringify(this.#builds.startBuild(JSON.parse(body), JSON.parse(answer)));
    if (operation === 'BatchGetBuilds')
      return (answer) => JSON.stringify(this.#builds.patchBatchGet(JSON.parse(answer)));
    return undefined;
  }

  async #forward(incoming: IncomingMessage, outgoing: ServerResponse, body?: Buffer): Promise<void> {
    const answer = await this.#sendUpstream(incoming, body);
    outgoing.writeHead(answer.statusCode!, answer.statusMessage, answer.headers);
    answer.pipe(outgoing);
  }

  /** Sends the request to MiniStack. Pass `body` if the request stream has already been read. */
  async #sendUpstream(incoming: IncomingMessage, body?: Buffer): Promise<IncomingMessage> {
    const upstreamRequest = request({
      host: this.#upstream.hostname,
      port: this.#upstream.port,
      method: incoming.method,
      path: incoming.url,
      headers: incoming.headers,
    });
    incoming.on('close', () => {
      if (!incoming.complete) upstreamRequest.destroy();
    });
    if (body === undefined) incoming.pipe(upstreamRequest);
    else upstreamRequest.end(body);
    const [answer] = (await once(upstreamRequest, 'response')) as [IncomingMessage];
    return answer;
  }
}

/** Guests run on this computer's processor, not that of their type. A stack's output must say so, for SKEP_ARCH. */
function withOwnArchitecture(answer: string): string {
  const own = process.arch === 'arm64' ? 'arm64' : 'amd64';
  return answer.replace(/(?<=<OutputKey>Architecture<\/OutputKey>\s*<OutputValue>)\w+/g, own);
}

/** Reads the service name from the SigV4 credential scope. A pull from the registry has no signature. */
function serviceOf({ method, url = '', headers }: IncomingMessage): string | undefined {
  if (method === 'GET' && /^\/v2\/.+\/(manifests|blobs)\//.test(url)) return 'registry';
  return /Credential=[^/]+\/\d+\/[^/]+\/([^/]+)\/aws4_request/.exec(headers.authorization ?? '')?.[1];
}

/** Answers in the error format of the call's protocol. */
function deny(outgoing: ServerResponse, { service, operation }: Call, message: string): void {
  if (service === 'ec2') {
    outgoing.writeHead(403).end(writeError(new Ec2Error('UnauthorizedOperation', message)));
  } else if (operation !== undefined || service === 'lambda') {
    outgoing.writeHead(403, { 'x-amzn-errortype': 'AccessDeniedException' }).end(JSON.stringify({ message }));
  } else {
    const error = `<Error><Code>AccessDenied</Code><Message><![CDATA[${message}]]></Message></Error>`;
    outgoing.writeHead(403).end(service === 's3' ? error : `<ErrorResponse>${error}</ErrorResponse>`);
  }
}
