# One image for all roles. The command `agent` (the default) runs a node; `control-api` runs the control API.
# Build it with the command that `skep doctor --runner docker` prints, or see docs/how-to/run-a-cluster.md#run-the-nodes-in-docker.
#
# The image runs as an unprivileged user (10001) and writes only to /data, so it works with --read-only and
# --cap-drop ALL. It contains no secrets, configuration or development dependencies.

# Any Debian image with Node 24 and npm.
ARG BASE_IMAGE=node:24-slim

FROM ${BASE_IMAGE} AS build
# Use the system's CA certificates, so that a base image can supply the certificate of a proxy.
ENV NODE_USE_SYSTEM_CA=1
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends tini busybox-static >/dev/null
WORKDIR /source
COPY package.json package-lock.json ./
COPY host/package.json host/
COPY linux/package.json linux/
COPY p2p-core/package.json p2p-core/
COPY contract/package.json contract/
COPY node-agent/package.json node-agent/
COPY control-api/package.json control-api/
COPY experiments/package.json experiments/
COPY dashboard/package.json dashboard/
COPY server/package.json server/
# Keep only the packages that tools/build.ts does not bundle.
RUN npm ci --omit=dev --omit=optional --workspace server \
  && mkdir /skep && mv node_modules /skep && cd /skep/node_modules \
  && rm -r @skep @leichtgewicht dns-packet hdr-histogram-js hono modern-tar pako preact* swagger-ui-dist ws yaml zod
RUN npm ci --omit=dev --workspace server --workspace node-agent --workspace dashboard
COPY . .
RUN node tools/build.ts /skep
# A group's own image gets this folder as a volume. See linux/src/programs/image-programs.ts.
RUN mkdir -p /tools/.skep && cd /tools/.skep && cp /bin/busybox /source/linux/src/programs/*.sh /source/linux/src/programs/*.py . \
  && cp /usr/bin/tini-static tini && chmod 755 * && chown 10001 .
# Fill Node's compile cache now, because it is read-only at run time. The cache is per user, so setpriv runs
# the programs as user 10001. They exit immediately because they have no configuration.
WORKDIR /skep
RUN mkdir -m 700 /data && mkdir -m 777 compiled \
  && programs="agent.cjs health-check.mjs control-api.mjs" \
  && chmod +x $programs \
  && for program in $programs; do \
    NODE_COMPILE_CACHE=/skep/compiled setpriv --reuid 10001 --regid 10001 --clear-groups ./$program >/dev/null 2>&1 || true; \
  done \
  && chmod -R u=rwX,go=rX compiled

FROM ${BASE_IMAGE}
# Test scripts need Python. Kernel shaping needs all of these. On AWS, ethtool reads the network's counters.
# The base image already has bash and Node.
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends \
    python3 iproute2 nftables iptables ethtool >/dev/null \
  && apt-get clean && rm -rf /var/lib/apt/lists/*
# `--build-arg CLIENTS=1` adds the other BitTorrent clients. See docs/how-to/check-a-client.md#compare-clients.
ARG CLIENTS=
RUN [ -z "$CLIENTS" ] || { apt-get update -qq \
  && apt-get install -y -qq --no-install-recommends \
    transmission-daemon qbittorrent-nox aria2 python3-libtorrent >/dev/null \
  && apt-get clean && rm -r /var/lib/apt/lists/*; }
COPY --from=build /usr/bin/tini-static /usr/bin/tini
COPY --from=build /tools /
COPY --from=build --chown=10001:10001 /data /data
COPY --from=build --chown=0:0 /skep /skep
RUN ln -s /skep/agent.cjs /usr/local/bin/agent \
  && ln -s /skep/health-check.mjs /usr/local/bin/health-check \
  && ln -s /skep/control-api.mjs /usr/local/bin/control-api
ENV NODE_ENV=production NODE_COMPILE_CACHE=/skep/compiled
USER 10001:10001
WORKDIR /data
HEALTHCHECK --interval=30s --timeout=5s --start-period=10s CMD ["health-check"]
ENTRYPOINT ["tini", "--"]
CMD ["agent"]
ARG VERSION=unknown
ARG REVISION=unknown
LABEL org.opencontainers.image.title="skep" \
  org.opencontainers.image.licenses="Apache-2.0" \
  org.opencontainers.image.version="${VERSION}" \
  org.opencontainers.image.revision="${REVISION}"
