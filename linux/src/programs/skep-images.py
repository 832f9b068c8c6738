"""Runs a group's image on an EC2 instance, as root: `skep-images.py IMAGE VOLUMES OPTION...`.

It starts IMAGE as an idle container with these options of `docker run`, and the agent then starts the program in it
(see image-programs.ts). If the instance has a key, this stays in the background, and lets the agent change the image.

Only the instance can read the image, so this adds the parts of node-containers.ts that depend on it. VOLUMES has the
folders that the group lists beside the image's own, with colons between them.

The program can take its agent over, so no request is trusted. A request names only an image, and needs a grant from
the control API. Each request and each answer is one line of JSON:

    {"action": "prepare", "image", "specVersion", "imageGrant"}  Pulls the image, and starts a new, second container.
    {"action": "use"}  Removes the first container, and all images except for those of these two.
    {"action": "identify", "image"}  Returns the digest of a pulled image.

Amazon Linux 2023 has Python 3.9.
"""

from __future__ import annotations

import hmac
import json
import os
import re
import select
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any
from urllib.parse import quote

# The user data writes these two files. See lambdas/src/node-containers.ts.
KEY = Path("/usr/local/lib/skep/image-key")
PULL = "/usr/local/lib/skep/pull"
SOCKET = "/var/lib/skep/machine/images.sock"
# Only root can change this folder. It has a mount for each folder of a VOLUME.
MOUNTS = Path("/var/lib/skep/volumes")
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


def inspect(image: str, field: str) -> Any:
    return json.loads(docker("image", "inspect", "--format", f"{{{{json .{field}}}}}", image))


def kept_volumes(paths: list[str]) -> dict[str, str]:
    """Returns the name of the folder for each path."""
    plain = {"/".join(part for part in path.split("/") if part not in ("", ".", "..")) for path in paths}
    kept = sorted(path for path in plain if not re.match(r"(proc|sys|dev)(/|$)|$", path))
    return {f"/{path}": quote(path, safe="/!*'()").replace("_", "%5F").replace("/", "_") for path in kept}


def mount_safely(root: str, name: str) -> Path:
    """The running program could replace the folder by a link to the instance's own files, after any check of its path."""
    target = MOUNTS / name
    if target.exists():
        return target
    flags = os.O_DIRECTORY | os.O_NOFOLLOW
    parent = os.open(f"{root}/skep-volumes", flags)
    folder = os.open(name, flags, dir_fd=parent)
    target.mkdir(parents=True)
    source = f"/proc/self/fd/{folder}"
    try:
        subprocess.run(
            ["mount", "--no-canonicalize", "--bind", source, target], pass_fds=[folder], check=True
        )
    except subprocess.CalledProcessError:
        target.rmdir()
        raise
    finally:
        os.close(folder)
        os.close(parent)
    return target


def with_volumes(image: str, options: list[str], volumes: dict[str, str]) -> list[str]:
    """Creates the folders of the VOLUMEs beside SKEP_DATA, and returns the options that mount them."""
    if not volumes:
        return options
    if "/data" in volumes:
        options = [option for option in options if ",target=/data/" not in option]
    sources = {
        target: source for source, target in re.findall(r"source=([^,]+),target=(\S+)", " ".join(options))
    }
    root = "/skep-disk" if "/skep-disk" in sources else "/skep-slot"
    docker(
        *["run", "--pull", "never", "--rm", "--no-healthcheck", *options],
        *["--entrypoint", "/.skep/busybox", image, "sh", "/.skep/volumes.sh", "create", root],
        *[word for pair in volumes.items() for word in pair],
    )
    mounts = {path: mount_safely(sources[root], name) for path, name in volumes.items()}
    return [
        *options,
        *[f"--mount=type=bind,source={source},target={path}" for path, source in mounts.items()],
    ]


class Images:
    def __init__(self, first: str, listed_volumes: list[str], options: list[str]) -> None:
        self.listed_volumes = listed_volumes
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
        config = inspect(image, "Config")
        volumes = kept_volumes([*(config.get("Volumes") or []), *self.listed_volumes])
        variables = {
            "SKEP_CONTAINER": container,
            "SKEP_STOP_SIGNAL": config.get("StopSignal") or "",
        }
        docker(
            *["run", "--pull", "never", "--detach", "--no-healthcheck", "--name", f"skep-{container}"],
            *with_volumes(image, self.options, volumes),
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

    def identify(self, image: str) -> str:
        digests = inspect(image, "RepoDigests") if image in self.pulled else []
        if not digests:
            raise Refusal("This instance has not pulled that image.")
        return str(digests[0]).rpartition("@")[2]

    def perform(self, request: dict[str, Any], agent: socket.socket) -> str:
        if request["action"] == "identify":
            return self.identify(str(request["image"]))
        return self.use() if request["action"] == "use" else self.prepare(request, agent)

    def keep_only(self, *images: str) -> None:
        for image in self.pulled.difference(images):
            remove("rmi", image)
            self.pulled.remove(image)


def answer(images: Images, agent: socket.socket) -> None:
    agent.settimeout(REQUEST_SECONDS)
    request = json.loads(agent.makefile("rb").readline(MAX_REQUEST_BYTES))
    try:
        result = {"result": images.perform(request, agent)}
    except Refusal as refusal:
        result = {"error": str(refusal)}
    agent.sendall(json.dumps(result).encode() + b"\n")


def main() -> None:
    images = Images(sys.argv[1], sys.argv[2].split(":"), sys.argv[3:])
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
