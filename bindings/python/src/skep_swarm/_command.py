"""Runs the `skep` command."""

import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from ._api import Api
from ._errors import SkepError, SkepTimeout
from ._json import to_json

StrPath = str | os.PathLike[str]


def find_skep() -> str:
    found = shutil.which("skep")
    if found is None:
        raise SkepError(
            "The `skep` command is not on the PATH. In your clone of Skep, run `npm ci` and "
            '`export PATH="$PWD/node_modules/.bin:$PATH"`. Then start Python from that shell.',
            "skep-not-found",
        )
    return os.path.abspath(found)


def options(**values: object) -> list[str]:
    """Turns `dht_bootstrap=[a, b]` into `--dht-bootstrap=a --dht-bootstrap=b`. Omits None and False."""
    arguments = []
    for name, value in values.items():
        flag = "--" + name.replace("_", "-")
        for item in value if isinstance(value, list) else [value]:
            if item is not None and item is not False:
                arguments.append(flag if item is True else f"{flag}={item}")
    return arguments


def run(*arguments: str, progress: bool = False, token: str | None = None) -> Any:
    """Runs a command that has `--json`, and returns its result. Ctrl-C stops the command."""
    env = os.environ if token is None else {**os.environ, "SKEP_TOKEN": token}
    with closing(_Keeper({"start": [find_skep(), *arguments], "stop": None}, env)) as keeper:
        return keeper.result(progress)


class _Keeper:
    """The parent's end of _keeper.py."""

    def __init__(self, plan: Mapping[str, object], env: Mapping[str, str]) -> None:
        self._output = tempfile.TemporaryFile()  # noqa: SIM115 (`close` closes it.)
        self._process = subprocess.Popen(
            [sys.executable, "-I", "-S", Path(__file__).with_name("_keeper.py"), json.dumps(plan)],
            stdin=subprocess.PIPE,
            stdout=self._output,
            stderr=subprocess.PIPE,
            encoding="utf-8",
            errors="replace",
            env=env,
            # Ctrl-C must reach only Python, so that it cannot interrupt the cleanup.
            start_new_session=True,
        )

    def result(self, progress: bool = False) -> Any:
        assert self._process.stderr is not None
        notes = ""
        for line in self._process.stderr:
            notes += line
            if progress:
                sys.stderr.write(line)
        self._output.seek(0)
        try:
            result = json.load(self._output)
        except ValueError:
            raise SkepError(
                f"`skep` printed no result. Check that `skep --version` works.\n{notes}".strip()
            ) from None
        if "error" not in result:
            return result
        code = result["error"]["code"]
        message = result["error"]["message"]
        if code == "timeout":
            raise SkepTimeout(message)
        # Only standard error lists all mistakes in a scenario.
        raise SkepError(notes.strip() if code == "bad-scenario" and "\n" in notes.strip() else message, code)

    def close(self) -> bool:
        """Waits for the cleanup, and returns whether it succeeded."""
        assert self._process.stdin is not None and self._process.stderr is not None
        if not self._process.stdin.closed:
            with suppress(BrokenPipeError), self._process.stdin as pipe:
                # Closing is not enough if a forked process has inherited the pipe.
                pipe.write("\n")
        if not self._process.stderr.closed:
            # Skep would treat a closed pipe as a second Ctrl-C, and cut its own cleanup short.
            with self._process.stderr as pipe:
                pipe.read()
        self._output.close()
        return self._process.wait() == 0


class Daemon:
    """A control API with a temporary state directory. It stops on `close`, or when Python exits."""

    def __init__(
        self, start: Sequence[str], stop: Sequence[str], *, subfolder: str = "", spec: object = None
    ) -> None:
        """`subfolder` is the daemon's place in the state directory. `spec` becomes a file argument."""
        skep = find_skep()
        spec_text = to_json(spec)
        state = Path(tempfile.mkdtemp(prefix="skep-python-"))
        record = state / subfolder / "control-api.json"
        if spec is not None:
            (state / "spec.json").write_text(spec_text)
            start = [*start, str(state / "spec.json")]
        plan = {"start": [skep, *start], "stop": [skep, *stop], "state": str(state), "record": str(record)}
        self._retry = shlex.join([f"SKEP_STATE={state}", "skep", *stop])
        self._keeper = _Keeper(plan, {**os.environ, "SKEP_STATE": str(state)})
        try:
            self.result = self._keeper.result()
            token = record.with_name("admin-token").read_text()
            self.api = Api(json.loads(record.read_text())["url"], token)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        if not self._keeper.close():
            raise SkepError(f"Skep's processes did not stop. Stop them with: {self._retry}", "not-stopped")
