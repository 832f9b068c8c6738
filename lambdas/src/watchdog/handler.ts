/** Entry point of the watchdog Lambda, which runs on a schedule. See watchdog.ts. */
import { LambdaClient } from '@aws-sdk/client-lambda';
import { SQSClient } from '@aws-sdk/client-sqs';
import { createApiClient, WatchdogAnswer } from '@skep/contract';
import { createControlApi } from '@skep/control-api';
import { openDeployment } from '@skep/control-api/deployment';
import { AwsLauncher } from '@skep/control-api/launchers/aws';
import type { Host } from '@skep/host';
import { createNodeHost } from '@skep/host/node';
import type * as z from 'zod';
import { deploymentTable } from '../deployment-table.ts';
import { readEnvironment, WatchdogEnvironment } from '../environment.ts';
import { type LambdaContext, once } from '../lambda.ts';
import { metricsLine } from './metrics.ts';
import { type FallbackApi, runWatchdog } from './watchdog.ts';

/** The function runs every minute and must finish before the next run. */
const MAX_RUN_MS = 45_000;
/** Time reserved for shutdown. */
const RESERVED_MS = 10_000;
/** One day, which in effect disables the timeout: machines cannot join while the control API is down. */
const JOIN_TIMEOUT_MS = 86_400_000;
const remote = { host: '127.0.0.1', port: 0 };

const host = once(createNodeHost);

export async function handler(
  _event: unknown,
  context: LambdaContext,
): Promise<z.infer<typeof WatchdogAnswer>> {
  const environment = readEnvironment(WatchdogEnvironment, process.env);
  const { clock } = host();
  const { store } = deploymentTable(host(), environment.SKEP_TABLE);
  const { SKEP_CLUSTER, SKEP_EXPIRES_AT } = environment;
  // An expired deployment has no control API, which is no reason for an alarm. Healing must not depend on metrics.
  if (SKEP_EXPIRES_AT === undefined || Date.parse(SKEP_EXPIRES_AT) > clock.wallTime())
    await metricsLine(clock, store, SKEP_CLUSTER).then(console.log, console.error);
  const answer = await runWatchdog(
    { clock, store, createFallback: () => createFallbackApi(host(), environment) },
    {
      forMs: Math.min(MAX_RUN_MS, context.getRemainingTimeInMillis() - RESERVED_MS),
      ...(environment.SKEP_EXPIRES_AT === undefined ? {} : { expiresAt: environment.SKEP_EXPIRES_AT }),
    },
  );
  return WatchdogAnswer.parse(answer);
}

async function createFallbackApi(
  nodeHost: Host,
  environment: z.infer<typeof WatchdogEnvironment>,
): Promise<FallbackApi> {
  const onError = (message: string): void => console.error(message);
  const baseUrl = environment.SKEP_PUBLIC_URL;
  // Use the deployment's certificate and secrets, so that new machines can later join the real control API.
  const deployment = await openDeployment(nodeHost, {
    table: environment.SKEP_TABLE,
    name: new URL(baseUrl).hostname,
    secrets: { admin: environment.SKEP_ADMIN_SECRET, identity: environment.SKEP_IDENTITY_SECRET },
    onError,
  });
  const launcher = new AwsLauncher(
    { clock: nodeHost.clock, lambda: new LambdaClient(), sqs: new SQSClient() },
    {
      deployFunction: environment.SKEP_DEPLOY_FUNCTION,
      teardownFunction: environment.SKEP_TEARDOWN_FUNCTION,
      eventsQueue: environment.SKEP_EVENTS_QUEUE,
      subnets: environment.SKEP_SUBNETS,
      onError,
    },
  );
  const { store, adminToken, masterSecret, server } = deployment;
  const api = await createControlApi(
    { host: nodeHost, store, journal: store, launcher },
    {
      adminToken,
      masterSecret,
      version: 'watchdog',
      baseUrl: () => baseUrl,
      apiCertificate: server.certificate,
      joinTimeoutMs: JOIN_TIMEOUT_MS,
      sharesStore: true,
      onError,
    },
  );
  return {
    client: createApiClient({
      baseUrl,
      token: api.ownToken('watchdog', false),
      fetch: async (url, { method, headers }) => api.handler(new Request(url, { method, headers }), remote),
    }),
    start: () => api.start(),
    async stop() {
      await api.stop();
      launcher.close();
      await deployment.close();
    },
  };
}
