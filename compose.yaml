# Runs a cluster with one node per container. Start it with: docker compose up (or docker-compose up)
# The dashboard is at http://127.0.0.1:7700/.
#
# Print the page's token:  docker compose exec control-api cat /state/viewer-token
# Resize the cluster:      docker compose up --scale leech=8
# Remove everything:       docker compose down --volumes
#
# Each file or directory in ./content is shared as one torrent. If it is empty, the Node binary is shared.
#
# SKEP_IMAGE          a local image to use instead of building one
# SKEP_BASE_IMAGE     base image for the build: Debian with Node 24 and npm
# SKEP_CONTENT        directory with the content to share
# SKEP_DOCKER_SOCKET  path of the Docker daemon's socket, if it is not /var/run/docker.sock
# SKEP_OFFLINE        set to 1 to block public addresses
# SKEP_PORT           local port for the page and the API
# SKEP_SUBNET         a /22 subnet for the nodes
# SKEP_SUBNET_REST    the last /26 of that subnet, for containers that have no slot
x-container: &container
  image: ${SKEP_IMAGE:-skep:compose}
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: ["/tmp:rw,noexec,nosuid,nodev,size=16m"]
  networks: [cluster]
  logging: { driver: json-file, options: { max-size: 8m, max-file: "2" } }

x-node: &node
  <<: *container
  command: [agent]
  # /config is in memory, because the configuration holds a secret and is valid only until the container
  # stops.
  tmpfs: ["/tmp:rw,noexec,nosuid,nodev,size=16m", "/config:rw,noexec,nosuid,nodev,size=1m,uid=10001,gid=10001,mode=700"]
  environment: { SKEP_CONFIG: /config/agent.json, SKEP_AWAIT_CONFIG: "1", SKEP_OFFLINE: "${SKEP_OFFLINE:-}" }
  depends_on: { control-api: { condition: service_healthy } }
  # Each node takes this limit as its memory budget.
  mem_limit: 512m
  cpus: 1
  pids_limit: 256

services:
  # Assigns slots to the waiting containers. Runs as root to access the Docker socket, but with all
  # capabilities dropped.
  control-api:
    <<: *container
    build:
      context: .
      args: { BASE_IMAGE: "${SKEP_BASE_IMAGE:-node:24-slim}" }
    command: [control-api]
    user: "0:0"
    environment:
      SKEP_RUNNER: compose
      SKEP_STATE_DIRECTORY: /state
      SKEP_LISTEN: 0.0.0.0:7700
      SKEP_PUBLIC_URL: http://control-api:7700
      SKEP_OFFLINE: "${SKEP_OFFLINE:-}"
    volumes:
      - state:/state
      - ${SKEP_DOCKER_SOCKET:-/var/run/docker.sock}:/var/run/docker.sock
      - ${SKEP_CONTENT:-./content}:/content:ro
    ports: ["127.0.0.1:${SKEP_PORT:-7700}:7700"]
    healthcheck: { test: [CMD, health-check], interval: 2s, timeout: 5s, retries: 30 }
    restart: unless-stopped

  bootstrap:
    <<: *node
    labels: { skep.role: bootstrap }
    scale: 3
    volumes: ["nodes:/data"]

  index:
    <<: *node
    labels: { skep.role: index }
    scale: 2
    volumes: ["nodes:/data"]

  seed:
    <<: *node
    labels: { skep.role: peer, skep.seeds: "true" }
    volumes: ["nodes:/data", "${SKEP_CONTENT:-./content}:/content:ro"]

  leech:
    <<: *node
    labels: { skep.role: peer, skep.seeds: "false" }
    scale: 4
    volumes: ["nodes:/data"]

networks:
  cluster:
    driver: bridge
    ipam:
      config:
        - { subnet: "${SKEP_SUBNET:-10.63.0.0/22}", ip_range: "${SKEP_SUBNET_REST:-10.63.3.192/26}" }

volumes:
  state:
  nodes:
