/** The path of the Docker daemon's socket. `.ci/run` starts a daemon of its own, and names it in DOCKER_HOST. */
export const dockerSocket = process.env.DOCKER_HOST?.replace('unix://', '') || '/var/run/docker.sock';
