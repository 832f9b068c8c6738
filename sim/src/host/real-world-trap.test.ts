/** Tests that a run fails when simulated code uses a non-deterministic API. */
import { spawn } from 'node:child_process';
import { pbkdf2, randomBytes, randomInt, randomUUID, subtle } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns';
import { lookup as lookupAsync } from 'node:dns/promises';
import { readFile, stat } from 'node:fs';
import { readFile as readFileAsync } from 'node:fs/promises';
import { createServer as createHttpServer, get } from 'node:http';
import { connect, createServer } from 'node:net';
import { hostname } from 'node:os';
import { setTimeout as setTimeoutOfTimers } from 'node:timers';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { createGzip, gzip } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { SimWorld } from './sim-world.ts';

const bytes = new Uint8Array(8);
const noop = () => undefined;

const forbidden: Record<string, () => unknown> = {
  'Date.now': () => Date.now(),
  'new Date()': () => new Date(),
  'Date()': () => Date(),
  'performance.now': () => performance.now(),
  'process.hrtime': () => process.hrtime(),
  'process.hrtime.bigint': () => process.hrtime.bigint(),
  setTimeout: () => setTimeout(noop, 0),
  setInterval: () => setInterval(noop, 1),
  setImmediate: () => setImmediate(noop),
  'timers.setTimeout': () => setTimeoutOfTimers(noop, 0),
  'timers/promises.setTimeout': () => sleep(0),
  'AbortSignal.timeout': () => AbortSignal.timeout(1),
  'Math.random': () => Math.random(),
  'crypto.getRandomValues': () => crypto.getRandomValues(bytes),
  'crypto.randomUUID': () => crypto.randomUUID(),
  'crypto.randomBytes': () => randomBytes(8),
  'crypto.randomInt': () => randomInt(8),
  'node:crypto randomUUID': () => randomUUID(),
  'crypto.pbkdf2': () => pbkdf2('a', 'b', 1, 8, 'sha256', noop),
  'crypto.subtle.digest': () => crypto.subtle.digest('SHA-256', bytes),
  'crypto.subtle.generateKey': () => subtle.generateKey({ name: 'AES-GCM', length: 128 }, true, ['encrypt']),
  fetch: () => fetch('http://127.0.0.1:1/'),
  WebSocket: () => new WebSocket('ws://127.0.0.1:1/'),
  'net.Socket.connect': () => connect({ host: '127.0.0.1', port: 1 }),
  'net.Server.listen': () => createServer().listen(0),
  'the server of http': () => createHttpServer().listen(0),
  'http.get': () => get('http://127.0.0.1:1/'),
  'dgram.Socket.bind': () => createSocket('udp4').bind(0),
  'dgram.Socket.send': () => createSocket('udp4').send('x', 1, '127.0.0.1'),
  'dns.lookup': () => lookup('localhost', noop),
  'dns.promises.lookup': () => lookupAsync('localhost'),
  'fs.readFile': () => readFile('/', noop),
  'fs.stat': () => stat('/', noop),
  'fs.promises.readFile': () => readFileAsync('/'),
  'worker_threads.Worker': () => new Worker('', { eval: true }),
  MessageChannel: () => new MessageChannel(),
  'child_process.spawn': () => spawn('true'),
  'zlib.gzip': () => gzip('x', noop),
  'zlib.createGzip': () => createGzip(),
  CompressionStream: () => new CompressionStream('gzip'),
  'os.hostname': () => hostname(),
  'String.localeCompare': () => ['b', 'a'].sort((one, other) => one.localeCompare(other)),
  'String.toLocaleUpperCase': () => 'i'.toLocaleUpperCase(),
  'Number.toLocaleString': () => (1_234.5).toLocaleString(),
  'Date.toLocaleString': () => new Date(0).toLocaleString(),
  'Date.getHours': () => new Date(0).getHours(),
  'Date.toString': () => String(new Date(0)),
  'new Date() of local time': () => new Date(2026, 1, 1),
  'Intl.Collator': () => new Intl.Collator(),
  'Intl.DateTimeFormat': () => Intl.DateTimeFormat(),
};

const allowed: Record<string, () => unknown> = {
  'a date from a timestamp': () => new Date(5).toISOString(),
  'a date with an explicit time zone': () => Date.parse('2026-01-01T00:00:00Z'),
  queueMicrotask: () => queueMicrotask(noop),
  'sorting by code units': () => ['b', 'a'].sort(),
  structuredClone: () => structuredClone({ a: 1 }),
};

async function runInWorld(action: () => unknown): Promise<void> {
  const world = new SimWorld({ seed: 1 });
  world.createHost({ address: '10.0.0.1' }).clock.setTimer(1, () => {
    // The run must fail even if a library catches the exception.
    try {
      void Promise.resolve(action()).catch(noop);
    } catch {}
  });
  await world.run();
}

describe('the real-world trap', () => {
  test.each(Object.entries(forbidden))('%s fails the run', async (_name, action) => {
    await expect(runInWorld(action)).rejects.toMatchObject({ code: 'real-world-access' });
  });

  test.each(Object.entries(allowed))('%s is allowed', async (_name, action) => {
    await runInWorld(action);
  });

  test('also applies to promise callbacks', async () => {
    const world = new SimWorld({ seed: 1 });
    const { clock } = world.createHost({ address: '10.0.0.1' });
    void new Promise<void>((resolve) => clock.setTimer(1, resolve)).then(() => Math.random()).catch(noop);
    await expect(world.run()).rejects.toThrow('Math.random');
  });

  test('has no effect outside a run', async () => {
    await expect(runInWorld(() => Date.now())).rejects.toThrow();
    expect(Date.now()).toBeGreaterThan(0);
    expect(new Date()).toBeInstanceOf(Date);
    expect(new Date(2026, 1, 1).getFullYear()).toBe(2026);
    expect('a'.localeCompare('b')).toBe(-1);
    expect(process.hrtime.bigint()).toBeGreaterThan(0n);
    expect(new Intl.NumberFormat('en').format(1)).toBe('1');
    expect(await crypto.subtle.digest('SHA-256', bytes)).toBeInstanceOf(ArrayBuffer);
    expect(await promisify(setTimeout)(0, 'later')).toBe('later');
    expect((await readFileAsync(import.meta.filename)).length).toBeGreaterThan(0);
  });
});
