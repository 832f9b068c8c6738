"""The only program of a node that has NET_ADMIN.

It sets the agent's rules, reads their counters, and delays packets on kernels without netem. It is written in Python,
because Node has no netlink sockets.

It accepts one connection, which the agent makes before it starts any program, and exits when that closes.
On the process runner, its arguments are the router's process ID and the router's link to this node.
Each request and each answer is a line of JSON. An answer has the field `error` if the request failed.
"""
import heapq, json, os, random, select, socket, struct, subprocess, sys, threading, time  # noqa: I001

TOOLS = {'ip': ['-batch', '-'], 'tc': ['-batch', '-'], 'nft': ['-f', '-'], 'iptables-restore': ['--noflush']}
NETFILTER, SO_RCVBUFFORCE, SOL_NETLINK, NO_ENOBUFS = 12, 33, 270, 5
PACKET, VERDICT, CONFIG = 0x300, 0x301, 0x302
GET_SET_ELEMENTS, DUMP, ERROR, DONE = 0xa0d, 0x301, 2, 3
DELETE_CONNECTIONS, WITH_ANSWER = 0x102, 5
ACCEPT, BIND, COPY_META, GSO, HEADER, MARK = 1, 1, 1, 4, 1, 3
word = struct.Struct('>I').pack
# An abstract socket belongs to the network namespace. connect.ts has the same name.
SOCKET = '\0skep-network'
delays = {}

def message(kind, *attributes, family=0, flags=1):
    body = struct.pack('>BBH', family, 0, 1)
    for number, value in attributes:
        body += struct.pack('=HH', 4 + len(value), number) + value + bytes(-len(value) % 4)
    return struct.pack('=IHHII', 16 + len(body), kind, flags, 0, 0) + body

def attributes(data, at=0):
    while at < len(data):
        length, number = struct.unpack_from('=HH', data, at)
        yield number & 0x3fff, data[at + 4:at + length]
        at += length + 3 & ~3

def nested(data, *numbers):
    for number in numbers:
        data = dict(attributes(data)).get(number, b'')
    return data

def open_queue():
    link = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETFILTER)
    try:
        link.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
    except PermissionError:
        link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 20)
    link.setsockopt(SOL_NETLINK, NO_ENOBUFS, 1)
    link.send(message(CONFIG, (1, struct.pack('>BxH', BIND, 0))))
    link.send(message(CONFIG, (2, struct.pack('>IB', 0, COPY_META)), (3, word(100000)), (4, word(GSO)), (5, word(GSO))))
    threading.Thread(target=delay, args=[link], daemon=True).start()

# The packets stay in the kernel, and only their numbers come here. A packet's mark selects its delay
# and jitter from `delays`.
def delay(link):
    held, last = [], {}
    while True:
        if select.select([link], [], [], max(0, held[0][0] - time.monotonic()) if held else None)[0]:
            for _ in range(64):
                try:
                    data = link.recv(4096, socket.MSG_DONTWAIT)
                except BlockingIOError:
                    break
                if struct.unpack_from('=H', data, 4)[0] == PACKET:
                    found = dict(attributes(data, 20))
                    mark = found[MARK]
                    fixed, jitter = delays[mark]
                    # Packets with the same mark keep their order, or TCP would take jitter for loss.
                    last[mark] = max(last.get(mark, 0), time.monotonic() + (fixed + random.random() * jitter) / 1000)
                    heapq.heappush(held, (last[mark], found[HEADER][:4]))
        while held and held[0][0] <= time.monotonic():
            link.send(message(VERDICT, (2, word(ACCEPT) + heapq.heappop(held)[1])))

# Starting `nft` for this would cost each node several milliseconds per second.
def counters(name):
    found = {}
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETFILTER) as link:
        link.send(message(GET_SET_ELEMENTS, (1, b'skep_traffic\0'), (2, name + b'\0'), family=socket.AF_INET, flags=DUMP))
        data = b''
        while True:
            data = data or link.recv(1 << 16)
            length, kind = struct.unpack_from('=IH', data)
            if kind == DONE:
                return found
            if kind == ERROR:
                raise OSError('The kernel has no traffic counters.')
            # The numbers are those of nf_tables.h: the elements, and the key and the counter of each.
            for _, element in attributes(nested(data[20:length], 3)):
                found[socket.inet_ntoa(nested(element, 1, 1))] = int.from_bytes(nested(element, 7, 2, 1), 'big')
            data = data[length:]

def has_overflowed():
    if not delays:
        return False
    # These two columns count the packets that found the queue full, or the buffer of its socket.
    with open('/proc/net/netfilter/nfnetlink_queue') as queues:
        return any(line.split()[5:7] != ['0', '0'] for line in queues)

def forget_connections():
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETFILTER) as link:
        link.send(message(DELETE_CONNECTIONS, family=socket.AF_INET, flags=WITH_ANSWER))
        error = -struct.unpack_from('=i', link.recv(4096), 16)[0]
    if error:
        raise OSError(f'Cannot delete the mappings of the NAT: {os.strerror(error)}')

def run(tool, text, prefix=()):
    done = subprocess.run([*prefix, tool, *TOOLS[tool]], input=text, text=True, capture_output=True, check=False)
    return {'error': ' '.join([f'{tool}:', *done.stderr.split()])} if done.returncode else {'output': done.stdout}

# Without any route, the router would tell the senders that the old address is unreachable.
def reroute(old, new):
    router, link = sys.argv[1:]
    routes = f'route replace {new} dev {link}\nroute replace blackhole {old}\n'
    return run('ip', routes, ['nsenter', '--target', router, '--net'])

def handle(request):
    if 'reroute' in request:
        return reroute(*request['reroute'])
    if 'forgetConnections' in request:
        forget_connections()
        return {}
    if 'counters' in request:
        return {'sent': counters(b'sent'), 'received': counters(b'received'), 'hasOverflowed': has_overflowed()}
    if 'delays' in request:
        if not delays:
            open_queue()
        delays.update((word(at + 1), each) for at, each in enumerate(request['delays']))
        return {}
    return run(request['tool'], request['input'])

# Without the delay thread, the kernel would drop packets unnoticed.
threading.excepthook = lambda failure: (print(repr(failure.exc_value), flush=True), os._exit(1))
os.environ['PATH'] += ':/usr/sbin:/sbin'
with socket.socket(socket.AF_UNIX) as server:
    server.bind(SOCKET)
    server.listen()
    server.settimeout(60)
    agent = server.accept()[0]
for line in agent.makefile():
    try:
        answer = handle(json.loads(line))
    except OSError as error:
        answer = {'error': str(error)}
    agent.sendall(json.dumps(answer).encode() + bytes([10]))
