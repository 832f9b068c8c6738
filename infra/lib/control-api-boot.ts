/**
 * The cloud-config user data that runs the control API's container under systemd. It contains no secrets: the
 * container reads them with the instance role.
 *
 * A timer restarts an unhealthy container. If that does not help, the instance powers off and its Auto
 * Scaling group replaces it.
 */
import * as boot from '@skep/lambdas/instance-boot';

export interface ControlApiBoot {
  /** `registry/repository@sha256:…`. May be a CDK token. */
  readonly image: string;
  readonly environment: Readonly<Record<string, string>>;
  /** Without it, the log goes only to the console. */
  readonly log?: boot.LogStream | undefined;
}

const ENVIRONMENT_FILE = '/etc/skep/control-api.env';
const CONTAINER = 'skep-control-api';

export function renderControlApiUserData({ image, environment, log }: ControlApiBoot): string {
  const lines = Object.entries(environment).map(([name, value]) => `${name}=${value}\n`);
  return boot.cloudConfig(
    'The control API of a Skep deployment',
    [
      boot.file(ENVIRONMENT_FILE, '0600', lines.join('')),
      boot.file(`${boot.PROGRAMS}/run-control-api`, '0700', runControlApi(image, log)),
      boot.file(`${boot.PROGRAMS}/check-control-api`, '0700', HEALTH_CHECK_SCRIPT),
      boot.unitFile(`${CONTAINER}.service`, SERVICE_UNIT),
      boot.unitFile('skep-health-check.service', HEALTH_CHECK_UNIT),
      boot.unitFile('skep-health-check.timer', HEALTH_CHECK_TIMER),
    ],
    boot.file(`${boot.PROGRAMS}/become-control-plane`, '0700', setupScript(image, log)),
  );
}

/** Runs the container in the foreground, after removing any container left by a crash. */
function runControlApi(image: string, log: boot.LogStream | undefined): string {
  return `#!/bin/bash
docker rm --force ${CONTAINER} >/dev/null 2>&1
exec docker run --pull never --name ${CONTAINER} --network host \\
  ${boot.CONTAINER_OPTIONS} \\
  ${boot.logOptions(log)} \\
  ${boot.MOUNT_DATA_DIRECTORY} \\
  --env-file ${ENVIRONMENT_FILE} \\
  '${image}' control-api
`;
}

const HEALTH_CHECK_SCRIPT = `#!/bin/bash
# Runs once a minute. Restarts an unhealthy control API up to five times in a row, then powers off. Only the
# status "healthy" resets the count.
set -euo pipefail
count=/run/skep-unhealthy
case "$(docker inspect --format '{{.State.Health.Status}}' ${CONTAINER} 2>/dev/null || true)" in
  healthy) rm -f "$count" ;;
  unhealthy)
    echo >> "$count"
    if [ "$(wc -l < "$count")" -gt 5 ]; then
      echo 'skep: the control API is still unhealthy; powering off so that this instance is replaced' >&2
      poweroff
    else
      systemctl restart ${CONTAINER}.service
    fi
    ;;
esac
`;

const SERVICE_UNIT = `[Unit]
Description=Skep control API
${boot.AFTER_DOCKER}
StartLimitIntervalSec=0

[Service]
ExecStart=${boot.PROGRAMS}/run-control-api
Restart=always
RestartSec=2
${boot.serviceEnd()}`;

const HEALTH_CHECK_UNIT = `[Unit]
Description=Restart the Skep control API if it is unhealthy

[Service]
Type=oneshot
ExecStart=${boot.PROGRAMS}/check-control-api
`;

const HEALTH_CHECK_TIMER = `[Unit]
Description=Check the Skep control API once a minute

[Timer]
OnBootSec=60
OnUnitActiveSec=60

[Install]
WantedBy=timers.target
`;

function setupScript(image: string, log: boot.LogStream | undefined): string {
  return `#!/bin/bash
# Sets up the control API. If this fails, the instance powers off and its Auto Scaling group replaces it.
${boot.start('the control API', log)}
retry pull '${image}'
${boot.MAKE_DATA_DIRECTORY}

${boot.startUnits(`${CONTAINER}.service skep-health-check.timer`)}`;
}
