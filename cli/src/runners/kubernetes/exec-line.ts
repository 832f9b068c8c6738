import { execInContainer } from '@skep/control-api/containers';
import type { ExecLine } from '../interface/runner.ts';
import { directTo } from './target.ts';

export const execLine: ExecLine = ({ machine, container, isTerminal }, { kubernetes }) => {
  const { args, env } = directTo(kubernetes!, 'kubectl');
  const exec = ['exec', isTerminal ? '-it' : '-i', machine, '-c', container ?? 'agent', '--'];
  return { line: ['kubectl', ...args, ...exec, ...execInContainer(container !== undefined)], env };
};
