/**
 * Translates the containers of a node into parts of a machine's user data, with the service that pauses them. The containers share
 * the instance's network, but neither processes nor the agent's token.
 */

import { gzipSync } from 'node:zlib';
import type { MachineOrder } from '@skep/contract';
import { FREEZER_PORT, freezerRequest } from '@skep/contract/aws/instance';
import {
  describeContainers,
  type NodeContainer,
  type NodeContainers,
  type NodeMount,
  TOOLS_DIRECTORY,
  VOLUME_DIRECTORY,
} from '@skep/linux';
import * as boot from './instance-boot.ts';
import { DISK_SOURCE } from './node-disk.ts';

export type NodeConfig = MachineOrder['config'];

const FREEZER_UNIT = 'skep-freezer.socket';
/** The /etc/hosts of a program's containers. The agent adds the names of the nodes to it. */
const HOSTS_FILE = '/var/lib/skep/hosts';
/** All processes of a group's image are in this cgroup, whatever their user. */
const PROGRAM_CGROUP = 'skep.slice';
/** linux/src/programs/skep-images.py knows these three paths too. */
const IMAGE_KEY_FILE = `${boot.PROGRAMS}/image-key`;
const PULL_SCRIPT = `${boot.PROGRAMS}/pull`;
export const IMAGE_SOCKET = 'images.sock';
const IMAGE_SERVICE = `${boot.PROGRAMS}/skep-images.py`;
const SHARED_SOURCE = `${boot.DATA_DIRECTORY}/slot`;
/** A folder in memory for the program's secrets. */
const SECRETS_SOURCE = '/dev/shm/skep-secrets';

/**
 * Sets `$memory` to the limit for a user's program, in bytes. The system and Skep keep 512 MiB and 5 %, but at most half of the
 * memory. Without a limit, a leak would push their code out of the memory, and the instance would seem dead.
 */
const READ_MEMORY = `total=$(awk '/^MemTotal/ { print $2 }' /proc/meminfo)
kept=$((524288 + total / 20))
memory=$((1024 * (kept < total / 2 ? total - kept : total / 2)))
`;
const LIMIT_MEMORY = '--memory "$memory" --memory-swap "$memory"';

/** Whether the instance runs a program or a client that is not Skep's. */
const runsOtherProgram = ({ role, hasClients, image }: NodeConfig) =>
  Boolean(role === 'program' || hasClients || image);

/** The instance adds the `VOLUME`s that the group lists together with those of the image, so the description leaves them out. */
export function containersOf(skepImage: string, config: NodeConfig, hasDisk: boolean): NodeContainers {
  const containers = describeContainers({ ...config, volumes: [] }, { skepImage, hasDisk });
  // An instance has only one slot.
  return config.image
    ? containers
    : { ...containers, paths: { ...containers.paths, dataDirectory: VOLUME_DIRECTORY } };
}

function mountOption({ folder, target, isReadOnly }: NodeMount): string {
  if (folder === 'token') return `--tmpfs ${target}:uid=${boot.CONTAINER_UID},mode=700,size=1m`;
  // Docker fills a new volume from Skep's image.
  if (folder === 'tools') return `--mount=type=volume,source=skep-tools,target=${target}`;
  const sources = {
    own: boot.DATA_DIRECTORY,
    slot: SHARED_SOURCE,
    disk: DISK_SOURCE,
    secrets: SECRETS_SOURCE,
    hosts: HOSTS_FILE,
  };
  return `--mount=type=bind,source=${sources[folder]},target=${target}${isReadOnly ? ',readonly' : ''}`;
}

/** The options of `docker run` for a container, without its name, its log and its command. */
function optionsOf(container: NodeContainer, { role, slot }: NodeConfig): string {
  const { name, user, workingDirectory, mounts, capabilities, runsUserCode } = container;
  // The folder `own` contains the other two.
  const isInOwn = ({ target }: NodeMount) => name === 'agent' && target.startsWith(`${VOLUME_DIRECTORY}/`);
  return [
    '--network host --security-opt no-new-privileges',
    ...capabilities.drop.map((capability) => `--cap-drop ${capability}`),
    ...(capabilities.add ?? []).map((capability) => `--cap-add ${capability}`),
    runsUserCode ? boot.SHARED_MEMORY : boot.READ_ONLY,
    user && `--user ${user}`,
    workingDirectory && `--workdir ${workingDirectory}`,
    role === 'program' && name !== 'network' && `--hostname ${slot}`,
    ...mounts.filter((mount) => !isInOwn(mount)).map(mountOption),
  ]
    .filter(Boolean)
    .join(' ');
}

/**
 * Shell commands that keep a group's image from `address`, and fail if they cannot. A kernel can accept the rule and never
 * match it (docker/for-linux#1028), so root tries to connect from a container in that cgroup.
 */
export function blockImage(address: string, image: string): string {
  return `systemctl start ${PROGRAM_CGROUP}
iptables --insert OUTPUT --destination ${address} --match cgroup --path ${PROGRAM_CGROUP} --jump REJECT
docker run --pull never --rm --network host --cgroup-parent ${PROGRAM_CGROUP} --user 0 --workdir / '${image}' \\
  bash -c 'if (</dev/tcp/${address}/80) 2>&-; then echo "skep: the firewall does not block the image" >&2; exit 1; fi'
`;
}

/**
 * Commands of the boot script that install the service for a group's image. It comes from Skep's `image`, because the user data has no room.
 * The program can change the volume with the tools, so root must never run a file from there.
 */
export function installImageService(image: string): string {
  return `docker run --pull never --rm --network none '${image}' cat ${TOOLS_DIRECTORY}/skep-images.py >${IMAGE_SERVICE}
{ declare -f pull; echo 'pull "$@"'; } >${PULL_SCRIPT}
# Later containers mount folders from here, so the agent must not be able to replace those with links.
chown 0:${boot.CONTAINER_UID} ${boot.DATA_DIRECTORY} && chmod 0750 ${boot.DATA_DIRECTORY}
`;
}

/** Like `boot.file`, but takes less of the 16 KiB that EC2 allows. */
export function packedFile(path: string, permissions: string, content: string) {
  return { ...boot.file(path, permissions, gzipSync(content).toString('base64')), encoding: 'gz+b64' };
}

/** The agent of a program pauses the program itself, so its instance has no freezer. */
export const companionUnits = (config: NodeConfig) => (config.role === 'program' ? [] : [FREEZER_UNIT]);

export function companionFiles(config: NodeConfig) {
  // A shutdown would stop a usual slice at once, and so kill the program before the agent could ask it to stop.
  const slice = config.image ? [boot.unitFile(PROGRAM_CGROUP, '[Unit]\nDefaultDependencies=no\n')] : [];
  const key = config.imageKey ? [boot.file(IMAGE_KEY_FILE, '0600', config.imageKey)] : [];
  if (config.role === 'program') return [...slice, ...key];
  return [
    ...slice,
    boot.file(`${boot.PROGRAMS}/freezer`, '0700', freezerScript(config)),
    boot.unitFile(
      FREEZER_UNIT,
      `[Socket]\nListenStream=0.0.0.0:${FREEZER_PORT}\nAccept=yes\n\n[Install]\nWantedBy=sockets.target\n`,
    ),
    boot.unitFile(
      'skep-freezer@.service',
      `[Service]\nExecStart=-${boot.PROGRAMS}/freezer\nStandardInput=socket\nStandardError=journal\n`,
    ),
  ];
}

/** Shell commands that start the containers beside the agent. They need the network device in `$device`. */
export function startCompanions({ agent, network, program }: NodeContainers, config: NodeConfig): string {
  // If the device merged the packets that it receives, one drop would lose dozens of segments.
  const startHelper = (helper: NodeContainer) =>
    `docker run --pull never --detach --no-healthcheck --name skep-network ${optionsOf(helper, config)} ${boot.logOptions(undefined)} \\
  '${helper.image}' sh -c 'ethtool --features "$0" gro off; exec "$@"' "$device" ${helper.entrypoint!.join(' ')}
`;
  const tools = agent.mounts.filter(({ folder }) => folder === 'tools').map(mountOption);
  const startProgram = (container: NodeContainer) =>
    `docker run --pull never --rm --network none ${tools.join(' ')} '${agent.image}' true
install -d -m 0777 -o ${boot.CONTAINER_UID} ${SHARED_SOURCE}
python3 ${IMAGE_SERVICE} '${container.image}' '${config.volumes?.join(':') ?? ''}' --cgroup-parent ${PROGRAM_CGROUP} ${LIMIT_MEMORY} \\
  ${optionsOf(container, config)}
`;
  // As in a container with its own network, a program may listen at any port.
  const forProgram = `echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
install -m 0644 -o ${boot.CONTAINER_UID} /etc/hosts ${HOSTS_FILE}
`;
  // The helper comes last, because it waits only a minute for the agent.
  return [
    runsOtherProgram(config) && READ_MEMORY,
    config.role === 'program' && forProgram,
    config.secretsDirectory && `install -d -m 0755 -o ${boot.CONTAINER_UID} ${SECRETS_SOURCE}\n`,
    program && startProgram(program),
    network && startHelper(network),
  ]
    .filter(Boolean)
    .join('');
}

/** The options of `docker run` for the agent's container. */
export function agentOptions({ agent }: NodeContainers, config: NodeConfig): string {
  // A command without an image runs in the agent's container. start.sh makes the kernel kill it before the agent.
  const limit = runsOtherProgram(config) && !config.image ? ` ${LIMIT_MEMORY}` : '';
  const namesLimit = config.role === 'program' ? ' --env SKEP_MEMORY_BYTES="$memory"' : '';
  return optionsOf(agent, config) + limit + namesLimit;
}

/** Handles one connection from `askFreezer` of the launcher. The agent must never run while its program is paused. */
function freezerScript(config: NodeConfig): string {
  const containers = ['skep-agent', ...(config.image ? ['skep-program'] : [])];
  return `#!/bin/bash
read -r -n 200 -t 5 request
case "$request" in
  '${freezerRequest('pause', config)}') action=pause paused=true containers=(${containers.join(' ')}) ;;
  '${freezerRequest('resume', config)}') action=unpause paused=false containers=(${containers.toReversed().join(' ')}) ;;
  *) exit ;;
esac
for container in "\${containers[@]}"; do
  docker "$action" "$container" >&2
  [ "$(docker inspect --format '{{.State.Paused}}' "$container")" = "$paused" ] || exit
done
echo 'done'
`;
}
