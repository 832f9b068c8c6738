import { containerName } from '@skep/control-api/container-names';
import { execInContainer } from '@skep/control-api/containers';
import type { ExecLine } from '../interface/runner.ts';
import { usableEngine } from './engine.ts';

export const execLine: ExecLine = (node, { dockerHost = usableEngine() }) => {
  const container = containerName(node) + (node.container ? `-${node.container}` : '');
  const docker = ['docker', '--host', dockerHost, 'exec', node.isTerminal ? '-it' : '-i'];
  return { line: [...docker, container, ...execInContainer(node.container !== undefined)] };
};
