"""Gives a new file to each process that opens a link for writing. Several Antithesis SDKs empty their file when they start,
which would erase the assertions of the process before. A named pipe is no remedy, because Go's SDK 0.4 refuses it.

The link points to a numbered file beside it, which has a lease. The kernel holds back a process that opens this file,
until the link points to the next one. See "Leases" in fcntl(2). An empty NUMBER.closed says that a file has no writer any
more. This script is Python, because Node has no fcntl.

It reads lines of JSON until stdin closes. `{"id": 1, "link": PATH}` adds a link, and `{"id": 1}` ends its service.
The answer to the first has the same `id`, and may have an `error`. Another line with `hasWriter` follows the first writer.
"""
import contextlib, fcntl, itertools, json, os, signal, sys, threading  # noqa: I001

def say(**answer):
    print(json.dumps(answer), flush=True)

def has_writer(path):
    with open(path) as file:
        try:
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        except BlockingIOError:
            return True
    return False

class Link:
    def __init__(self, path):
        self.path, self.numbers, self.in_use = path, itertools.count(), set()
        self.offer_file()

    def offer_file(self):
        folder, name = os.path.dirname(self.path), str(next(self.numbers))
        lease = os.open(f'{folder}/{name}', os.O_RDONLY | os.O_CREAT, 0o666)
        fcntl.fcntl(lease, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        os.symlink(name, f'{folder}/next')
        os.replace(f'{folder}/next', self.path)
        self.offered, self.lease = f'{folder}/{name}', lease

    def admit_writer(self):
        taken, broken_lease = self.offered, self.lease
        self.offer_file()
        os.close(broken_lease)
        for closed in [each for each in self.in_use if not has_writer(each)]:
            os.close(os.open(f'{closed}.closed', os.O_CREAT, 0o644))
            self.in_use.remove(closed)
        self.in_use.add(taken)

def remove(number):
    with contextlib.suppress(KeyError):
        os.close(links.pop(number).lease)

def read_requests():
    for request in map(json.loads, sys.stdin):
        with lock:
            if 'link' not in request:
                remove(request['id'])
                continue
            try:
                links[request['id']] = Link(request['link'])
                say(id=request['id'])
            except OSError as error:
                say(id=request['id'], error=str(error))
    os._exit(0)

links, lock = {}, threading.Lock()
# The programs may run as another user.
os.umask(0)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO])
threading.excepthook = lambda _: os._exit(1)
threading.Thread(target=read_requests, daemon=True).start()
while signal.sigwait([signal.SIGIO]):
    with lock:
        for number, link in list(links.items()):
            if fcntl.fcntl(link.lease, fcntl.F_GETLEASE) != fcntl.F_UNLCK:
                continue
            if not link.in_use:
                say(id=number, hasWriter=True)
            try:
                link.admit_writer()
            except OSError:
                # A program may have removed the folder. That must not affect the other nodes.
                remove(number)
