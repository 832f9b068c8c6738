import { execInProcess } from '@skep/control-api/process-access';
import type { ExecLine } from '../interface/runner.ts';

export const execLine: ExecLine = ({ machine }) => ({
  line: execInProcess(machine),
  env: { PATH: process.env.PATH, TERM: process.env.TERM },
});
