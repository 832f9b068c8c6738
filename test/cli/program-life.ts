/**
 * The life of a program: one suite for all runners, and for commands and images. The program reports what happens to
 * it, so the checks do not rely on Skep's own account.
 */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunEvent } from '@skep/contract';
import { beforeAll, describe, expect, it } from 'vitest';

export interface LifeRunner {
  /** An image with a shell and Node. Without it, the groups run plain commands. */
  readonly image?: () => string | Promise<string>;
  /** Set if the runner has no right to shape the network. The run then has neither a NAT nor a partition. */
  readonly isRestricted?: boolean;
  /** Runs `skep` with these arguments and the options of the runner. */
  run(args: string[]): Promise<{ code: number | null; stdout: string; stderr: string }>;
}

/** The hardest kind of program: it leaves its parent, its session and its environment, and the command exits. */
const daemon = String.raw`
say() { echo "{\"event\": \"$*\"}"; }
trap 'sleep 0.5; echo >>"$data/saved"; say saved; exit' TERM
echo >>"$data/starts"; touch "$data/saved"
say "start $incarnation of $(uname -n): starts $(wc -l <"$data/starts"), saved $(wc -l <"$data/saved")"
echo '{"metrics": {"up": 1}}'
last=$(date +%s)
while :; do
  now=$(date +%s); [ $((now - last)) -lt 3 ] || say woke; last=$now
  echo "$incarnation" >>"$data/beats"; sleep 0.2
done`;
const detach = 'setsid env -i PATH="$PATH" data="$SKEP_DATA" incarnation=$SKEP_INCARNATION sh -c "$DAEMON" &';

/** Listens at the ports that Skep's own nodes use, at one that needs root, and at a Unix socket. */
const server = `
const { SKEP_DATA, SKEP_PEERS_APP } = process.env;
for (const at of [80, 6881, 6882, 6883, SKEP_DATA + '/a-socket-with-a-long-name.sock'])
  require('http').createServer((_, out) => out.end(SKEP_PEERS_APP)).listen(at);`;
const fetchWeb = `fetch('http://web-1/').then((answer) => answer.text()).then(console.log)`;

/**
 * Prints the incarnations that have beaten, in order and without repeats, and whether one still beats. It fails
 * the run if a name does not resolve, also on the node that is cut off, or if an orphan stays a zombie. app-7 joins
 * later than the others.
 */
const listBeats = `getent hosts app-2 app-7 web-1 >/dev/null || exit
orphan=$(sh -c 'sleep 0.1 >/dev/null & echo $!')
cd "$SKEP_DATA"; before=$(wc -l <beats); sleep 1.5
[ "$(wc -l <beats)" = "$before" ] && now=silent || now=beating
! grep -s zombie /proc/$orphan/status || exit
echo $(uniq beats) $now`;

function scenarioOf(image: string | undefined, isRestricted = false) {
  const fault = (fields: object) => ({ at: '1s', fault: fields });
  const nat = !isRestricted && { nat: 'symmetric' };
  const whenBack = { at: '8s', when: { metric: 'app.up.sum', atLeast: 6 } };
  const env = { DAEMON: daemon };
  return {
    name: 'life',
    cluster: {
      reportInterval: '250ms',
      groups: {
        app: { image, count: 6, command: detach, env, ready: { log: 'metrics' }, ...nat },
        web: {
          image,
          after: ['app'],
          command: ['node', '-e', server],
          ready: { command: 'test -S "$SKEP_DATA"/*.sock' },
        },
      },
    },
    timeline: [
      fault({ kind: 'pause', nodes: 'app-1', for: '6s' }),
      fault({ kind: 'crash', nodes: 'app-2', for: '2s' }),
      fault({ kind: 'stop', nodes: 'app-3', for: '2s' }),
      fault({ kind: 'crash', nodes: 'app-4', for: '2s', disk: 'lose' }),
      fault({ kind: 'crash', nodes: 'app-5' }),
      { at: '1s', script: { nodes: 'app-6', command: `node -e "${fetchWeb}"` } },
      { at: '1s', join: { group: 'app' } },
      ...(isRestricted ? [] : [{ ...whenBack, fault: { kind: 'partition', nodes: 'app-4', for: '3s' } }]),
      { ...whenBack, after: '1s', script: { nodes: 'app', command: listBeats } },
    ],
    recovery: '2s',
    limit: '2m',
  };
}

export function describeProgramLife(title: string, runner: LifeRunner): void {
  describe(`the life of a program: ${title}`, () => {
    let events: RunEvent[];
    let log: string;
    const saidBy = (slot: string) =>
      events.flatMap((each) =>
        each.kind === 'program-event' && each.slot === slot ? each.data.message : [],
      );
    const outputsOf = (slot: string) =>
      events.flatMap(({ kind, data }) =>
        kind === 'script-result' && data.slot === slot ? data.output.trim() : [],
      );
    const first = (slot: string) => `start 1 of ${slot}: starts 1, saved 0`;

    beforeAll(async () => {
      const folder = mkdtempSync(join(tmpdir(), 'skep-life-'));
      const [file, out] = [join(folder, 'life.yaml'), join(folder, 'out')];
      writeFileSync(file, JSON.stringify(scenarioOf(await runner.image?.(), runner.isRestricted)));
      const { code, stdout, stderr } = await runner.run(['run', file, '--out', out]);
      expect(code, stdout + stderr).toBe(0);
      const lines = readFileSync(globSync(`${out}/**/events.ndjson`)[0]!, 'utf8')
        .trim()
        .split('\n');
      events = lines.map((line) => JSON.parse(line));
      log = readFileSync(globSync(`${out}/**/logs/app-2.log`)[0]!, 'utf8');
      return () => rmSync(folder, { recursive: true });
    }, 900_000);

    it('has no ring, and keeps the machine of each node', () => {
      const launched = events.flatMap(({ kind, slot }) => (kind === 'node-joined' ? slot : []));
      expect(launched.sort()).toEqual([1, 2, 3, 4, 5, 6, 7].map((each) => `app-${each}`).concat('web-1'));
    });

    it('leaves the log of every start in the bundle', () => {
      expect(log).toMatch(/start 1 of app-2.*program-stopped.*start 2 of app-2/s);
    });

    it('pauses a daemon, and resumes it', () => {
      expect(saidBy('app-1')).toEqual([first('app-1'), 'woke']);
      expect(outputsOf('app-1')).toEqual(['1 beating']);
    });

    it('kills a daemon without a warning, and starts it again with its data', () => {
      expect(saidBy('app-2')).toEqual([first('app-2'), 'start 2 of app-2: starts 2, saved 0']);
      expect(outputsOf('app-2')).toEqual(['1 2 beating']);
    });

    it('lets a stopped daemon save, and keeps what it prints meanwhile', () => {
      expect(saidBy('app-3')).toEqual([first('app-3'), 'saved', 'start 2 of app-3: starts 2, saved 1']);
    });

    it('empties the disk on request', () => {
      expect(saidBy('app-4')).toEqual([first('app-4'), 'start 2 of app-4: starts 1, saved 0']);
    });

    it('leaves a program down after a crash without a duration', () => {
      expect(saidBy('app-5')).toEqual([first('app-5')]);
      expect(outputsOf('app-5')).toEqual(['1 silent']);
    });

    it('leaves the other programs alone, and starts one on a node that joins', () => {
      for (const slot of ['app-6', 'app-7']) expect(saidBy(slot)).toEqual([first(slot)]);
    });

    it('starts a group after another, with its addresses, and resolves its name', () => {
      const order = events.filter(
        ({ kind, data }) => /^program-(ready|started)$/.test(kind) && 'start' in data && data.start === 1,
      );
      expect(order.slice(-4).map(({ slot }) => slot)).toEqual(['web-1', 'web-1', 'app-7', 'app-7']);
      expect(new Set(outputsOf('app-6')[0]!.match(/\d+(\.\d+){3}/g)).size).toBe(6);
    });
  });
}
