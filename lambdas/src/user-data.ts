/**
 * Renders a machine's user data: a cloud-config document that runs the agent's container under systemd. It
 * uses only `write_files` and `runcmd`, which the test emulator also supports.
 *
 * The container runs once. If it exits or the boot fails, the instance powers off and terminates, so EC2
 * reports every exit to the control API. The agent writes `machine.json` next to its configuration. After a
 * reboot it finds that file and exits instead of running twice.
 *
 * The configuration contains secrets. It is stored in a file that only the container's user can read, and
 * never appears in arguments, the environment or logs.
 */
import { MAX_PROGRAM_STOP_MS, type MachineOrder } from '@skep/contract';
import type { NodeContainers } from '@skep/linux';
import * as boot from './instance-boot.ts';
import { machineLogStream } from './machine-log.ts';
import {
  agentOptions,
  blockImage,
  companionFiles,
  companionUnits,
  containersOf,
  IMAGE_SOCKET,
  installImageService,
  type NodeConfig,
  packedFile,
  startCompanions,
} from './node-containers.ts';
import { DISK_OPTION, mountDisk, type NodeDisk, REQUIRE_DISK } from './node-disk.ts';

export interface NodeUserDataOptions {
  /** `registry/repository@sha256:…`. Images in ECR are pulled with the instance's IAM role. */
  readonly image: string;
  /** The agent's configuration, without the data directory. */
  readonly config: MachineOrder['config'];
  /** The slot's volume, if it has one. */
  readonly disk?: NodeDisk | undefined;
  /** The public address that the instance gets after its launch. */
  readonly elasticIp?: string | undefined;
  /** The log group in CloudWatch. Without it, the log goes only to the console. */
  readonly logs?: Omit<boot.LogStream, 'stream'>;
}

const MACHINE_DIRECTORY = '/var/lib/skep/machine';
const METADATA_ADDRESS = '169.254.169.254';

/** Defines a shell function that reads one value from the instance metadata service. */
const READ_METADATA = `metadata() { curl --silent --show-error --fail --retry 5 "\${@:2}" "http://${METADATA_ADDRESS}/latest/$1"; }
session=$(metadata api/token --request PUT --header 'X-aws-ec2-metadata-token-ttl-seconds: 600')
read_value() { metadata "meta-data/$1" --header "X-aws-ec2-metadata-token: $session"; }`;

/** Asks for the address that EC2 chose. */
const READ_ADDRESS = `${READ_METADATA}
address=$(read_value local-ipv4)`;

/** The `deploy` function usually needs a few seconds. */
const ELASTIC_IP_SECONDS = 120;

/** The association changes the instance's public address, which breaks its open connections. So the first pull must wait for it. */
function awaitElasticIp(address: string): string {
  return `${READ_METADATA}
until [ "$(read_value public-ipv4 2>/dev/null)" = ${address} ]; do
  ((SECONDS < ${ELASTIC_IP_SECONDS})) || { echo 'skep: this instance has not got its Elastic IP ${address}' >&2; exit 1; }
  sleep 2
done
echo 'skep: this instance has its Elastic IP ${address}'
`;
}

const forPrograms = {
  hostsFile: '/etc/hosts',
  memoryAdvice: 'To raise the limit, choose a larger type in the group’s `instanceTypes`.',
};

/** A digest, or the tag of a CDK asset, which never moves either. */
const imagePattern = /^[a-z0-9.:-]+\/[a-z0-9._/-]+(@sha256)?:[0-9a-f]{64}$/;
/** EC2's limit on user data, before base64 encoding. */
const MAX_BYTES = 16_384;

/**
 * Returns the document as plain text. The output is deterministic. Throws if the image name has no digest or
 * the document exceeds EC2's size limit.
 */
export function renderNodeUserData({ image, config, disk, elasticIp, logs }: NodeUserDataOptions): string {
  const containers = containersOf(image, config, disk !== undefined);
  if (!imagePattern.test(image)) {
    throw new Error(`the image ${image} must be named as registry/repository@sha256:digest`);
  }
  if (/[^\w./:@-]/.test(config.image ?? '')) throw new Error(`${config.image} is not the name of an image`);
  const machine = `${config.slot}@${config.generation} of cluster ${config.cluster}`;
  const log = logs && { ...logs, stream: machineLogStream(config) };
  const { imageKey, ...ofAgent } = config;
  const agentConfig = {
    ...ofAgent,
    ...containers.paths,
    ...(config.role === 'program' && forPrograms),
    ...(imageKey && { imageSocket: `/run/skep/${IMAGE_SOCKET}` }),
  };
  const userData = boot.cloudConfig(
    `${machine}, attempt ${config.attempt}`,
    [
      (config.strategy ? packedFile : boot.file)(
        `${MACHINE_DIRECTORY}/agent.json`,
        '0600',
        `${JSON.stringify(agentConfig)}\n`,
      ),
      boot.file(`${boot.PROGRAMS}/run-agent`, '0700', runAgent(containers, config, log)),
      ...companionFiles(config),
      boot.unitFile('skep-agent.service', agentUnit(machine, config)),
    ],
    boot.file(
      `${boot.PROGRAMS}/set-up-machine`,
      '0700',
      setupScript(machine, { image, config, disk, elasticIp }, log),
    ),
  );
  const bytes = new TextEncoder().encode(userData).length;
  if (bytes > MAX_BYTES) {
    throw new Error(`the user data of ${machine} has ${bytes} bytes, and EC2 takes at most ${MAX_BYTES}`);
  }
  return userData;
}

/** Script that runs the container in the foreground and exits with its status. */
function runAgent(containers: NodeContainers, config: NodeConfig, log: boot.LogStream | undefined): string {
  const { agent, paths } = containers;
  return `#!/bin/bash
set -e
${paths.diskDirectory ? REQUIRE_DISK : ''}${config.listen.host === undefined ? READ_ADDRESS : `address=${config.listen.host}`}
device=$(awk '$2 == "00000000" { print $1; exit }' /proc/net/route)
${startCompanions(containers, config)}exec docker run --pull never --name skep-agent ${agentOptions(containers, config)} \\
  ${boot.logOptions(log)} \\
  --mount type=bind,source=${MACHINE_DIRECTORY},target=/run/skep${paths.diskDirectory ? DISK_OPTION : ''} \\
  --env SKEP_CONFIG=/run/skep/agent.json --env SKEP_INSTANCE_DEVICE="$device" --env SKEP_ADDRESS="$address" \\
  ${log && config.shapesInKernel ? serviceOption(log.region) : ''}'${agent.image}' ${agent.args.join(' ')}
`;
}

/** Names the hosts of CloudWatch and Session Manager, so that faults spare their VPC endpoints. */
function serviceOption(region: string): string {
  const hosts = ['logs', 'ssm', 'ssmmessages', 'ec2messages'].map(
    (name) => `${name}.${region}.amazonaws.com`,
  );
  return `--env SKEP_INSTANCE_SERVICES=${hosts.join()} `;
}

/**
 * The agent enforces `stopGracePeriod`, which can grow while the instance runs. A program's log stays off the serial console, which
 * is slow and can block its writers.
 */
function agentUnit(machine: string, config: MachineOrder['config']): string {
  return `[Unit]
Description=Skep agent ${machine}
${boot.AFTER_DOCKER}
SuccessAction=poweroff
FailureAction=poweroff

[Service]
ExecStart=${boot.PROGRAMS}/run-agent
Restart=no
${config.role === 'program' ? boot.serviceEnd(MAX_PROGRAM_STOP_MS, 'journal') : boot.serviceEnd()}`;
}

function setupScript(
  machine: string,
  { image, config, disk, elasticIp }: Omit<NodeUserDataOptions, 'logs'>,
  log: boot.LogStream | undefined,
): string {
  const runsUserCode = config.strategy || config.role === 'program' || config.hasClients;
  return `#!/bin/bash
# Sets up ${machine}. Any failure powers the instance off.
${boot.start('the agent', log)}
chown -R ${boot.CONTAINER_UID}:${boot.CONTAINER_UID} ${MACHINE_DIRECTORY}
chmod 0700 ${MACHINE_DIRECTORY}
${boot.MAKE_DATA_DIRECTORY}

${elasticIp ? awaitElasticIp(elasticIp) : ''}retry pull '${image}'
${config.image ? `retry pull '${config.image}'\n` : ''}${disk ? mountDisk(disk) : ''}
# The agent uses the host network and talks to untrusted peers. Block its access to the IAM credentials.
if ! iptables --insert OUTPUT --destination ${METADATA_ADDRESS} --match owner --uid-owner ${boot.CONTAINER_UID} --jump REJECT; then
  echo 'skep: this kernel cannot block the agent from the instance metadata service' >&2${runsUserCode ? '\n  exit 1' : ''}
fi
${config.image ? blockImage(METADATA_ADDRESS, image) + installImageService(image) : ''}
${boot.startUnits([...companionUnits(config), 'skep-agent.service'].join(' '))}`;
}
