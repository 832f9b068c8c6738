"""Usage: skep-exec.py COMMAND...

Runs the command of `skep exec` as a child, because only a child enters a PID namespace. Passes signals on to it.

On a terminal, the child gets its own process group. It cannot see a group from outside its namespace, so a shell such as
dash would fail when it exits and returns the terminal to that group.
"""
import contextlib, os, signal, sys  # noqa: I001

def has_terminal(group):
    with contextlib.suppress(OSError):
        return os.tcgetpgrp(0) == os.tcgetpgrp(1) == group
    return False

def pass_terminal(old, new):
    if is_interactive and has_terminal(old):
        os.tcsetpgrp(0, new)

is_interactive = has_terminal(os.getpgrp())
signal.signal(signal.SIGTTOU, signal.SIG_IGN)
child = os.fork()
if child == 0:
    if is_interactive:
        os.setpgrp()
        os.tcsetpgrp(0, os.getpid())
    # Python itself ignores the last two.
    for each in (signal.SIGTTOU, signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(each, signal.SIG_DFL)
    os.execvp(sys.argv[1], sys.argv[1:])

for each in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM):
    signal.signal(each, lambda number, _: os.kill(child, number))
while True:
    status = os.waitpid(child, os.WUNTRACED if is_interactive else 0)[1]
    pass_terminal(child, os.getpgrp())
    if not os.WIFSTOPPED(status):
        code = os.waitstatus_to_exitcode(status)
        sys.exit(code if code >= 0 else 128 - code)
    # Ctrl-Z has stopped only the child. The user's shell waits until `skep` stops too.
    os.killpg(0, signal.SIGTSTP)
    pass_terminal(os.getpgrp(), child)
    os.killpg(child, signal.SIGCONT)
