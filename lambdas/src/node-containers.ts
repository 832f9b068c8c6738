/**
 * The parts of a machine's user data that surround the agent: the network helper, the group's image, and the service
 * that pauses them. As in a pod, the containers share one network, but neither processes nor the agent's token.
 */

import { gzipSync } from 'node:zlib';
import type { AgentConfig, MachineOrder } from '@skep/contract';
import { FREEZER_PORT, freezerRequest } from '@skep/contract/aws/instance';
import { DATA_DIRECTORY, networkHelperCommand, TOOLS_DIRECTORY, VOLUME_DIRECTORY } from '@skep/linux';
import * as boot from './instance-boot.ts';
import { DISK_SOURCE, DISK_TARGET } from './node-disk.ts';

export type NodeConfig = MachineOrder['config'] & Pick<AgentConfig, 'diskDirectory'>;

const FREEZER_UNIT = 'skep-freezer.socket';
/** The /etc/hosts of a program's containers. The agent adds the names of the nodes to it. */
const HOSTS_FILE = '/var/lib/skep/hosts';
const MOUNT_TOOLS = `--mount type=volume,source=skep-tools,target=${TOOLS_DIRECTORY}`;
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

/** The folder in which the agent keeps its data, and shares it with the group's image. */
export const dataDirectoryOf = ({ image }: NodeConfig) => (image ? DATA_DIRECTORY : VOLUME_DIRECTORY);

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
export function startCompanions(image: string, config: NodeConfig): string {
  // If the device merged the packets that it receives, one drop would lose dozens of segments.
  const helper = `docker run --pull never --detach --no-healthcheck --name skep-network --network host ${boot.CONTAINER_OPTIONS} ${boot.logOptions(undefined)} \\
  --user 0 --workdir / --cap-add NET_ADMIN '${image}' sh -c 'ethtool --features "$0" gro off; exec "$@"' \\
  "$device" ${networkHelperCommand.join(' ')}
`;
  // Docker fills the new volume from Skep's image. Many images need Docker's default capabilities to change their user.
  // Raw sockets would bypass the faults and the firewall.
  const secrets = secretsOption(config, ',readonly');
  const disk = config.diskDirectory ? ` --mount type=bind,source=${DISK_SOURCE},target=${DISK_TARGET}` : '';
  const program = `docker run --pull never --rm --network none ${MOUNT_TOOLS} '${image}' true
install -d -m 0777 -o ${boot.CONTAINER_UID} ${SHARED_SOURCE}
python3 ${IMAGE_SERVICE} '${config.image}' --network host --cgroup-parent ${PROGRAM_CGROUP} \\
  --cap-drop NET_RAW --security-opt no-new-privileges ${LIMIT_MEMORY} ${boot.SHARED_MEMORY} \\
  ${MOUNT_TOOLS} --mount type=bind,source=${SHARED_SOURCE},target=${DATA_DIRECTORY}${disk}${secrets}${nameOptions(config, ',readonly')}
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
    config.image && program,
    config.shapesInKernel && helper,
  ]
    .filter(Boolean)
    .join('');
}

/** More options for the agent's container. Its token stays out of the directory that the group's image sees. */
export function companionOptions(config: NodeConfig): string {
  const forImage = ` ${MOUNT_TOOLS} --tmpfs ${DATA_DIRECTORY}/agent:uid=${boot.CONTAINER_UID},mode=700,size=1m`;
  // A command without an image runs in the agent's container. start.sh makes the kernel kill it before the agent.
  const forCommand = runsOtherProgram(config) ? ` ${LIMIT_MEMORY}` : '';
  const namesLimit = config.role === 'program' ? ' --env SKEP_MEMORY_BYTES="$memory"' : '';
  return nameOptions(config) + secretsOption(config) + (config.image ? forImage : forCommand) + namesLimit;
}

const secretsOption = ({ secretsDirectory }: NodeConfig, mode = '') =>
  secretsDirectory ? ` --mount type=bind,source=${SECRETS_SOURCE},target=${secretsDirectory}${mode}` : '';

/** Options that give a program the name of its node, and the names of the others. */
function nameOptions({ role, slot }: NodeConfig, mode = ''): string {
  const mount = `--mount type=bind,source=${HOSTS_FILE},target=/etc/hosts${mode}`;
  return role === 'program' ? ` --hostname ${slot} ${mount}` : '';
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
