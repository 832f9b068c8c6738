#!/usr/bin/env node
import { readFileSync } from 'node:fs';
import { AgentConfig } from '@skep/contract/cluster/agent';
/**
 * The image's health check. Exits with 0 if the container's program is healthy, and with 1 otherwise.
 *
 * If SKEP_CONFIG is set, it checks the agent's health port. Otherwise it checks the control API over plain
 * HTTP at SKEP_LOCAL_LISTEN, SKEP_LISTEN or 127.0.0.1:7700, in that order of preference.
 */
import { messageOf } from '@skep/contract/unknown-values';
import { createNodeHost } from '@skep/host/node';

const TIMEOUT_MS = 4_000;

function healthUrl(): string {
  const { SKEP_CONFIG, SKEP_LOCAL_LISTEN, SKEP_LISTEN } = process.env;
  if (SKEP_CONFIG !== undefined) {
    const { healthPort } = AgentConfig.pick({ healthPort: true })
      .loose()
      .parse(JSON.parse(readFileSync(SKEP_CONFIG, 'utf8')));
    return `http://127.0.0.1:${healthPort}/healthz`;
  }
  const listen = new URL(`http://${SKEP_LOCAL_LISTEN ?? SKEP_LISTEN ?? '127.0.0.1:7700'}/healthz`);
  if (listen.hostname === '0.0.0.0') listen.hostname = '127.0.0.1';
  return listen.href;
}

const host = createNodeHost();
try {
  const response = await host.http.fetch(healthUrl(), { timeoutMs: TIMEOUT_MS });
  console.log(await response.text());
  process.exitCode = response.ok ? 0 : 1;
} catch (error) {
  console.log(messageOf(error));
  process.exitCode = 1;
} finally {
  await host.close();
}
