/** Runs Schemathesis against the control API and its OpenAPI document. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Endpoint, type EndpointName, endpoints } from '@skep/contract';
import { parameterExamples } from '@skep/contract/openapi/examples';
import { createNodeHost } from '@skep/host/node';
import { ADMIN_TOKEN } from './fixture.ts';
import { finishedStudies, Target } from './target.ts';

const DOCUMENT = 'openapi.json';
const environment = join(import.meta.dirname, '.schemathesis-venv');

const hooks = { PYTHONPATH: import.meta.dirname, SCHEMATHESIS_HOOKS: 'hooks', PYTHONDONTWRITEBYTECODE: '1' };

export const hasSchemathesis = (): boolean => existsSync(join(environment, 'installed.txt'));

/** One start of Schemathesis. */
export interface Pass {
  /** Options for `schemathesis run`. */
  readonly args: readonly string[];
  /** Sets all path parameters to their examples, so that requests name existing resources. */
  readonly pinsPaths?: boolean;
  /** @default ADMIN_TOKEN */
  readonly token?: string;
  /** Lets operations see each other's changes. */
  readonly sharesState?: boolean;
}

export interface FuzzResult {
  readonly requests: number;
  /** The operations that never responded with 2xx. */
  readonly unreached: EndpointName[];
  /** The output of each failed pass, and the errors that the control API logged. */
  readonly findings: string[];
}

export async function fuzz(passes: readonly Pass[]): Promise<FuzzResult> {
  if (!hasSchemathesis()) throw new Error('Schemathesis is missing. Run test/api/install-schemathesis.');
  const findings = new Set<string>();
  const onError = (message: string) => void findings.add(message);
  const host = createNodeHost();
  const directory = await mkdtemp(join(tmpdir(), 'skep-fuzz-'));
  const studies = finishedStudies(host, join(directory, 'studies'), onError);
  const target = new Target(studies, onError);
  const server = await host.http.serve({ host: '127.0.0.1', port: 0 }, (request) => target.handle(request));
  try {
    await studies;
    const url = `http://127.0.0.1:${server.local.port}`;
    // Schemathesis would wait only ten seconds for the document, and a busy computer can need longer.
    await writeFile(join(directory, DOCUMENT), await (await fetch(`${url}/${DOCUMENT}`)).text());
    for (const pass of passes) {
      target.isolatesOperations = !pass.sharesState;
      const failure = await run(pass, url, directory);
      if (failure !== undefined) findings.add(failure);
    }
  } finally {
    await server.close();
    await rm(directory, { recursive: true, force: true });
  }
  const unreached = (Object.keys(endpoints) as EndpointName[]).filter((name) => !target.succeeded.has(name));
  return { requests: target.requests, unreached, findings: [...findings] };
}

/** Resolves with the output if the pass fails. */
async function run(pass: Pass, url: string, directory: string): Promise<string | undefined> {
  const { args, pinsPaths, token = ADMIN_TOKEN } = pass;
  const config = await readFile(join(import.meta.dirname, 'schemathesis.toml'), 'utf8');
  await writeFile(join(directory, 'schemathesis.toml'), config + (pinsPaths ? pinnedPaths() : ''));
  // A proxy from the environment must not receive the requests.
  const env = { ...process.env, NO_PROXY: '*', no_proxy: '*', ...hooks };
  return new Promise((resolve) =>
    execFile(
      join(environment, 'bin/schemathesis'),
      ['run', DOCUMENT, '--url', url, '--no-color', '--header', `Authorization: Bearer ${token}`, ...args],
      { cwd: directory, env, maxBuffer: 2 ** 26 },
      (error, output) => resolve(error ? `${output}\n${error.message}` : undefined),
    ),
  );
}

function pinnedPaths(): string {
  const names = Object.values<Endpoint>(endpoints).flatMap(({ params }) => Object.keys(params?.shape ?? {}));
  const lines = Object.entries(parameterExamples)
    .filter(([name]) => names.includes(name))
    .map(([name, value]) => `"path.${name}" = "${value}"\n`);
  return `\n[parameters]\n${lines.join('')}`;
}
