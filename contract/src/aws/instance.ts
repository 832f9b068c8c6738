/** The service on each instance that pauses and resumes its node. EC2 itself cannot pause an instance. */

/** The security group opens this TCP port only to the control API. It is below all ports that the nodes share. */
export const FREEZER_PORT = 24;

/** A request is one line. It names the machine, because another one may have taken over the address. */
export function freezerRequest(
  action: 'pause' | 'resume',
  {
    clusterUid,
    slot,
    generation,
    attempt,
  }: { clusterUid: string; slot: string; generation: number; attempt: number },
): string {
  return `${action} ${clusterUid}/${slot}/${generation}/${attempt}`;
}
