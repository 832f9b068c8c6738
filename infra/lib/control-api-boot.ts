/**
 * The cloud-config user data that runs the control API's container under systemd. It contains no secrets: the
 * container reads them with the instance role.
 *
 * A timer restarts an unhealthy container. If that does not help, the instance powers off and its Auto
 * Scaling group replaces it.
 */
import * as boot from '@skep/lambdas/instance-boot';
import { Fn } from 'aws-cdk-lib';

export interface ControlApiBoot {
  /** `registry/repository@sha256:…`. May be a CDK token. */
  readonly image: string;
  readonly environment: Readonly<Record<string, string>>;
}

const environmentFile = '/etc/skep/control-api.env';
const container = 'skep-control-api';

export function renderControlApiUserData({ image, environment }: ControlApiBoot): string {
  const lines = Object.entries(environment).map(([name, value]) => `${name}=${value}\n`);
  const registry = Fn.select(0, Fn.split('/', image));
  return boot.cloudConfig(
    'The control API of a Skep deployment',
    [
      boot.file(environmentFile, '0600', lines.join('')),
      boot.file(
        `${boot.dockerConfigDirectory}/config.json`,
        '0600',
        `{"credHelpers":{"${registry}":"ecr-login"}}\n`,
      ),
      boot.file(`${boot.programs}/run-control-api`, '0700', runControlApi(image)),
      boot.file(`${boot.programs}/check-control-api`, '0700', healthCheckScript),
      boot.file(`/etc/systemd/system/${container}.service`, '0644', serviceUnit),
      boot.file('/etc/systemd/system/skep-health-check.service', '0644', healthCheckUnit),
      boot.file('/etc/systemd/system/skep-health-check.timer', '0644', healthCheckTimer),
    ],
    boot.file(`${boot.programs}/become-control-plane`, '0700', setupScript(image)),
  );
}

/** Runs the container in the foreground, after removing any container left by a crash. */
function runControlApi(image: string): string {
  return `#!/bin/bash
docker rm --force ${container} >/dev/null 2>&1
exec docker run --pull never --name ${container} --network host \\
  ${boot.containerOptions} \\
  ${boot.mountDataDirectory} \\
  --env-file ${environmentFile} \\
  '${image}' control-api
`;
}

const healthCheckScript = `#!/bin/bash
# Runs once a minute. Restarts an unhealthy control API up to five times in a row, then powers off. Only the
# status "healthy" resets the count.
set -euo pipefail
count=/run/skep-unhealthy
case "$(docker inspect --format '{{.State.Health.Status}}' ${container} 2>/dev/null || true)" in
  healthy) rm -f "$count" ;;
  unhealthy)
    echo >> "$count"
    if [ "$(wc -l < "$count")" -gt 5 ]; then
      echo 'skep: the control API is still unhealthy; powering off so that this instance is replaced' >&2
      poweroff
    else
      systemctl restart ${container}.service
    fi
    ;;
esac
`;

const serviceUnit = `[Unit]
Description=Skep control API
Wants=docker.service network-online.target
After=docker.service network-online.target
StartLimitIntervalSec=0

[Service]
ExecStart=${boot.programs}/run-control-api
Restart=always
RestartSec=2
${boot.serviceEnd}`;

const healthCheckUnit = `[Unit]
Description=Restart the Skep control API if it is unhealthy

[Service]
Type=oneshot
ExecStart=${boot.programs}/check-control-api
`;

const healthCheckTimer = `[Unit]
Description=Check the Skep control API once a minute

[Timer]
OnBootSec=60
OnUnitActiveSec=60

[Install]
WantedBy=timers.target
`;

function setupScript(image: string): string {
  return `#!/bin/bash
# Sets up the control API. If this fails, the instance powers off and its Auto Scaling group replaces it.
${boot.start('the control API')}
image='${image}'
${boot.startDocker}
case "$image" in
  *.amazonaws.com/* | *.amazonaws.com.cn/* | *.on.aws/*)
    ${boot.installEcrHelper}
    ;;
  *) rm -f ${boot.dockerConfigDirectory}/config.json ;;
esac
retry docker --config ${boot.dockerConfigDirectory} pull --quiet "$image"
${boot.makeDataDirectory}

${boot.startUnits(
  `${container}.service skep-health-check.timer`,
  `while :; do ${boot.programs}/run-control-api; sleep 2; done`,
  `/var/log/${container}.log`,
)}`;
}
