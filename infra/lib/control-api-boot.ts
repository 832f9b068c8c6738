/**
 * User data of the control API's instance: a cloud-config document that has its container run by digest under systemd,
 * and always again. Nothing in it is secret: the container reads its secrets itself, by the instance's rights.
 *
 * One that stays unhealthy is started anew by a timer; if that does not help, the instance powers itself off, which
 * ends it, and its group makes another.
 */
import * as boot from '@skep/lambdas/instance-boot';
import { Fn } from 'aws-cdk-lib';

export interface ControlApiBoot {
  /** `registry/repository@sha256:…`; may be a token. */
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
      boot.file(`${boot.programs}/tend-control-api`, '0700', tendControlApi),
      boot.file(`/etc/systemd/system/${container}.service`, '0644', serviceUnit),
      boot.file('/etc/systemd/system/skep-tend.service', '0644', tendUnit),
      boot.file('/etc/systemd/system/skep-tend.timer', '0644', tendTimer),
    ],
    boot.file(`${boot.programs}/become-control-plane`, '0700', becomeControlPlane(image)),
  );
}

/** Runs the container in the foreground. One that is left from before, as by a crash, makes room. */
function runControlApi(image: string): string {
  return `#!/bin/bash
docker rm --force ${container} >/dev/null 2>&1
exec docker run --pull never --name ${container} --network host \\
  ${boot.containerOptions} \\
  --env-file ${environmentFile} \\
  '${image}' control-api
`;
}

const tendControlApi = `#!/bin/bash
# Once a minute: a control API that its own health check finds unhealthy is started anew, five times at most until it is
# healthy again. While it is starting, nothing is known yet.
set -euo pipefail
count=/run/skep-unhealthy
case "$(docker inspect --format '{{.State.Health.Status}}' ${container} 2>/dev/null || true)" in
  healthy) rm -f "$count" ;;
  unhealthy)
    echo >> "$count"
    if [ "$(wc -l < "$count")" -gt 5 ]; then
      echo 'skep: the control API stays unhealthy, so this instance powers itself off to be replaced' >&2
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

const tendUnit = `[Unit]
Description=Starts the Skep control API anew while it is unhealthy

[Service]
Type=oneshot
ExecStart=${boot.programs}/tend-control-api
`;

const tendTimer = `[Unit]
Description=Looks after the Skep control API once a minute

[Timer]
OnBootSec=60
OnUnitActiveSec=60

[Install]
WantedBy=timers.target
`;

function becomeControlPlane(image: string): string {
  return `#!/bin/bash
# Makes this instance the control plane. Fails only with the instance, which its group then replaces.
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

${boot.startUnits(
  `${container}.service skep-tend.timer`,
  `while :; do ${boot.programs}/run-control-api; sleep 2; done`,
  `/var/log/${container}.log`,
)}`;
}
