"""The servers and clients inside the benchmark's VMs: `echo`, `dns`, `fetch ADDRESS` and `resolve ADDRESS NAME`.

It needs no pyovn.
"""

import socket
import sys
from contextlib import suppress

DATA = bytes(6000)
NAME = b"\3www\7example\3org\0"
ADDRESS = bytes((192, 0, 2, 8))
PATIENCE_S = 2


def echo():
    with socket.create_server(("", 80), family=socket.AF_INET6, dualstack_ipv6=True) as server:
        while True:
            connection, _ = server.accept()
            connection.settimeout(PATIENCE_S)
            with connection, suppress(OSError):
                while data := connection.recv(len(DATA)):
                    connection.sendall(data)


def dns(address):
    """Answer for one name, and with an empty reply for the root."""
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind((address, 53))
        while True:
            query, client = server.recvfrom(512)
            is_known = query[12:].startswith(NAME)
            code = 0 if is_known or query[12] == 0 else 3
            record = b"\xc0\x0c\0\1\0\1\0\0\0\x3c\0\4" + ADDRESS if is_known else b""
            server.sendto(
                query[:2] + bytes((0x81, 0x80 | code, 0, 1, 0, is_known, 0, 0, 0, 0)) + query[12:] + record, client
            )


def fetch(address):
    """Exchange full segments in both directions."""
    with socket.create_connection((address, 80), PATIENCE_S) as connection:
        connection.sendall(DATA)
        with connection.makefile("rb") as replies:
            sys.exit(replies.read(len(DATA)) != DATA)


def resolve(address, name):
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(PATIENCE_S)
        client.sendto(b"\0\1\1\0\0\1\0\0\0\0\0\0" + labels + b"\0\0\1\0\1", (address, 53))
        sys.exit(not client.recv(512).endswith(ADDRESS))


if __name__ == "__main__":
    {"echo": echo, "dns": dns, "fetch": fetch, "resolve": resolve}[sys.argv[1]](*sys.argv[2:])
