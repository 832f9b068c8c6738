/** Stands in for the simulator's real-world trap, which wraps Node's modules. Tests in Node run with the trap. */
export const setRealWorldTrap = () => () => undefined;

export class RealWorldAccess extends Error {}
