/**
 * The tunnels of AWS and Kubernetes reach only a machine's loopback address, but a program may listen only at its own address. So
 * `skep port-forward` leads its tunnel to a relay in the agent. The client sends the wanted port in two bytes, high byte first.
 * The relay answers with one byte, and then passes on the data.
 */

/** It lies beside the agent's health port, above the ports that Linux gives to connections. */
export const RELAY_PORT = 61_884;
export const relayAnswers = { connected: 1, refused: 0 } as const;
