/** Parts that the user data of a machine (user-data.ts) and of the control API (infra) have in common. */
import { stringify } from 'yaml';

export const PROGRAMS = '/usr/local/lib/skep';
export const DOCKER_CONFIG_DIRECTORY = '/etc/skep/docker';

type BootFile = ReturnType<typeof file>;

export function file(path: string, permissions: string, content: string) {
  return { path, permissions, content };
}

/** A cloud-config document that writes the files and the program, then runs the program. */
export function cloudConfig(title: string, files: readonly BootFile[], program: BootFile): string {
  const document = { write_files: [...files, program], runcmd: [[program.path]] };
  return `#cloud-config\n# ${title}\n${stringify(document, { lineWidth: 0 })}`;
}

/** Options of `docker run` that lock a container down and limit its log. */
export const CONTAINER_OPTIONS = `--read-only --cap-drop ALL --security-opt no-new-privileges \\
  --tmpfs /tmp:rw,noexec,nosuid,nodev,size=64m --pids-limit 1024 \\
  --log-driver local --log-opt max-size=20m`;

/** Must match the user in the Dockerfile. */
export const CONTAINER_UID = 10001;
const DATA_DIRECTORY = '/var/lib/skep/data';
export const MAKE_DATA_DIRECTORY = `install -d -m 0700 -o ${CONTAINER_UID} -g ${CONTAINER_UID} ${DATA_DIRECTORY}`;
/** Gives the read-only container a place on the instance's disk. */
export const MOUNT_DATA_DIRECTORY = `--mount type=bind,source=${DATA_DIRECTORY},target=/data`;

/** The last lines of a systemd service that runs a container. */
export const SERVICE_END = `KillMode=mixed
TimeoutStopSec=60
StandardOutput=journal+console
StandardError=journal+console

[Install]
WantedBy=multi-user.target
`;

/** Start of a boot script: its functions, and a trap that powers the instance off if the script fails. */
export function start(subject: string): string {
  return `set -euo pipefail
export HOME=/root

power_off_on_failure() {
  local status=$?
  if [ "$status" -ne 0 ]; then
    echo "skep: ${subject} could not be started (status $status), so this instance powers itself off" >&2
    poweroff
  fi
}
trap power_off_on_failure EXIT

# Tries a command up to six times in about a minute.
retry() {
  local pause
  for pause in 2 4 8 16 32; do
    if "$@"; then return; fi
    sleep "$pause"
  done
  "$@"
}

has_systemd() { [ -d /run/systemd/system ]; }
`;
}

export const START_DOCKER = `if has_systemd; then
  # The AMI is made for ECS, whose agent would look for a cluster to join.
  if systemctl cat ecs.service >/dev/null 2>&1; then systemctl mask --now --no-block ecs.service; fi
  systemctl start docker.service
fi`;

export const INSTALL_ECR_HELPER =
  'command -v docker-credential-ecr-login >/dev/null || retry dnf install --assumeyes --quiet amazon-ecr-credential-helper';

/** End of a boot script: starts the units, or runs `command` where there is no systemd, as in an emulator. */
export function startUnits(units: string, command: string, log: string): string {
  return `if has_systemd; then
  systemctl daemon-reload
  systemctl enable ${units}
  # Do not block: this script runs inside cloud-init, and other systemd jobs wait for cloud-init.
  systemctl start --no-block ${units}
else
  setsid --fork bash -c '${command}' </dev/null >${log} 2>&1
fi
`;
}
