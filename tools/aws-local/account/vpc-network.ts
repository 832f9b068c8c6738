/**
 * A Docker bridge network that acts as a VPC. It has an explicit range, so containers can have fixed
 * addresses.
 */
import type Docker from 'dockerode';

export interface VpcNetwork {
  readonly cidr: string;
  /** The test host's address in the network. In a real VPC, the router has this address. */
  readonly gateway: string;
  remove(): Promise<void>;
}

/** Second octet of the first range to try. By default Docker creates no bridge networks in 10.0.0.0/8. */
const FIRST_CANDIDATE = 64;
const CANDIDATES = 64;
const overlaps = /overlaps with other one|conflicts with network/;
const NOT_FOUND = 404;

/** Uses the first free /16 range. */
export async function createVpcNetwork({ docker }: { docker: Docker }, name: string): Promise<VpcNetwork> {
  for (let second = FIRST_CANDIDATE; second < FIRST_CANDIDATE + CANDIDATES; second++) {
    const cidr = `10.${second}.0.0/16`;
    const gateway = `10.${second}.0.1`;
    try {
      const network = await docker.createNetwork({
        Name: name,
        CheckDuplicate: true,
        Labels: { [name]: 'vpc' },
        IPAM: { Config: [{ Subnet: cidr, Gateway: gateway }] },
      });
      return {
        cidr,
        gateway,
        remove: async () => {
          await network.remove().catch((error: { statusCode?: number }) => {
            if (error.statusCode !== NOT_FOUND) throw error;
          });
        },
      };
    } catch (error) {
      if (!overlaps.test((error as Error).message)) throw error;
    }
  }
  throw new Error('no free address range in 10.64.0.0/10; remove unused networks with docker network prune');
}
