"""Exchanges between the guests of module.sh that no small tool makes: `peers.py NAME ADDRESS`. Both ends are in this process."""

import ctypes
import socket
import sys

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
    listener, near = socket_of(server, port, protocol=protocol), socket_of(client, protocol=protocol)
    near.connect((address, port))
    return near, listener.accept()[0]


def sctp(address):
    near, far = connection("g1", "g2", address, 3868, socket.IPPROTO_SCTP)
    near.sendall(bytes(30_000))
    assert far.makefile("rb").read(30_000) == bytes(30_000)


def long_datagram(address):
    near, far = socket_of("g1", 0, socket.SOCK_DGRAM), socket_of("g2", 5060, socket.SOCK_DGRAM)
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


if __name__ == "__main__":
    globals()[sys.argv[1]](sys.argv[2])
