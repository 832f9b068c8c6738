/**
 * Keeps hundreds of busy programs from starving the processes that watch them and delay their packets.
 *
 * Linux may share the processor equally among sessions first (see "The autogroup feature" in sched(7)). With a session
 * for each program, the agents would get one share in hundreds, even at high priority. So the programs of a large
 * cluster stay in the session of their agents, and have a lower priority there.
 */
import { availableParallelism } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { pathOfTool, python } from '../computer/tools.ts';

/** Up to this size, the agents get enough time without help. */
const SMALL_NODES_PER_CORE = 4;
/** Each step of the nice value divides the weight of a process by about this. */
const WEIGHT_PER_NICE_STEP = 1.25;
const MAX_NICE = 19;

/** Two starts of command lines. */
export interface Scheduling {
  /** Makes the command the leader of a process group, so that `kill -- -$$` works. */
  readonly lead: readonly string[];
  /** Lowers the command's priority. */
  readonly lowerPriority: readonly string[];
}

/** Returns how to start a program if `nodes` of them share the cores. */
export function schedulingFor(nodes: number, cores = availableParallelism()): Scheduling {
  if (nodes <= SMALL_NODES_PER_CORE * cores) return { lead: [pathOfTool('setsid')], lowerPriority: [] };
  const lead = inNewProcessGroup();
  // All programs together keep the weight of one normal process for each core, so that other work cannot starve them.
  const nice = Math.floor(Math.log(nodes / cores) / Math.log(WEIGHT_PER_NICE_STEP));
  const lowest = [pathOfTool('chrt'), '--idle', '0'];
  return { lead, lowerPriority: nice >= MAX_NICE ? lowest : [pathOfTool('nice'), `--adjustment=${nice}`] };
}

/** Perl starts several times as fast as Python, but not every system has it. */
function inNewProcessGroup(): string[] {
  const perl = pathOfTool('perl');
  if (isAbsolute(perl)) return [perl, '-e', 'setpgrp; exec { $ARGV[0] } @ARGV; die "$!\\n"'];
  const [interpreter, ...script] = python(join(import.meta.dirname, 'skep-process-group.py'));
  // Python ignores these two signals, and the program would inherit that.
  return [pathOfTool(interpreter!), ...script, pathOfTool('env'), '--default-signal=PIPE,XFSZ'];
}
