"""Runs a group's image on an EC2 instance, as root: `skep-images.py IMAGE OPTION...`.

It starts IMAGE as an idle container with these options of `docker run`, and the agent then starts the program in it
(see image-programs.ts). If the instance has a key, this stays in the background, and lets the agent change the image.

The program can take its agent over, so no request is trusted. A request names only an image, and needs a grant from
the control API. Each request and each answer is one line of JSON:

    {"action": "prepare", "image", "specVersion", "imageGrant"}  Pulls the image, and starts a new, second container.
    {"action": "use"}  Removes the first container, and all images except for those of these two.

Amazon Linux 2023 has Python 3.9.
"""

from __future__ import annotations

import hmac
import json
import os
import select
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

# The user data writes these two files. See lambdas/src/node-containers.ts.
KEY = Path("/usr/local/lib/skep/image-key")
PULL = "/usr/local/lib/skep/pull"
SOCKET = "/var/lib/skep/machine/images.sock"
PULL_SECONDS = 600
REQUEST_SECONDS = 5
MAX_REQUEST_BYTES = 4_096


class Refusal(Exception):
    """The message is for the user."""


def docker(*arguments: str) -> str:
    done = subprocess.run(["docker", *arguments], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Refusal(done.stderr.strip())
    return done.stdout


def remove(*arguments: str) -> None:
    """Ignores errors, because the container may not exist, and Skep's own image may be the group's too."""
    subprocess.run(["docker", *arguments], capture_output=True, check=False)


def pull(image: str, agent: socket.socket) -> None:
    """Gives up when the agent hangs up, so that a slow pull cannot delay the next version."""
    with tempfile.TemporaryFile() as errors:
        process = subprocess.Popen(
            ["timeout", str(PULL_SECONDS), "bash", PULL, image], stdout=subprocess.DEVNULL, stderr=errors
        )
        while process.poll() is None:
            if select.select([agent], [], [], 0.1)[0]:
                process.terminate()
                time.sleep(0.1)
        if process.returncode != 0:
            errors.seek(0)
            lines = errors.read().decode(errors="replace").strip().splitlines()
            has_timed_out = process.returncode == 124 or not lines
            raise Refusal(f"The pull did not end within {PULL_SECONDS} s." if has_timed_out else lines[-1])


class Images:
    def __init__(self, first: str, options: list[str]) -> None:
        self.options = options
        self.container = "program"
        self.current = first
        self.previous = first
        self.prepared: str | None = None
        self.pulled = {first}
        self.spec_version = 0
        self.start(self.container, first)

    @property
    def spare_container(self) -> str:
        return "program-2" if self.container == "program" else "program"

    def start(self, container: str, image: str) -> None:
        config = json.loads(docker("image", "inspect", "--format", "{{json .Config}}", image))
        variables = {
            "SKEP_CONTAINER": container,
            "SKEP_STOP_SIGNAL": config.get("StopSignal") or "",
            "SKEP_VOLUMES": ":".join(config.get("Volumes") or []),
        }
        docker(
            *["run", "--pull", "never", "--detach", "--no-healthcheck", "--name", f"skep-{container}"],
            *self.options,
            *[f"--env={name}={value}" for name, value in variables.items()],
            *["--entrypoint", "/.skep/busybox", image, "sh", "/.skep/companion.sh"],
            *(config.get("Entrypoint") or []),
            *(config.get("Cmd") or []),
        )

    def prepare(self, request: dict[str, Any], agent: socket.socket) -> str:
        """Returns the name of the new container. Even for the previous image it is new, so it has no old files."""
        image = str(request["image"])
        spec_version = int(request["specVersion"])
        grant = hmac.new(KEY.read_bytes(), f"{spec_version} {image}".encode(), "sha256").hexdigest()
        if not hmac.compare_digest(grant, str(request["imageGrant"])):
            raise Refusal("The control API has not allowed this image.")
        if spec_version < self.spec_version:
            raise Refusal("This instance has already seen a later spec. Redeploy the node.")
        self.spec_version = spec_version
        self.prepared = None
        remove("rm", "--force", "--volumes", f"skep-{self.spare_container}")
        self.keep_only(self.current, self.previous, image)
        if image not in self.pulled:
            pull(image, agent)
            self.pulled.add(image)
        self.start(self.spare_container, image)
        self.prepared = image
        return self.spare_container

    def use(self) -> str:
        if self.prepared is not None:
            remove("rm", "--force", "--volumes", f"skep-{self.container}")
            self.container = self.spare_container
            self.previous, self.current, self.prepared = self.current, self.prepared, None
            self.keep_only(self.current, self.previous)
        return self.container

    def keep_only(self, *images: str) -> None:
        for image in self.pulled.difference(images):
            remove("rmi", image)
            self.pulled.remove(image)


def answer(images: Images, agent: socket.socket) -> None:
    agent.settimeout(REQUEST_SECONDS)
    request = json.loads(agent.makefile("rb").readline(MAX_REQUEST_BYTES))
    try:
        result = {"container": images.use() if request["action"] == "use" else images.prepare(request, agent)}
    except Refusal as refusal:
        result = {"error": str(refusal)}
    agent.sendall(json.dumps(result).encode() + b"\n")


def main() -> None:
    images = Images(sys.argv[1], sys.argv[2:])
    if not KEY.exists():
        return
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(SOCKET)
    # Only the agent's container has the socket's folder.
    os.chmod(SOCKET, 0o666)
    listener.listen()
    if os.fork() > 0:
        return
    while True:
        agent, _ = listener.accept()
        with agent:
            try:
                answer(images, agent)
            except Exception as error:  # noqa: BLE001 - one bad request must not end the service
                print(f"skep: a request for an image has failed: {error!r}", file=sys.stderr, flush=True)


main()
