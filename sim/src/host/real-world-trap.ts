/**
 * Stops simulated code from using real clocks, timers, random numbers, sockets, threads, locales and time
 * zones. A single `Date.now` call can make a run unrepeatable. The trap throws and also notifies the world,
 * because the caller may catch the exception.
 *
 * The wrappers are installed once and enabled only while a world runs. A disabled wrapper costs one
 * comparison per call. Reinstalling them for each run would make V8 discard optimised code.
 */
import { syncBuiltinESMExports } from 'node:module';
import { type Chokepoint, chokepoints, type Keys } from './real-world.ts';

/** Thrown when simulated code bypasses the Host interface. The stack trace shows the caller. */
export class RealWorldAccess extends Error {
  readonly code = 'real-world-access';
  constructor(api: string) {
    super(
      `${api} was used inside the simulation. Use the Host (clock, random, net, http) or its math functions instead, and sort and format without a locale.`,
    );
    this.name = 'RealWorldAccess';
  }
}

let isInstalled = false;
/** The trap is enabled while this listener is set. */
let onAccess: ((access: RealWorldAccess) => void) | undefined;

/** Enables the trap. Returns a function that disables it. */
export function setRealWorldTrap(listener: (access: RealWorldAccess) => void): () => void {
  if (!isInstalled) install();
  isInstalled = true;
  onAccess = listener;
  return () => {
    onAccess = undefined;
  };
}

function rejectAccess(api: string): never {
  const access = new RealWorldAccess(api);
  onAccess!(access);
  throw access;
}

function install(): void {
  for (const chokepoint of chokepoints()) {
    for (const key of keysOf(chokepoint.owner, chokepoint.keys)) installTrap(chokepoint, key);
  }
  replace(globalThis, 'Date', trappedDate(Date));
  syncBuiltinESMExports();
}

function keysOf(owner: object, keys: Keys): readonly string[] {
  if (typeof keys !== 'function') return keys;
  return Object.getOwnPropertyNames(owner).filter(
    (key) => typeof Object.getOwnPropertyDescriptor(owner, key)?.value === 'function' && keys(key),
  );
}

function installTrap({ owner, as, make }: Chokepoint, key: string): void {
  const original = Reflect.get(owner, key) as ((...args: unknown[]) => unknown) | undefined;
  if (original === undefined) return;
  const api = as === '' ? key : `${as}.${key}`;
  replace(owner, key, make === 'class' ? trappedClass(original, api) : trappedFunction(original, api));
}

function trappedFunction(original: (...args: unknown[]) => unknown, api: string) {
  const trapped = function (this: unknown, ...args: unknown[]): unknown {
    if (onAccess !== undefined) rejectAccess(api);
    return Reflect.apply(original, this, args);
  };
  // Keep the function's name and properties, such as `hrtime.bigint` and the promisified timers.
  const { prototype: _, ...own } = Object.getOwnPropertyDescriptors(original);
  return Object.defineProperties(trapped, own as PropertyDescriptorMap);
}

function trappedClass(original: object, api: string): object {
  return new Proxy(original, {
    construct: (target, args, newTarget) => {
      if (onAccess !== undefined) rejectAccess(api);
      return Reflect.construct(target as new (...args: unknown[]) => object, args, newTarget);
    },
    apply: (target, self, args) => {
      if (onAccess !== undefined) rejectAccess(api);
      return Reflect.apply(target as (...args: unknown[]) => unknown, self, args);
    },
  });
}

/** Traps uses of the current time and the local-time constructor. Allows `new Date(ms)` and `Date.parse`. */
function trappedDate(original: DateConstructor): DateConstructor {
  const now = original.now.bind(original);
  const trappedNow = () => (onAccess === undefined ? now() : rejectAccess('Date.now'));
  return new Proxy(original, {
    construct: (target, args, newTarget) => {
      if (onAccess !== undefined && args.length === 0) rejectAccess('new Date()');
      if (onAccess !== undefined && args.length > 1) rejectAccess('new Date() of local time');
      return Reflect.construct(target, args, newTarget);
    },
    apply: (target, self, args) => {
      if (onAccess !== undefined) rejectAccess('Date()');
      return Reflect.apply(target as unknown as () => string, self, args);
    },
    get: (target, key) => (key === 'now' ? trappedNow : Reflect.get(target, key)),
  });
}

function replace(owner: object, key: string, value: unknown): void {
  const own = Object.getOwnPropertyDescriptor(owner, key);
  Object.defineProperty(owner, key, {
    value,
    configurable: true,
    writable: true,
    enumerable: own?.enumerable ?? true,
  });
}
