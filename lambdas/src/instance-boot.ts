/** Parts that the user data of a machine (user-data.ts) and of the control API (infra) have in common. */
import { stringify } from 'yaml';

export const PROGRAMS = '/usr/local/lib/skep';
const DOCKER_CONFIG_DIRECTORY = '/etc/skep/docker';
/** A copy of the boot script's output. */
const BOOT_LOG = '/var/log/skep-boot.log';
const BOOT_UNIT = 'skep-boot.service';

/** The place in CloudWatch Logs that receives an instance's log, which must outlive the instance. */
export interface LogStream {
  readonly region: string;
  readonly group: string;
  readonly stream: string;
}

type BootFile = ReturnType<typeof file>;

export function file(path: string, permissions: string, content: string) {
  return { path, permissions, content };
}

export const unitFile = (name: string, content: string) =>
  file(`/etc/systemd/system/${name}`, '0644', content);

/** With `Requires` instead of `Wants`, a unit would never start without Docker, and the instance would stay idle forever. */
export const AFTER_DOCKER = `Wants=docker.service network-online.target
After=docker.service network-online.target`;

/**
 * A cloud-config document that writes the files and the program, and lets systemd run the program. Docker may wait for the end of
 * cloud-init, so cloud-init must not wait for Docker:
 * https://docs.aws.amazon.com/AmazonECS/latest/developerguide/ecs-agent-install.html
 */
export function cloudConfig(title: string, files: readonly BootFile[], program: BootFile): string {
  const unit = `[Unit]\n${AFTER_DOCKER}\n\n[Service]\nExecStart=${program.path}\nStandardOutput=journal+console\n`;
  const runcmd = [
    // The AMI is made for ECS, whose agent would look for a cluster to join.
    'systemctl mask --now --no-block ecs.service',
    'systemctl daemon-reload',
    `systemctl start --no-block ${BOOT_UNIT} || poweroff`,
  ];
  const document = { write_files: [...files, program, unitFile(BOOT_UNIT, unit)], runcmd };
  return `#cloud-config\n# ${title}\n${stringify(document, { lineWidth: 0 })}`;
}

/** Docker would allow only 64 MiB. Without a size, the kernel allows half of the memory, as on a machine. */
export const SHARED_MEMORY = '--tmpfs /dev/shm:rw,exec,nosuid,nodev';

const SMALL_TMP = '--tmpfs /tmp:rw,noexec,nosuid,nodev,size=64m --pids-limit 1024';

/** Options of `docker run` for a container without a user's program. That would need /tmp on the disk, and any number of threads. */
export const READ_ONLY = `--read-only ${SMALL_TMP}`;

/** Options of `docker run` that lock a container down. */
export const CONTAINER_OPTIONS = `--read-only --cap-drop ALL --security-opt no-new-privileges \\
  ${SMALL_TMP}`;

/** Options of `docker run` for the log. In non-blocking mode, the container also runs without CloudWatch. */
export function logOptions(log: LogStream | undefined): string {
  if (log === undefined) return '--log-driver local --log-opt max-size=20m';
  return `--log-driver awslogs --log-opt mode=non-blocking --log-opt awslogs-region=${log.region} \\
  --log-opt awslogs-group=${log.group} --log-opt awslogs-stream=${log.stream}`;
}

/** Commands that send the end of the boot log to CloudWatch. cloud-init is written in Python, so Python exists. */
function sendBootLog({ region, group, stream }: LogStream): string {
  return `
    local to=(--region ${region} --log-group-name ${group} --log-stream-name ${stream}) events
    sleep 1 # tee writes the file through a pipe.
    events=$(tail -c 16000 ${BOOT_LOG} | python3 -c 'import json, sys, time; print(json.dumps([{"timestamp": int(time.time() * 1000), "message": sys.stdin.buffer.read().decode(errors="replace")}]))')
    timeout 20 aws logs create-log-stream "\${to[@]}"
    timeout 20 aws logs put-log-events "\${to[@]}" --log-events "$events" >/dev/null`;
}

/** Must match the user in the Dockerfile. */
export const CONTAINER_UID = 10001;
export const DATA_DIRECTORY = '/var/lib/skep/data';
export const MAKE_DATA_DIRECTORY = `install -d -m 0700 -o ${CONTAINER_UID} -g ${CONTAINER_UID} ${DATA_DIRECTORY}`;
/** Gives the read-only container a place on the instance's disk. */
export const MOUNT_DATA_DIRECTORY = `--mount type=bind,source=${DATA_DIRECTORY},target=/data`;

/** The last lines of a systemd service that runs a container. `stopMs` is the extra time that its shutdown may take. */
export const serviceEnd = (stopMs = 0, output = 'journal+console') => `KillMode=mixed
TimeoutStopSec=${60 + Math.ceil(stopMs / 1_000)}
StandardOutput=${output}
StandardError=journal+console

[Install]
WantedBy=multi-user.target
`;

/** Start of a boot script: its functions, and a trap that powers the instance off if the script fails. */
export function start(subject: string, log: LogStream | undefined): string {
  return `set -euo pipefail
export HOME=/root
exec > >(tee ${BOOT_LOG}) 2>&1

power_off_on_failure() {
  local status=$?
  if [ "$status" -ne 0 ]; then
    set +e
    echo "skep: ${subject} could not be started (status $status), so this instance powers itself off" >&2${log === undefined ? '' : sendBootLog(log)}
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

# Pulls an image. For an image in ECR, first logs in with the instance's role.
pull() {
  local registry=\${1%%/*} ecr='^[0-9]{12}[.]dkr[.-]ecr(-fips)?[.]([a-z0-9-]+)[.](amazonaws[.]com([.]cn)?|on[.]aws)$'
  if [[ $registry =~ $ecr ]]; then
    # Amazon Linux 2023 comes with the AWS CLI. Other AMIs may not.
    command -v aws >/dev/null || dnf install --assumeyes --quiet awscli-2 || return
    aws ecr get-login-password --region "\${BASH_REMATCH[2]}" |
      docker --config ${DOCKER_CONFIG_DIRECTORY} login --username AWS --password-stdin "$registry" || return
  fi
  docker --config ${DOCKER_CONFIG_DIRECTORY} pull --quiet "$1"
}
`;
}

/** End of a boot script: starts the units now, and after each reboot. */
export const startUnits = (units: string): string => `systemctl enable ${units}
systemctl start --no-block ${units}
`;
