"""A small program that runs one `skep` command and cleans up after it.

Clusters and nodes are daemons, so they would outlive a killed script or a restarted notebook kernel. The
keeper starts the cleanup when its standard input closes, which happens however its parent ends.
"""

import json
import os
import shutil
import subprocess
import sys


def main() -> int:
    plan = json.loads(sys.argv[1])
    command = subprocess.Popen(plan["start"], stdin=subprocess.DEVNULL)
    # The parent reads the command's output to its end, so the keeper must not hold the pipes open.
    null = os.open(os.devnull, os.O_WRONLY)
    os.dup2(null, 1)
    os.dup2(null, 2)

    sys.stdin.readline()
    command.terminate()
    command.wait()
    if plan["stop"]:
        subprocess.run(plan["stop"], stdin=subprocess.DEVNULL, cwd=plan["state"], check=False)
        # Skep removes this file when the daemon has stopped. Until then, the state is needed for a retry.
        if os.path.exists(plan["record"]):
            return 1
        shutil.rmtree(plan["state"], ignore_errors=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
