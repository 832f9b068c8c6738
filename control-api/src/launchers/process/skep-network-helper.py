"""The only program of a node that has NET_ADMIN.

It sets the rules that the agent sends, and delays packets on kernels without netem. It is written in Python,
because Node has no netlink sockets.

It accepts one connection, which the agent makes before it starts any program, and exits when that closes.
Each request is a line of JSON. The answer is a line with the error message, which is empty on success.
"""
import heapq, json, os, random, select, socket, struct, subprocess, threading, time  # noqa: I001

TOOLS = {'ip': ['-batch', '-'], 'tc': ['-batch', '-'], 'nft': ['-f', '-'], 'iptables-restore': ['--noflush']}
NETFILTER, SO_RCVBUFFORCE, SOL_NETLINK, NO_ENOBUFS = 12, 33, 270, 5
PACKET, VERDICT, CONFIG = 0x300, 0x301, 0x302
ACCEPT, BIND, COPY_META, GSO, HEADER, MARK = 1, 1, 1, 4, 1, 3
word = struct.Struct('>I').pack
# An abstract socket belongs to the network namespace. connect.ts has the same name.
SOCKET = '\0skep-network'
lanes = {}

def message(kind, *attributes):
    body = struct.pack('>BBH', 0, 0, 1)
    for number, value in attributes:
        body += struct.pack('=HH', 4 + len(value), number) + value + bytes(-len(value) % 4)
    return struct.pack('=IHHII', 16 + len(body), kind, 1, 0, 0) + body

def attributes(data):
    found, at = {}, 20
    while at < len(data):
        length, number = struct.unpack_from('=HH', data, at)
        found[number] = data[at + 4:at + 8]
        at += length + 3 & ~3
    return found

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
# and jitter from `lanes`.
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
                    found = attributes(data)
                    lane = found[MARK]
                    fixed, jitter = lanes[lane]
                    # Packets with the same mark keep their order, or TCP would take jitter for loss.
                    last[lane] = max(last.get(lane, 0), time.monotonic() + (fixed + random.random() * jitter) / 1000)
                    heapq.heappush(held, (last[lane], found[HEADER]))
        while held and held[0][0] <= time.monotonic():
            link.send(message(VERDICT, (2, word(ACCEPT) + heapq.heappop(held)[1])))

def handle(request):
    if 'lanes' in request:
        if not lanes:
            open_queue()
        lanes.update((word(at + 1), lane) for at, lane in enumerate(request['lanes']))
        return ''
    tool = request['tool']
    done = subprocess.run([tool, *TOOLS[tool]], input=request['input'], text=True, capture_output=True, check=False)
    return f'{tool}: {done.stderr}' if done.returncode else ''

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
        problem = handle(json.loads(line))
    except OSError as error:
        problem = str(error)
    agent.sendall(' '.join(problem.split()).encode() + bytes([10]))
