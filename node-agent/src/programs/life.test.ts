import type { ProgramFault } from '@skep/contract';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ProgramLife } from './life.ts';
import type { LifeCommand, LifeInput, LifeOutput, StartNews, Task } from './life-step.ts';

type Settings = Partial<Omit<LifeCommand, 'faults'>>;
type NewFault = Pick<ProgramFault, 'kind'> & Partial<ProgramFault>;

/** A program on a virtual clock. It throws as soon as the machine asks for something that is unsafe. */
class World {
  readonly life = new ProgramLife({ scrapeEveryMs: 500 });
  /** The tasks, events and failures so far, each with its time. */
  readonly log: string[] = [];
  nowMs = 0;
  faults: ProgramFault[] = [];
  task: Task | undefined;
  /** The starts that wait for the answer to a check. */
  readonly checks: number[] = [];
  processes: 'none' | 'running' | 'frozen' = 'none';
  emptiedDisks = 0;
  powerCuts = 0;
  isClosed = false;
  readonly #settings: Settings;
  #lastStart = 0;

  constructor(settings: Settings = {}) {
    this.#settings = settings;
    this.#sendCommand();
  }

  inject(fault: NewFault): string {
    const id = String(this.faults.length + 1);
    this.faults = [...this.faults, { id, losesDisk: false, ...fault }];
    this.#sendCommand();
    return id;
  }

  end(id: string): void {
    this.faults = this.faults.map((each) =>
      each.id === id && each.isActive ? { ...each, isActive: false } : each,
    );
    this.#sendCommand();
  }

  tell(news: StartNews, start = this.life.start): void {
    if (news.kind === 'exited' && start === this.life.start) {
      // Only a program that has processes can exit.
      if (this.processes === 'none') return;
      this.processes = 'none';
    }
    this.step({ ...news, start });
  }

  exit(code: number): void {
    this.tell({ kind: 'exited', exit: { code, signal: null } });
  }

  finishTask(): void {
    const { task } = this;
    if (task === undefined) return;
    this.task = undefined;
    if (task.kind === 'stop' || task.kind === 'cut-power') this.processes = 'none';
    if (task.kind === 'cut-power') this.powerCuts += 1;
    if (task.kind === 'empty-disk') this.emptiedDisks += 1;
    if (task.kind === 'pause' && this.processes !== 'none') this.processes = 'frozen';
    if (task.kind === 'resume' && this.processes !== 'none') this.processes = 'running';
    this.step({ kind: 'task-done' });
  }

  answerCheck(missing?: string): void {
    const start = this.checks.shift();
    if (start !== undefined) this.tell({ kind: 'checked', missing }, start);
  }

  /** Lets time pass, during which tasks and checks stay open. */
  wait(ms: number): void {
    const endMs = this.nowMs + ms;
    while (this.life.wakeAtMs <= endMs) {
      this.nowMs = Math.max(this.nowMs, this.life.wakeAtMs);
      this.step({ kind: 'timer' });
      expect(this.life.wakeAtMs, 'the next time to wake').toBeGreaterThan(this.nowMs);
    }
    this.nowMs = endMs;
  }

  /** Lets time pass, during which tasks and checks finish at once. Each check finds that `missing` is missing. */
  run(ms: number, missing?: string): this {
    const endMs = this.nowMs + ms;
    for (;;) {
      while (this.task !== undefined) this.finishTask();
      while (this.checks.length > 0) this.answerCheck(missing);
      if (this.task !== undefined) continue;
      if (this.nowMs >= endMs) return this;
      this.wait(Math.max(0, Math.min(this.life.wakeAtMs, endMs) - this.nowMs));
    }
  }

  /** Returns the log since the last call. */
  news(): string[] {
    return this.log.splice(0);
  }

  step(input: LifeInput): void {
    for (const output of this.life.step(this.nowMs, input)) this.#perform(output);
  }

  #sendCommand(): void {
    const command = { restartsOnFailure: false, ...this.#settings, faults: this.faults };
    this.step({ kind: 'command', command });
  }

  #perform(output: LifeOutput): void {
    expect(this.isClosed, 'an output after closed').toBe(false);
    const note = (text: string) => this.log.push(`${this.nowMs} ${text}`);
    if (output.kind === 'task') {
      this.#begin(output.task);
      note(output.task.kind === 'stop' ? `stop within ${output.task.graceMs}` : output.task.kind);
    } else if (output.kind === 'event')
      note([output.event.kind, ...Object.values(output.event.data)].join(' '));
    else if (output.kind === 'failed') note(`failed (${output.failure.cause}): ${output.failure.problem}`);
    else if (output.kind === 'check-ready' || output.kind === 'scrape') {
      expect(this.checks, 'the open checks').not.toContain(this.life.start);
      expect(this.life.state).not.toBe('paused');
      this.checks.push(this.life.start);
    } else if (output.kind === 'closed') {
      expect([this.processes, this.task]).toEqual(['none', undefined]);
      this.isClosed = true;
    }
  }

  #begin(task: Task): void {
    expect(this.task, 'the task that is still running').toBeUndefined();
    this.task = task;
    if (task.kind === 'launch' || task.kind === 'empty-disk') expect(this.processes).toBe('none');
    if (task.kind !== 'launch') return;
    expect(this.life.start).toBe(this.#lastStart + 1);
    expect(this.holdingDown(), 'the faults that forbid a launch').toEqual([]);
    this.#lastStart = this.life.start;
    this.processes = 'running';
  }

  /** The crashes and stops that have not ended, and that no later restart has overruled. */
  holdingDown(): ProgramFault[] {
    const lastRestart = this.faults.findLastIndex(({ kind }) => kind === 'restart');
    return this.faults
      .slice(lastRestart + 1)
      .filter((each) => ['crash', 'stop'].includes(each.kind) && each.isActive !== false);
  }
}

function readyWorld(settings?: Settings): World {
  const world = new World(settings).run(1_000);
  world.news();
  return world;
}

describe('readiness', () => {
  it('comes after one second without a sign', () => {
    expect(new World().run(5_000).news()).toEqual([
      '0 fetch-files',
      '0 program-started 1',
      '0 launch',
      '1000 program-ready 1',
    ]);
  });

  it('fails if its sign is still missing after the limit, and kills the program', () => {
    const world = new World({ ready: { tcp: 9, withinMs: 1_000 } }).run(5_000, 'nothing listens');
    expect(world.news().slice(3)).toEqual([
      '1100 failed (not-ready): was not ready after 1 s: nothing listens',
      '1100 stop within 0',
    ]);
  });

  it('counts its limit from the end of a fault on another node, which may keep it from a majority', () => {
    const world = new World({ ready: { log: 'up', withinMs: 1_000 } });
    const command = { faults: [], restartsOnFailure: false, ready: { log: 'up', withinMs: 1_000 } };
    world.step({ kind: 'command', command: { ...command, hasActiveFaults: true } });
    world.run(60_000).step({ kind: 'command', command });
    expect(world.run(900).life.state).toBe('starting');
    expect(world.run(300).life.state).toBe('failed');
  });

  it('does not count the time of a pause', () => {
    const world = new World({ ready: { log: 'up', withinMs: 1_000 } }).run(500);
    const pause = world.inject({ kind: 'pause', isActive: true });
    world.run(60_000).end(pause);
    expect(world.run(400).life.state).toBe('starting');
    expect(world.run(200).news()).toContain(
      '61100 failed (not-ready): was not ready after 1 s: it did not print "up"',
    );
  });

  it('is reached by a job that prints its text and exits between two checks', () => {
    const world = new World({ ready: { log: 'done', withinMs: 1_000 } }).run(50);
    world.tell({ kind: 'printed-ready' });
    world.exit(0);
    expect(world.news().slice(3)).toEqual(['50 program-ready 1', '50 program-exited']);
  });

  it('is not reached by the late answer of an earlier start', () => {
    const world = new World({ ready: { tcp: 9, withinMs: 1_000 } });
    world.finishTask();
    world.finishTask();
    world.inject({ kind: 'restart' });
    world.finishTask();
    world.answerCheck();
    expect(world.life.status(0)).toMatchObject({ starts: 2, state: 'starting' });
  });
});

describe('an exit', () => {
  it.each([
    [true, 3_000, [1, 2, 4, 8, 16, 30]],
    [true, 61_000, [1, 1, 1, 1, 1, 1]],
    [undefined, 3_000, [1, 1, 1, 1, 1, 1]],
  ] as const)(
    'of a ready program (lasting: %s) after %i ms gives the pauses %j',
    (isLasting, ranMs, seconds) => {
      const world = new World({ isLasting, restartsOnFailure: true });
      const pauses = seconds.map(() => {
        world.run(ranMs).exit(1);
        const { start } = world.life;
        const exitedAtMs = world.nowMs;
        while (world.life.start === start) world.run(500);
        return (world.nowMs - exitedAtMs) / 1_000;
      });
      expect(pauses).toEqual(seconds);
    },
  );

  it.each([
    [0, 0, 'program-ready 1'],
    [0, 2, 'failed (exit): ended with exit code 2 before it was ready'],
    [1_000, 2, 'failed (exit): ended with exit code 2'],
    [1_000, 0, 'program-exited'],
  ])('after %i ms with the code %i gives %s, and no new start', (afterMs, code, line) => {
    const world = new World().run(afterMs);
    world.exit(code);
    expect(world.run(600_000).news()).toContain(`${afterMs} ${line}`);
    expect(world.life.start).toBe(1);
  });

  it.each([{ tcp: 9 }, { http: ':80/' }])('with 0 is a failure of a server that is ready by %o', (sign) => {
    const world = readyWorld({ ready: { ...sign, withinMs: 1_000 } });
    world.exit(0);
    expect(world.news()[0]).toMatch(/failed \(exit\): ended with exit code 0, but .* must keep running/);
  });

  it.each([
    [{ code: null, signal: 'SIGSEGV' }, 'failed (exit): ended with SIGSEGV while Skep was stopping it'],
    [{ code: 134, signal: null }, 'failed (exit): ended with SIGABRT while Skep was stopping it'],
    [{ code: 2, signal: null }, 'program-stopped SIGTERM 2'],
    [{ code: 143, signal: null }, 'program-stopped SIGTERM'],
    [{ code: null, signal: 'SIGTERM' }, 'program-stopped SIGTERM'],
  ])('with %o during a stop gives %s', (exit, line) => {
    const world = readyWorld();
    world.inject({ kind: 'stop' });
    world.tell({ kind: 'exited', exit });
    expect(world.run(0).news()).toEqual(['1000 stop within 10000', `1000 ${line}`]);
  });

  it('is followed by starts with growing delays, until a start becomes ready', () => {
    const world = new World({ restartsOnFailure: true }).run(0);
    for (const ms of [1_000, 2_000, 5_000, 1_000]) {
      world.exit(1);
      world.run(ms);
    }
    const launches = world.news().filter((line) => line.endsWith('launch'));
    expect(launches.map((line) => Number.parseInt(line, 10))).toEqual([0, 1_000, 3_000, 7_000, 9_000]);
  });
});

describe('a fault', () => {
  it('keeps a crashed program down until it ends, and empties the disk before it counts as applied', () => {
    const world = readyWorld();
    const crash = world.inject({ kind: 'crash', isActive: true, losesDisk: true });
    world.finishTask();
    expect(world.life.status(0)).toMatchObject({ state: 'restarting', appliedFaults: [] });
    expect(world.run(9_000).life.status(0)).toMatchObject({ state: 'restarting', appliedFaults: [crash] });
    world.end(crash);
    expect(world.run(1_000).news()).toEqual([
      '1000 stop within 0',
      '1000 program-stopped SIGKILL',
      '1000 empty-disk',
      '10000 fault-finished 1',
      '10000 program-started 2',
      '10000 launch',
      '11000 program-ready 2',
    ]);
  });

  it.each([
    [9_999, 'SIGTERM'],
    [10_000, 'SIGKILL'],
  ])('that stops a program within %i ms reports %s, and no failure', (tookMs, signal) => {
    const world = readyWorld();
    world.inject({ kind: 'stop' });
    world.wait(tookMs);
    world.exit(0);
    expect(world.life.hasValues).toBe(true);
    expect(world.run(0).news()).toEqual([
      '1000 stop within 10000',
      ...(signal === 'SIGKILL' ? ['11000 program-killed 10000'] : []),
      `${1_000 + tookMs} program-stopped ${signal}`,
    ]);
    expect([world.life.state, world.life.hasValues]).toEqual(['stopped', false]);
  });

  it.each([
    ['crash', '5000 program-stopped SIGKILL', '8000 program-started 2'],
    ['pause', '5000 program-paused', '8000 program-resumed'],
  ] as const)('lasts its whole time if the %s takes effect late', (kind, begin, end) => {
    const world = readyWorld();
    const id = world.inject({ kind, isActive: true, forMs: 3_000 });
    world.wait(4_000);
    world.end(id);
    expect(world.run(9_000).news()).toEqual(expect.arrayContaining([begin, end]));
  });

  it('ends at once if it is cancelled', () => {
    const world = readyWorld();
    const id = world.inject({ kind: 'pause', isActive: true, forMs: 3_000 });
    world.run(500);
    world.faults = world.faults.map(({ forMs: _, ...cancelled }) => cancelled);
    world.end(id);
    expect(world.run(0).life.state).toBe('ready');
  });

  it('lets values count as soon as the resume begins', () => {
    const world = readyWorld();
    const pause = world.inject({ kind: 'pause', isActive: true });
    world.run(2_000).end(pause);
    expect([world.task?.kind, world.life.hasValues]).toEqual(['resume', true]);
  });

  it('that kills a paused program also ends the pause', () => {
    const world = readyWorld();
    world.inject({ kind: 'pause', isActive: true });
    expect([world.run(0).life.state, world.life.hasValues]).toEqual(['paused', false]);
    world.inject({ kind: 'crash', isActive: false });
    expect(world.run(1_000).life.status(0)).toMatchObject({ state: 'ready', starts: 2 });
  });

  it('does not count as applied if the agent closes during its task', () => {
    const world = readyWorld();
    world.inject({ kind: 'crash', losesDisk: true });
    world.finishTask();
    world.step({ kind: 'close', graceMs: 0 });
    expect(world.run(0).life.status(0).appliedFaults).toEqual([]);
  });
});

it('stays safe and then settles, with faults, exits and output in any order', { tags: ['slow'] }, () => {
  const forMs = fc.constantFrom(undefined, 500);
  const fault = fc.oneof(
    fc.record({ kind: fc.constant('pause'), isActive: fc.boolean(), forMs }),
    fc.record({ kind: fc.constant('restart'), losesDisk: fc.boolean() }),
    fc.record({
      kind: fc.constantFrom('crash', 'stop'),
      isActive: fc.boolean(),
      forMs,
      losesDisk: fc.boolean(),
    }),
    fc.record({ kind: fc.constantFrom('crash', 'stop', 'move') }),
    fc.record({ kind: fc.constant('restart'), cutsPower: fc.constant(true), losesDisk: fc.boolean() }),
    fc.record({ kind: fc.constant('crash'), cutsPower: fc.constant(true), isActive: fc.boolean(), forMs }),
  ) as fc.Arbitrary<NewFault>;
  const news = fc.constantFrom<StartNews>(
    { kind: 'printed-ready' },
    { kind: 'exited', exit: { code: 0, signal: null } },
    { kind: 'exited', exit: { code: null, signal: 'SIGSEGV' } },
    { kind: 'failed', failure: { cause: 'output', problem: 'printed too much' } },
  );
  const move = fc.oneof(
    fc.record({ fault }),
    fc.record({ end: fc.integer({ min: 1, max: 6 }) }),
    fc.record({ news, startsAgo: fc.constantFrom(0, 0, 1) }),
    fc.record({ waitMs: fc.constantFrom(10, 300, 1_000, 11_000) }),
    fc.record({ missing: fc.constantFrom(undefined, 'nothing listens') }),
    { weight: 4, arbitrary: fc.constant({ finishesTask: true }) },
  );
  const settings = fc.record({
    ready: fc.constantFrom(undefined, { log: 'up', withinMs: 2_000 }, { tcp: 9, withinMs: 2_000 }),
    scrape: fc.constantFrom(undefined, ':80/metrics'),
    restartsOnFailure: fc.boolean(),
  });
  const moves = fc.array(move, { maxLength: 60, size: 'max' });
  const property = fc.property(settings, moves, fc.boolean(), (given, all, closesEarly) => {
    const world = new World(given);
    for (const each of all) {
      if ('fault' in each) world.inject(each.fault);
      else if ('end' in each) world.end(String(each.end));
      else if ('news' in each) world.tell(each.news, world.life.start - each.startsAgo);
      else if ('waitMs' in each) world.wait(each.waitMs);
      else if ('missing' in each) world.answerCheck(each.missing);
      else world.finishTask();
      // The reported state tells the truth about the processes whenever no task is changing them.
      const expected = {
        paused: 'frozen',
        ready: 'running',
        starting: world.life.start > 0 ? 'running' : 'none',
      };
      if (world.task === undefined)
        expect(world.processes).toBe(expected[world.life.state as keyof typeof expected] ?? 'none');
    }
    if (!closesEarly) expectToSettle(world);
    world.step({ kind: 'close', graceMs: 10_000 });
    expect(world.run(0).isClosed).toBe(true);
    // Each start ends exactly once.
    const count = (pattern: RegExp) => world.log.filter((line) => pattern.test(line)).length;
    expect(count(/ (program-stopped|program-exited|failed )/)).toBe(count(/ program-started/));
  });
  fc.assert(property, { numRuns: 1_000 });
});

/** Ends all faults. Each must then have been applied once, and only a fault without an end may keep the program down. */
function expectToSettle(world: World): void {
  for (const { id } of world.faults) world.end(id);
  const { state, appliedFaults } = world.run(500).life.status(0);
  expect(appliedFaults).toEqual(world.faults.map(({ id }) => id));
  expect(world.emptiedDisks).toBe(world.faults.filter(({ losesDisk }) => losesDisk).length);
  expect(world.powerCuts).toBe(world.faults.filter(({ cutsPower }) => cutsPower).length);
  if (world.holdingDown().length > 0) expect(state).toBe('stopped');
  else expect(['starting', 'ready', 'exited', 'failed']).toContain(state);
}
