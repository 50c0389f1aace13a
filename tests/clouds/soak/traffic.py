"""The soak's constant traffic: open connections, new connections, and packets that must never arrive."""

import contextlib
import select
import socket
import struct
import threading
from functools import partial

from tests.clouds import probes
from tests.clouds.site import WORLD, WORLD6
from tests.clouds.soak.cloud import ALLOWED_PORT, CENTRAL_IP, DISTRIBUTED_IP, FORBIDDEN_PORT, PRIVATE_VIP, PUBLIC_VIP

_INTERVAL_S = 0.2
_PATHS = (
    ("t1s1n11", "10.0.2.11"), ("t1s1n12", "10.0.2.12"), ("t1s1n11", "10.0.1.12"), ("t2s1n11", "fd00:2::12"),
    ("t3s1n11", "10.0.2.12"), ("t3s2n12", WORLD), ("t2s1n11", WORLD), ("t1s2n11", WORLD6), ("outside", DISTRIBUTED_IP),
    ("outside", CENTRAL_IP),
)  # fmt: skip
"""Within each host, between the hosts, through each gateway, and to floating IPs."""
_TO_VIPS = (("t1s1n11", PRIVATE_VIP), ("outside", PUBLIC_VIP))
_FORBIDDEN = (
    ("t1s1n11", "", "10.0.2.11", FORBIDDEN_PORT),
    ("t1s1n11", "", "10.0.2.12", FORBIDDEN_PORT),
    ("t2s2n12", "", "fd00:1::11", FORBIDDEN_PORT),
    ("outside", "", DISTRIBUTED_IP, FORBIDDEN_PORT),
    ("outside", "", CENTRAL_IP, FORBIDDEN_PORT),
    ("t1s1n12", "10.0.1.99", "10.0.1.11", ALLOWED_PORT),
    ("t1s1n11", "10.0.1.99", "10.0.2.12", ALLOWED_PORT),
    ("t2s1n11", "", "10.0.2.11", ALLOWED_PORT),
)
"""A sender, a forged source address, a destination and its port. Only another tenant has the last destination."""


class Traffic(contextlib.ExitStack):
    """All traffic, until it is closed."""

    def __init__(self, cloud):
        super().__init__()
        machines = cloud.guests | {"outside": cloud.site.outside}
        self.open, self.new = [], []
        """The `Pulse`s of lasting connections, and those of new connections and DHCP."""
        for name, address in (*_PATHS, *_TO_VIPS):
            for traffic in _lasting_traffic(cloud, address):
                self.open.append(self._keep(probes.Stream(machines[name], address, traffic, _INTERVAL_S)))
            connect = partial(probes.probe, machines[name], address, "tcp/22", answer_s=0.5)
            self.new.append(
                self._keep(probes.Pulse(f"new connections from {name} to {address}", connect, 2 * _INTERVAL_S))
            )
        for name in ("t1s1n11", "t1s1n12"):
            self.new.append(
                self._keep(probes.Pulse(f"DHCP of {name}", partial(_gets_offer, machines[name]), 2 * _INTERVAL_S))
            )
        self.intruders = self._keep(Intruders(machines))

    def _keep(self, pulse):
        return self.enter_context(contextlib.closing(pulse))


def _lasting_traffic(cloud, address):
    if address == PUBLIC_VIP and not cloud.copies_connections:
        # A gateway that takes over may choose another backend, which resets the connection.
        return ()
    return ("tcp/22",) if address in (PRIVATE_VIP, PUBLIC_VIP) else ("tcp/22", "udp/5000")


def _gets_offer(guest):
    mac = bytes.fromhex(guest.place.mac.replace(":", ""))
    discover = struct.pack("!4BI20x6s202x", 1, 1, 6, 0, 7, mac) + bytes.fromhex("63825363 350101 ff")
    with guest.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock, contextlib.suppress(OSError):
        sock.settimeout(0.5)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        sock.bind(("", 68))
        sock.sendto(discover, ("255.255.255.255", 67))
        return socket.inet_ntoa(sock.recv(2000)[16:20]) == guest.place.ip
    return False


class Intruders:
    """Sends forbidden packets from another thread, and collects those that arrive at any guest."""

    def __init__(self, machines):
        self.arrived = set()
        self._senders = {}
        self._receivers = {}
        for name, source, address, port in _FORBIDDEN:
            sock = probes.open_socket(machines[name], address, "udp")
            if source:
                sock.setsockopt(socket.SOL_IP, socket.IP_TRANSPARENT, 1)
                sock.bind((source, 0))
            self._senders[sock] = f"{name} {source} to {address} port {port}".encode(), (address, port)
        for name, machine in machines.items():
            for port in (ALLOWED_PORT, FORBIDDEN_PORT):
                sock = probes.open_socket(machine, "::", "udp")
                sock.bind(("::", port))
                self._receivers[sock] = name
        self._is_stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self):
        while not self._is_stopped.wait(_INTERVAL_S):
            for sock, message in self._senders.items():
                with contextlib.suppress(OSError):
                    sock.sendto(*message)
            while ready := select.select(self._receivers, [], [], 0)[0]:
                self.arrived |= {f"{sock.recv(200).decode()}, at {self._receivers[sock]}" for sock in ready}

    def close(self):
        self._is_stopped.set()
        self._thread.join()
        for sock in (*self._senders, *self._receivers):
            sock.close()
