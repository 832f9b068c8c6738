"""Usage: skep-network-helper.py [AGENTS_PID]

The program that sets an agent's rules, reads their counters, and delays packets on kernels without netem. A node's own
programs lack NET_ADMIN. It is written in Python, because Node has no netlink sockets.

It accepts one connection, which the agent makes before it starts any program, and exits when that closes.
Each request and each answer is a line of JSON. An answer has the field `error` if the request failed.

With AGENTS_PID, it serves a process that runs the agents of many nodes. It then runs in the router's network, and accepts
further connections. Each has a thread, which enters the network of one node. So no node waits for another.
"""
import collections, contextlib, ctypes, heapq, itertools, json, math, os, random, resource  # noqa: I001
import select, socket, struct, subprocess, sys, threading, time, traceback

TOOLS = {'ip': ['-batch', '-'], 'tc': ['-batch', '-'], 'nft': ['-f', '-'], 'iptables-restore': ['--noflush']}
NETFILTER, SO_TIMESTAMP, SO_RCVBUFFORCE, SOL_NETLINK, NO_ENOBUFS = 12, 29, 33, 270, 5
PACKET, VERDICT, CONFIG = 0x300, 0x301, 0x302
GET_SET_ELEMENTS, DUMP, ERROR, DONE = 0xa0d, 0x301, 2, 3
DELETE_CONNECTIONS, WITH_ANSWER = 0x102, 5
ACCEPT, BIND, COPY_META, GSO, HEADER, MARK, TIMESTAMP = 1, 1, 1, 4, 1, 3, 4
SCHED_SETATTR = {'x86_64': 314, 'aarch64': 274}
CONNECT_SECONDS = 2
# Waking up costs more than a packet does. So while many packets wait, they are handled in batches.
MANY_PACKETS, BATCH_SECONDS = 20, 0.0005
word = struct.Struct('>I').pack
# An abstract socket belongs to the network namespace. connect.ts has the same name.
SOCKET = '-'.join(['\0skep-network', *sys.argv[1:]])
libc = ctypes.CDLL(None, use_errno=True)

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

def in_background(work, *values):
    threading.Thread(target=work, args=values, daemon=True).start()

# ---- Delays

LATENESS_STEPS = 108

def open_queue():
    link = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETFILTER)
    try:
        link.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
    except PermissionError:
        link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 20)
    link.setsockopt(SOL_NETLINK, NO_ENOBUFS, 1)
    link.send(message(CONFIG, (1, struct.pack('>BxH', BIND, 0))))
    link.send(message(CONFIG, (2, struct.pack('>IB', 0, COPY_META)), (3, word(100000)), (4, word(GSO)), (5, word(GSO))))
    return link

class Queue:
    """The delayed packets of one node. They stay in the kernel, and only their numbers come here."""
    verdict = message(VERDICT, (2, word(ACCEPT) + bytes(4)))[:-4]

    def __init__(self, link, control):
        self.link, self.control = socket.socket(fileno=link), socket.socket(fileno=control)
        # Both are by the mark of a packet.
        self.delays, self.last_due = {}, {}
        # Counts the packets by the logarithm of their lateness in milliseconds. See NodeTraffic in the contract.
        self.lateness = collections.Counter()

    def receive(self):
        """Returns when the next packet is due and its number, or None if the kernel sent something else."""
        data = self.link.recv(4096)
        if struct.unpack_from('=H', data, 4)[0] != PACKET:
            return None
        found = dict(attributes(data, 20))
        arrival = time.monotonic()
        # The time for which the packet has waited for this process is a part of its delay.
        if TIMESTAMP in found:
            seconds, microseconds = struct.unpack('>QQ', found[TIMESTAMP])
            waited = time.time() - seconds - microseconds / 1e6
            arrival = time.monotonic() - max(0, waited)
        mark = found[MARK]
        fixed, jitter = self.delays[mark]
        # Packets with the same mark keep their order, or TCP would take jitter for loss.
        self.last_due[mark] = max(self.last_due.get(mark, 0), arrival + (fixed + random.random() * jitter) / 1000)
        return self.last_due[mark], found[HEADER][:4]

    def release(self, packet, late_seconds):
        if self.link.fileno() >= 0:
            self.link.send(self.verdict + packet)
            step = round(4 * math.log2(1 + late_seconds * 1000))
            self.lateness[min(step, LATENESS_STEPS - 1)] += 1

    def answer(self):
        """Takes the node's delays, and answers with the lateness. Returns False if the node has ended."""
        request = self.control.recv(1 << 17)
        if request:
            self.delays = {word(at + 1): each for at, each in enumerate(json.loads(request))}
            counts = [self.lateness[step] for step in range(max(self.lateness, default=-1) + 1)]
            self.control.send(json.dumps(counts).encode())
        return bool(request)

def hurry():
    """Asks the scheduler to prefer this thread. Lowering the programs instead would starve them on a busy computer."""
    # Since Linux 6.12, any thread may ask for a short time slice, and then runs sooner when it wakes up.
    number = SCHED_SETATTR.get(os.uname().machine)
    if number and os.sched_getscheduler(0) == os.SCHED_OTHER:
        libc.syscall(number, 0, struct.pack('=IIQiIQQQ', 48, 0, 0, os.nice(0), 0, 100_000, 0, 0), 0)

def delay(new_queues):
    """Delays the packets of all queues that arrive at the socket `new_queues`, until that closes."""
    hurry()
    poll, queues, held, order = select.epoll(), {}, [], itertools.count()
    poll.register(new_queues, select.EPOLLIN)
    # The kernel notes the arrival of packets only while some socket asks for that.
    stamps = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    stamps.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMP, 1)
    while True:
        ready = poll.poll(0)
        if not ready and len(held) > MANY_PACKETS:
            time.sleep(BATCH_SECONDS)
        elif not ready:
            # The timeout of epoll has only whole milliseconds.
            select.select([poll], [], [], max(0, held[0][0] - time.monotonic()) if held else None)
        for file, _ in ready:
            if file == new_queues.fileno():
                files = socket.recv_fds(new_queues, 1, 2)[1]
                if not files:
                    return
                queues.update(dict.fromkeys(files, Queue(*files)))
                for each in files:
                    poll.register(each, select.EPOLLIN)
                continue
            queue = queues[file]
            if file == queue.link.fileno():
                if packet := queue.receive():
                    heapq.heappush(held, (packet[0], next(order), queue, packet[1]))
            elif not queue.answer():
                for each in (queue.link, queue.control):
                    poll.unregister(each)
                    del queues[each.fileno()]
                    each.close()
                # The rest of `ready` may name a closed file.
                break
        while held and (late_seconds := time.monotonic() - held[0][0]) >= 0:
            _, _, queue, packet = heapq.heappop(held)
            queue.release(packet, late_seconds)

def start_delays(is_shared):
    """Returns the socket that takes new queues."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    if not is_shared:
        in_background(delay, theirs)
        return ours
    # Python runs one thread at a time, so the requests of many nodes would make packets late.
    if os.fork() == 0:
        ours.close()
        # Linux may share the processor equally among sessions.
        os.setsid()
        delay(theirs)
        os._exit(0)
    theirs.close()
    # See `prefer` in namespaces.sh.
    if os.sched_getscheduler(0) == os.SCHED_FIFO:
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))

    def watch():
        ours.recv(1)
        raise OSError('The process that delays packets has ended.')
    in_background(watch)
    return ours

# ---- Requests

# Starting `nft` for this would cost each node several milliseconds per second.
def read_set(link, name):
    found = {}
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

def has_overflowed(statistics):
    # These two columns count the packets that found the queue full, or the buffer of its socket.
    return any(line.split()[5:7] != [b'0', b'0'] for line in os.pread(statistics, 4096, 0).splitlines())

def forget_connections():
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETFILTER) as link:
        link.send(message(DELETE_CONNECTIONS, family=socket.AF_INET, flags=WITH_ANSWER))
        error = -struct.unpack_from('=i', link.recv(4096), 16)[0]
    if error:
        raise OSError(f'Cannot delete the mappings of the NAT: {os.strerror(error)}')

def run(tool, text, prefix=()):
    done = subprocess.run([*prefix, tool, *TOOLS[tool]], input=text, text=True, capture_output=True, check=False)
    return {'error': ' '.join([f'{tool}:', *done.stderr.split()])} if done.returncode else {'output': done.stdout}

def socket_for(address):
    """An address is the path of a Unix socket, or a host and a port. Returns a new socket, and the address for it."""
    if isinstance(address, str):
        return socket.socket(socket.AF_UNIX), address
    return socket.socket(), (address['host'], address['port'])

@contextlib.contextmanager
def connection_to(address):
    link, target = socket_for(address)
    with link:
        link.settimeout(CONNECT_SECONDS)
        link.connect(target)
        link.settimeout(None)
        yield link

def relay(client, address):
    """Copies bytes in both directions, until either side closes."""
    with contextlib.suppress(OSError), client, connection_to(address) as server:
        ends = {client.fileno(): (client, server), server.fileno(): (server, client)}
        poll = select.poll()
        for file in ends:
            poll.register(file, select.POLLIN)
        while True:
            source, target = ends[poll.poll()[0][0]]
            data = source.recv(1 << 16)
            if not data:
                return
            target.sendall(data)

def relay_all(listener, address):
    with contextlib.suppress(OSError):
        while True:
            in_background(relay, listener.accept()[0], address)

class Node(contextlib.ExitStack):
    """The state of one connection. `NetworkHelper` in kernel-network.ts describes the requests."""
    router_link = netfilter = queue = statistics = delays = None

    def enter(self, pid, link):
        # This moves only the current thread, and the sockets, threads and processes that it creates from now on.
        with open(f'/proc/{pid}/ns/net') as namespace:
            if libc.setns(namespace.fileno(), 0):
                raise OSError(f'Cannot enter the network of the node: {os.strerror(ctypes.get_errno())}')
        self.router_link = link

    def reroute(self, old, new):
        # Without any route, the router would tell the senders that the old address is unreachable.
        routes = f'route replace {new} dev {self.router_link}\nroute replace blackhole {old}\n'
        return run('ip', routes, ['nsenter', f'--target={os.getpid()}', '--net'])

    def forward(self, source, target):
        listener, address = socket_for(source)
        self.enter_context(listener)
        listener.bind(address)
        listener.listen()
        # Only this wakes the thread that waits for a client.
        self.callback(listener.shutdown, socket.SHUT_RDWR)
        in_background(relay_all, listener, target)

    def set_delays(self, delays):
        if self.queue is None:
            self.queue, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
            self.enter_context(self.queue)
            with open_queue() as link, theirs:
                socket.send_fds(new_queues, [b'+'], [link.fileno(), theirs.fileno()])
            self.statistics = os.open('/proc/thread-self/net/netfilter/nfnetlink_queue', os.O_RDONLY)
            self.callback(os.close, self.statistics)
        self.delays = json.dumps(delays).encode()
        self.ask_queue()

    def ask_queue(self):
        self.queue.send(self.delays)
        return json.loads(self.queue.recv(1 << 14))

    def counters(self):
        if self.netfilter is None:
            self.netfilter = self.enter_context(socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETFILTER))
        answer = {name: read_set(self.netfilter, name.encode()) for name in ('sent', 'received')}
        if self.queue is not None:
            answer.update(hasOverflowed=has_overflowed(self.statistics), lateness=self.ask_queue())
        return answer

    def handle(self, request):
        if 'counters' in request:
            return self.counters()
        if 'enter' in request:
            return self.enter(**request['enter'])
        if 'reroute' in request:
            return self.reroute(*request['reroute'])
        if 'forward' in request:
            return self.forward(*request['forward'])
        if 'connect' in request:
            with connection_to(request['connect']):
                return None
        if 'forgetConnections' in request:
            return forget_connections()
        if 'delays' in request:
            return self.set_delays(request['delays'])
        return run(request['tool'], request['input'])

def serve(agent):
    with contextlib.suppress(ConnectionError), agent, agent.makefile() as lines, Node() as node:
        for line in lines:
            # The agent can end in the middle of a request.
            if not line.endswith('\n'):
                return
            try:
                answer = node.handle(json.loads(line)) or {}
            except OSError as error:
                answer = {'error': str(error)}
            agent.sendall(json.dumps(answer).encode() + b'\n')

def serve_all(server):
    while True:
        in_background(serve, server.accept()[0])

# Without the thread for delays, for example, the kernel would drop packets unnoticed.
def exit_after(failure):
    traceback.print_exception(failure.exc_type, failure.exc_value, failure.exc_traceback)
    os._exit(1)

threading.excepthook = exit_after
os.environ['PATH'] += ':/usr/sbin:/sbin'
max_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
is_shared = len(sys.argv) > 1
new_queues = start_delays(is_shared)
server = socket.socket(socket.AF_UNIX)
server.bind(SOCKET)
server.listen(socket.SOMAXCONN)
server.settimeout(60)
first = server.accept()[0]
if is_shared:
    server.settimeout(None)
    in_background(serve_all, server)
else:
    server.close()
serve(first)
os._exit(0)
