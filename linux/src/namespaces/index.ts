/** Starts nodes in namespaces, and enters them. The agent's end is holder-server.ts. */
export { commandIn, inNetworkOf, pathIn } from './enter.ts';
export {
  HELPER_EXIT_CODE,
  NAMESPACE_NETWORK,
  Namespaces,
  type NodeStart,
  privateNetwork,
  SharedProcessError,
} from './namespaces.ts';
