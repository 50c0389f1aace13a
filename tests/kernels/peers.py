"""Traffic between guests that no standard tool generates.

Usage: `peers.py FUNCTION ADDRESS`. Both ends run in this process.
"""

import contextlib
import ctypes
import resource
import select
import socket
import sys
import time

socket.setdefaulttimeout(20)


def socket_of(guest, port=0, kind=socket.SOCK_STREAM, protocol=0):
    with open(f"/run/netns/{guest}") as namespace:
        assert ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0
    made = socket.socket(socket.AF_INET, kind, protocol)
    made.bind(("", port))
    if port and kind == socket.SOCK_STREAM:
        made.listen()
    return made


def connection(client, server, address, port, protocol=0):
    listener = socket_of(server, port, protocol=protocol)
    near = socket_of(client, protocol=protocol)
    near.connect((address, port))
    return near, listener.accept()[0]


def sctp(address):
    near, far = connection("g1", "g2", address, 3868, socket.IPPROTO_SCTP)
    near.sendall(bytes(30_000))
    assert far.makefile("rb").read(30_000) == bytes(30_000)


def long_datagram(address):
    near = socket_of("g1", 0, socket.SOCK_DGRAM)
    far = socket_of("g2", 5060, socket.SOCK_DGRAM)
    near.connect((address, 5060))
    near.send(bytes(4000))
    far.sendto(*far.recvfrom(5000))
    assert near.recv(5000) == bytes(4000)


def active_ftp(address):
    near, far = connection("g1", "g2", address, 21)
    far.send(b"220 ready\r\n")
    for line in (b"USER anonymous\r\n", b"PORT 10,0,0,1,19,137\r\n"):
        near.recv(100)
        near.send(line)
        far.recv(100)
        far.send(b"200 ok\r\n")
    connection("g2", "g1", "10.0.0.1", 19 * 256 + 137)


def fill_table(address):
    """Open connections from the first guest for 15 seconds, as fast as the switch admits them, and leave them open."""
    server = socket_of("g2", 81)
    server.listen(4096)
    server.setblocking(False)
    resource.setrlimit(resource.RLIMIT_NOFILE, (20_000, 20_000))
    kept = []
    end = time.monotonic() + 15
    while time.monotonic() < end:
        client = socket_of("g1")
        client.settimeout(0.3)
        try:
            client.connect((address, 81))
        except TimeoutError:
            client.close()
            continue
        kept.append(client)
        with contextlib.suppress(BlockingIOError):
            kept.append(server.accept()[0])
    print("filled", flush=True)
    time.sleep(600)


def echo_request(number):
    checksum = 0xFFFF - 0x0800 - number
    return bytes((8, 0)) + checksum.to_bytes(2, "big") + number.to_bytes(4, "big")


def keep_busy(network):
    """Send on three connections and ping vm2, ten times a second.

    For each line on stdin, check connectivity and print the result.
    """
    ends = (("admin", "host", 1), ("admin", "vm1", 11), ("vm1", "vm2", 12))
    pairs = [connection(client, server, f"{network}{number}", 22) for client, server, number in ends]
    forbidden, allowed = (socket_of(name, 0, socket.SOCK_RAW, socket.IPPROTO_ICMP) for name in ("admin", "vm1"))
    print("ready", flush=True)
    while True:
        is_asked = select.select([sys.stdin], [], [], 0.1)[0]
        forbidden.sendto(echo_request(1), (f"{network}12", 0))
        for near, far in pairs:
            near.send(b".")
            far.send(b".")
        if not is_asked:
            continue
        if not sys.stdin.readline():
            return
        for sender, receiver in (*pairs, *(pair[::-1] for pair in pairs)):
            sender.send(b"!")
            receiver.settimeout(100)
            while b"!" not in (data := receiver.recv(1 << 16)):
                assert data, "a connection was closed"
        allowed.sendto(echo_request(2), (f"{network}12", 0))
        allowed.recv(100)
        print("a forbidden ping was answered" if select.select([forbidden], [], [], 0.2)[0] else "ok", flush=True)


if __name__ == "__main__":
    globals()[sys.argv[1]](sys.argv[2])
