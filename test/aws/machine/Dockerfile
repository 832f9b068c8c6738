# A container that boots like an EC2 instance, with real systemd, cloud-init and Docker. cloud-init reads the
# user data from its NoCloud directory and runs only the modules that we use. Docker accepts plain HTTP from
# registries in 10.0.0.0/8.
ARG BASE_IMAGE
FROM ${BASE_IMAGE}
RUN apt-get update -qq \
  && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
    systemd-sysv dbus cloud-init docker.io iptables iproute2 >/dev/null \
  && rm -rf /var/lib/apt/lists/*
RUN mkdir --parents /var/lib/cloud/seed/nocloud
# AWS warns that Docker can wait for the end of cloud-init. Here it always does.
RUN sed -i '/^After=/s/multi-user.target//' /lib/systemd/system/cloud-final.service \
  && sed -i 's/^After=/After=cloud-final.service /' /lib/systemd/system/docker.service
COPY datasource.cfg /etc/cloud/cloud.cfg.d/99-skep.cfg
COPY daemon.json /etc/docker/daemon.json
COPY boot /usr/local/sbin/boot
# Docker needs a volume here, because overlayfs cannot run on top of overlayfs.
VOLUME /var/lib/docker
HEALTHCHECK NONE
CMD ["/usr/local/sbin/boot"]
