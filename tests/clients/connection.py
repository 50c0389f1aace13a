"""Keeps one TCP connection from vm1 to vm2 busy inside a test machine, until the file /run/connection is removed.

It then prints the longest wait for an answer. It fails if the connection breaks.
"""

import ctypes
import socket
import time
from pathlib import Path

FLAG = Path("/run/connection")


def socket_of(vm):
    with open(f"/run/netns/{vm}") as namespace:
        assert ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0
    return socket.socket()


def exchange(client, server):
    """Send a byte in each direction; returns the seconds that this took."""
    began = time.monotonic()
    for sender, receiver in ((server, client), (client, server)):
        sender.send(b".")
        assert receiver.recv(1) == b"."
    return time.monotonic() - began


def main():
    socket.setdefaulttimeout(120)
    listener = socket_of("vm2")
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    listener.bind(("", 22))
    listener.listen()
    client = socket_of("vm1")
    # Behind a load balancer, the connection depends on its conntrack entry.
    client.connect(("10.0.9.9", 22))
    server, _ = listener.accept()

    FLAG.touch()
    waits = []
    while FLAG.exists():
        waits.append(exchange(client, server))
        time.sleep(0.05)
    waits.append(exchange(client, server))
    print(f"the longest wait was {max(waits):.2f} s")


if __name__ == "__main__":
    main()
