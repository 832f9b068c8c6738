# The image of `skep container` and of .devcontainer, in which the process runner works on any computer.

# Any Debian image with Node 24 and npm.
ARG BASE_IMAGE=node:24-slim

FROM ${BASE_IMAGE} AS tools
USER 0
RUN apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
  ca-certificates curl git iproute2 iptables less nftables procps python3 python3-venv >/dev/null
# The user's own Debian packages.
ARG PACKAGES=
RUN [ -z "$PACKAGES" ] || { apt-get update -qq \
  && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $PACKAGES >/dev/null; }
# Some programs, such as PostgreSQL, refuse a user without a name.
ARG USER_ID=1000
RUN getent passwd "$USER_ID" >/dev/null || useradd --no-log-init --create-home --uid "$USER_ID" skep 2>/dev/null
# A new volume gets the permissions of its folder, and .devcontainer mounts one here.
RUN mkdir -p -m 777 /workspaces/skep/node_modules
ENV NODE_USE_SYSTEM_CA=1

# The context is Skep's build. It has only JavaScript and scripts, so a build from a Mac works too.
FROM tools
COPY . /skep
RUN chmod -R a+rX /skep \
  && printf '#!/bin/sh\nexec /usr/bin/env node /skep/skep.mjs "$@"\n' >/usr/local/bin/skep \
  && chmod 755 /usr/local/bin/skep
# The state names processes and sockets, so it must end with the container.
ENV SKEP_CONTAINER=1 SKEP_STATE=/var/tmp/skep HOME=/skep-home NODE_COMPILE_CACHE=/var/tmp/compiled
ENTRYPOINT []
