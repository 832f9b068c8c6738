/**
 * A real EC2 client with scripted HTTP responses, so that tests also cover how the SDK encodes requests and
 * parses errors.
 */
import { EC2Client } from '@aws-sdk/client-ec2';

export interface ScriptedResponse {
  readonly status: number;
  readonly body: string;
}

export interface ScriptedEc2 {
  readonly client: EC2Client;
  /** The decoded parameters of each request. */
  readonly requests: Readonly<Record<string, string>>[];
}

interface HttpRequestLike {
  readonly body?: unknown;
}

/** Calls `answer` for each request. A rejection simulates a broken connection. */
export function scriptedEc2(
  answer: (request: number) => ScriptedResponse | Promise<ScriptedResponse>,
): ScriptedEc2 {
  const requests: Record<string, string>[] = [];
  const requestHandler = {
    metadata: { handlerProtocol: 'http/1.1' },
    async handle({ body }: HttpRequestLike, { abortSignal }: { abortSignal?: AbortSignal } = {}) {
      requests.push(Object.fromEntries(new URLSearchParams(String(body))));
      const aborted = new Promise<never>((_, reject) => {
        abortSignal?.addEventListener('abort', () =>
          reject(Object.assign(new Error('aborted'), { name: 'AbortError' })),
        );
      });
      const { status, body: text } = await Promise.race([answer(requests.length), aborted]);
      return {
        response: {
          statusCode: status,
          headers: { 'content-type': 'text/xml' },
          body: new TextEncoder().encode(text),
        },
      };
    },
  };
  const client = new EC2Client({
    region: 'eu-north-1',
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    maxAttempts: 1,
    requestHandler: requestHandler as never,
  });
  return { client, requests };
}

export function errorResponse(code: string, status = 400, message = 'scripted error'): ScriptedResponse {
  const body = `<Response><Errors><Error><Code>${code}</Code><Message>${message}</Message></Error></Errors><RequestID>r</RequestID></Response>`;
  return { status, body };
}

export function runResponse(instanceId: string, state = 'pending'): ScriptedResponse {
  const body = `<RunInstancesResponse><instancesSet><item><instanceId>${instanceId}</instanceId><instanceState><code>0</code><name>${state}</name></instanceState></item></instancesSet></RunInstancesResponse>`;
  return { status: 200, body };
}
