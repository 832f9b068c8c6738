/** A temporary copy of the repository, from which a test deploys changed code. */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { type Finished, startCli } from 'skep/testing';
import type { EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { root } from '../../tools/current-build.ts';

/** These entries of node_modules are relative links to workspaces. In the copy, they must lead to the copied ones. */
const workspaceLinks = ['@skep', 'skep'];

type User = Pick<EmulatedUser, 'environment' | 'state'>;

export class SourceCopy {
  /** Run `cdk` in this folder. It is in the user's home, so it is removed when the user stops. */
  readonly root: string;
  readonly #user: User;

  constructor(user: User) {
    this.#user = user;
    this.root = mkdtempSync(join(user.environment.HOME!, 'source-'));
    const listing = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
    const paths = execFileSync('git', listing, { cwd: root, encoding: 'utf8' }).split('\0').filter(Boolean);
    // Git still lists a deleted file until the deletion is staged.
    for (const path of paths) if (existsSync(join(root, path))) this.restore(path);
    mkdirSync(join(this.root, 'node_modules'));
    for (const name of readdirSync(join(root, 'node_modules'))) {
      const path = join('node_modules', name);
      if (workspaceLinks.includes(name)) this.restore(path);
      else symlinkSync(join(root, path), join(this.root, path));
    }
  }

  /** Replaces the first match in a file. Throws if that changes nothing. */
  replace(path: string, pattern: string | RegExp, replacement: string): void {
    const before = readFileSync(join(this.root, path), 'utf8');
    const after = before.replace(pattern, replacement);
    if (after === before) throw new Error(`Replacing ${pattern} changes nothing in ${path}.`);
    writeFileSync(join(this.root, path), after);
  }

  /** Makes a program run a statement before the rest of its main file. */
  runAtStart(program: 'agent' | 'control-api', statement: string): void {
    const workspace = program === 'agent' ? 'node-agent' : 'server';
    this.replace(`${workspace}/src/main.ts`, /^#!.*\n/, `$&${statement}\n`);
  }

  /** Shortens each invocation of the stack's function from 14 minutes. A build keeps its time, which a busy computer needs. */
  shortenInvocations(limitMs: number): void {
    const limit = `event.ResourceProperties.Kind === 'image' ? Infinity : ${limitMs}`;
    this.replace(
      'lambdas/src/lifecycle/handler.ts',
      /(?<=const withinMs = )(.*);/,
      `Math.min($1, ${limit});`,
    );
  }

  /** Copies a file from the checkout, which undoes all changes to it. */
  restore(path: string): void {
    cpSync(join(root, path), join(this.root, path), { recursive: true, verbatimSymlinks: true });
  }

  /** Runs the copy's `skep` command in the user's account. */
  skep(...args: string[]): Promise<Finished> {
    const script = join(this.root, 'cli/bin/skep.js');
    return startCli(args, this.#user.state, this.#user.environment, [], { script }).finished;
  }
}
