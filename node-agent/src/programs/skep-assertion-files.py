"""Usage: skep-assertion-files.py LINK

Gives a new file to each process that opens LINK for writing. Several Antithesis SDKs empty their file when they start,
which would erase the assertions of the process before. A named pipe is no remedy, because Go's SDK 0.4 refuses it.

LINK points to a numbered file beside it, which has a lease. The kernel holds back a process that opens this file,
until LINK points to the next one. See "Leases" in fcntl(2). An empty NUMBER.closed says that a file has no writer any
more. This script prints a line when it is ready, and ends when stdin closes. It is Python, because Node has no fcntl.
"""
import fcntl, itertools, os, signal, sys, threading  # noqa: I001

folder, link = os.path.split(sys.argv[1])
numbers = itertools.count()

def offer_file():
    name = str(next(numbers))
    file = os.open(name, os.O_RDONLY | os.O_CREAT, 0o666)
    fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
    os.symlink(name, 'next')
    os.replace('next', link)
    return name, file

def has_writer(name):
    with open(name) as file:
        try:
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        except BlockingIOError:
            return True
    return False

def exit_with_agent():
    sys.stdin.read()
    os._exit(0)

os.chdir(folder)
# The programs may run as another user.
os.umask(0)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO])
threading.Thread(target=exit_with_agent, daemon=True).start()
offered, lease = offer_file()
print('ready', flush=True)
in_use = set()
while True:
    signal.sigwait([signal.SIGIO])
    taken, broken_lease = offered, lease
    offered, lease = offer_file()
    os.close(broken_lease)
    for closed in [each for each in in_use if not has_writer(each)]:
        os.close(os.open(f'{closed}.closed', os.O_CREAT, 0o644))
        in_use.remove(closed)
    in_use.add(taken)
