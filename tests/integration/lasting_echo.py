"""The programs that run in the VMs of `test_real_rehearsals.py`. Files in a directory control them, because a VM may
move to another host.
"""

import socket
import struct
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

LIFETIME_S = 600
PATIENCE_S = 10


def serve(port):
    """Echo on a TCP port. A second server on the same port ends at once."""

    def echo(connection):
        with suppress(OSError):
            while data := connection.recv(100):
                connection.sendall(data)

    listener = socket.create_server(("", int(port)))
    listener.settimeout(LIFETIME_S)
    while True:
        threading.Thread(target=echo, args=(listener.accept()[0],), daemon=True).start()


def connect(address, port, directory):
    """Keep one connection. Whenever the file `ask` appears, write to the file `answer` whether it still works."""
    ask = Path(directory, "ask")
    end = time.monotonic() + LIFETIME_S
    connection = None
    while connection is None and time.monotonic() < end:
        with suppress(OSError):
            connection = socket.create_connection((address, int(port)), PATIENCE_S)
        time.sleep(0.1)
    while time.monotonic() < end:
        if ask.exists():
            ask.unlink()
            reply = b""
            with suppress(OSError):
                connection.sendall(b"?")
                reply = connection.recv(100)
            Path(directory, "answer").write_text("yes" if reply else "no")
        time.sleep(0.1)


def ping(address, interval, directory):
    """Ping while the file `pinging` exists. Then write the seconds without replies to the file `outage`."""
    flag = Path(directory, "pinging")
    raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP)
    raw.setblocking(False)
    sent = 0
    answered = set()

    def receive():
        with suppress(OSError):
            while True:
                packet, (sender, _) = raw.recvfrom(100)
                if sender == address and packet[20] == 0:
                    answered.add(packet[26:28])

    flag.touch()
    while flag.exists() and sent < LIFETIME_S / float(interval):
        sent += 1
        with suppress(OSError):
            raw.sendto(struct.pack("!BBHHH", 8, 0, 0xFFFF - 0x0800 - 1 - sent, 1, sent), (address, 0))
        time.sleep(float(interval))
        receive()
    time.sleep(1)
    receive()
    Path(directory, "outage").write_text(f"{(sent - len(answered)) * float(interval):.1f}")


if __name__ == "__main__":
    {"serve": serve, "connect": connect, "ping": ping}[sys.argv[1]](*sys.argv[2:])
