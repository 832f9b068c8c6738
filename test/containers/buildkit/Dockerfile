# A current Docker engine with BuildKit, from Debian's testing suite. See ../with-buildkit.
ARG BASE_IMAGE
FROM ${BASE_IMAGE}
# That suite's lists expire after a week, and a package cache may have older ones. apt still checks their signatures.
RUN sed -i 's/bookworm/forky/' /etc/apt/sources.list \
  && apt-get update -qq -o Acquire::Check-Valid-Until=false \
  && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
    docker.io docker-cli docker-buildx iptables >/dev/null \
  && rm -rf /var/lib/apt/lists/*
COPY boot /usr/local/sbin/boot
# Docker needs a volume here, because overlayfs cannot run on top of overlayfs.
VOLUME /var/lib/docker /var/lib/containerd
CMD ["/usr/local/sbin/boot"]
