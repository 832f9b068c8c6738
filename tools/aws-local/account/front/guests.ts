/**
 * A guest is the container that runs an emulated instance. It has the instance's private address and EC2's
 * link-local addresses for metadata and DNS. The image (`../instance/`) forwards link-local requests to the
 * front proxy.
 */
import { text } from 'node:stream/consumers';
import type Docker from 'dockerode';
import type { GuestImages } from './guest-images.ts';

export interface Guest {
  /** Resolves when the container exits for any reason. */
  readonly exited: Promise<void>;
  /** Returns the most recent console output. */
  output(maxBytes: number): Promise<string>;
  /** Adds the volume as a block device. */
  attach?(volumeId: string): Promise<void>;
  /** Stops all processes until `work` has ended. */
  whilePaused?<T>(work: () => Promise<T>): Promise<T>;
  /** Drops all packets to and from the guest, or lets them pass again. Its processes keep running. */
  setReachable?(isReachable: boolean): Promise<void>;
  /** Kills and removes the container. With `cutsPower`, its volume loses the unsynced writes. */
  end(cutsPower?: boolean): Promise<void>;
}

export interface Guests {
  /** `image` is the AMI's container image. `userData` is in base64. */
  start(order: { name: string; image: string; address: string; userData?: string }): Promise<Guest>;
}

export interface DockerGuestsOptions {
  /** Docker network. Its range must include all instance addresses. */
  readonly network: string;
  /** Docker label and name prefix for the containers. */
  readonly label: string;
  /** The folder with the file of each volume. */
  readonly volumes: string;
  /** The Docker volume in which the guests share their unpacked images. */
  readonly imageVolume: string;
  /** Variables that point each guest to the front proxy. */
  readonly environment: Readonly<Record<string, string>>;
}

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instancedata-data-retrieval.html */
const METADATA_ADDRESS = '169.254.169.254';
/** https://docs.aws.amazon.com/vpc/latest/userguide/AmazonDNS-concepts.html */
const RESOLVER_ADDRESS = '169.254.169.253';

const TAIL_LINES = 2_000;
const NOT_FOUND = 404;
const REMOVAL_IN_PROGRESS = 409;

/** Runs a command in a container. Rejects with its output if it fails. */
export async function runIn(container: Docker.Container, command: string[]): Promise<void> {
  const exec = await container.exec({ Cmd: command, AttachStdout: true, AttachStderr: true });
  const output = await text(await exec.start({}));
  if ((await exec.inspect()).ExitCode !== 0) throw new Error(output);
}

export class DockerGuests implements Guests {
  readonly #docker: Docker;
  readonly #images: GuestImages;
  readonly #options: DockerGuestsOptions;

  constructor({ docker, images }: { docker: Docker; images: GuestImages }, options: DockerGuestsOptions) {
    this.#docker = docker;
    this.#images = images;
    this.#options = options;
  }

  async start({ name, image, address, userData = '' }: Parameters<Guests['start']>[0]): Promise<Guest> {
    const { network, label, volumes, imageVolume, environment } = this.#options;
    const container = await this.#docker.createContainer({
      name: `${label}-${name}`,
      Hostname: `ip-${address.replaceAll('.', '-')}`,
      Image: (await this.#images.forUserData(userData)) ?? image,
      // Merges stdout and stderr, like a serial console.
      Tty: true,
      Env: Object.entries(environment).map(([key, value]) => `${key}=${value}`),
      Labels: { [label]: name },
      // The user data of a program sets firewall rules and a value in /proc/sys/net.
      // The fake Docker needs mounts and a namespace to run a group's image.
      HostConfig: {
        NetworkMode: network,
        Dns: [RESOLVER_ADDRESS],
        CapAdd: ['NET_ADMIN', 'SYS_ADMIN'],
        SecurityOpt: ['apparmor=unconfined'],
        ReadonlyPaths: [],
        Binds: [`${volumes}:/opt/volumes`, `${imageVolume}:/var/lib/emulated-docker`],
        // The guest sets up the loop device of its volume itself, so that this computer's user need not be root.
        DeviceCgroupRules: ['b 7:* rwm', 'c 10:237 rwm'],
      },
      NetworkingConfig: {
        EndpointsConfig: {
          [network]: {
            IPAMConfig: { IPv4Address: address, LinkLocalIPs: [METADATA_ADDRESS, RESOLVER_ADDRESS] },
          },
        },
      },
    });
    try {
      await container.start();
    } catch (error) {
      await container.remove({ force: true, v: true });
      throw error;
    }
    let hasVolume = false;
    // Docker can neither pause a paused container nor run a command in it, so such calls wait for each other.
    let latest: Promise<unknown> = Promise.resolve();
    const enqueue = <T>(work: () => Promise<T>): Promise<T> => {
      const result = latest.then(work);
      latest = result.catch(() => {});
      return result;
    };
    const run = (...command: string[]) => enqueue(() => runIn(container, command));
    const runVolumeScript = (...args: string[]) => run('python3', '/opt/instance/volume.py', ...args);
    const unlessEnded = async (error: Error) => {
      const inspected = await container.inspect().catch(() => undefined);
      if (inspected?.State.Running) throw error;
    };
    return {
      attach(volumeId) {
        hasVolume = true;
        return runVolumeScript('attach', volumeId);
      },
      whilePaused: (work) =>
        enqueue(async () => {
          await container.pause().catch(unlessEnded);
          return work().finally(() => container.unpause().catch(unlessEnded));
        }),
      async setReachable(isReachable) {
        const change = isReachable ? '--delete' : '--insert';
        for (const packets of ['INPUT ! --in-interface lo', 'OUTPUT ! --out-interface lo'])
          await run(...`iptables --wait ${change} ${packets} --jump DROP`.split(' ')).catch(unlessEnded);
      },
      exited: container.wait().then(
        () => {},
        () => {},
      ),
      output: async (maxBytes) => {
        const logs = await container.logs({ stdout: true, stderr: true, tail: TAIL_LINES });
        return logs.subarray(-maxBytes).toString('utf8');
      },
      end: async (cutsPower) => {
        // This fails if the guest has already ended, or has not mounted the volume.
        if (cutsPower && hasVolume) await runVolumeScript('cut-power').catch(() => undefined);
        try {
          await container.remove({ force: true, v: true });
        } catch (error) {
          const { statusCode } = error as { statusCode?: number };
          if (statusCode === REMOVAL_IN_PROGRESS) await container.wait({ condition: 'removed' });
          else if (statusCode !== NOT_FOUND) throw error;
        }
      },
    };
  }
}
