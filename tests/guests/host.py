"""A switch with a VM, a container and a remote host as senders, and with several kinds of exits."""

import os
import socket
from contextlib import suppress

import pytest

from pyovn.runtime.linux.namespaces import within
from pyovn.vswitch.host.devices import open_tap
from tests.guests.frames import Sent
from tests.guests.rules import EXIT_TABLE
from tests.integration.needs import need
from tests.kernels.counters import frames
from tests.kernels.counters.host import DESCRIPTIONS, TUNNELS, WIRE, Host

DATAPATHS = ("python", "ebpf", "module")
EXITS = {"offloading": 2, "plain": 3, "geneve": TUNNELS["geneve"], "vxlan": TUNNELS["vxlan"]}
"""The OpenFlow port of each exit. The last byte of a frame's destination selects it."""

_SOL_PACKET = 263
_VNET_HDR = 15
_TUNNEL_HEADERS = 50


class GuestHost(Host):
    """The VM has a TAP device, and the container a veth pair. Only the exit `offloading` takes unfinished frames.

    The remote host has a virtual link, which carries its guests' offloads through the tunnel.
    """

    def __init__(self, folder, datapath):
        need()
        super().__init__(folder, datapath, needs_module=datapath == "module")
        with within(self.namespace):
            self.senders = {"vm": open_tap("vm"), "container": socket_with_offloads("far-p1")}
            self._wire = socket_with_offloads(f"far-{WIRE}")
        self.run("ip link set vm up")
        for device in ("p3", WIRE):
            self.run(f"ethtool -K {device} tx off")
        self.vsctl("add-port br0 vm", "set interface vm ofport_request=4")

    def start(self, kind=None, wrapper=""):
        try:
            super().start(kind, wrapper)
        except AssertionError:
            provider = self.appctl("dpif/show-provider")
            if self.kind == "ebpf" and not provider.startswith(DESCRIPTIONS["ebpf"]) and "not permitted" in provider:
                pytest.skip(provider)
            raise

    def enforce(self, acl):
        exits = [f"table={EXIT_TABLE},dl_dst=02:00:00:00:00:{port:02x},actions={port}" for port in EXITS.values()]
        self.set_flows(*acl.flows(), *exits)

    def empty_cache(self):
        self.appctl("revalidator/purge")

    def send(self, sender, sent, exit_name):
        """Send a frame as "vm", as "container", or from the remote host through "geneve" or "vxlan"."""
        sent = Sent(sent.frame[:5] + bytes([EXITS[exit_name]]) + sent.frame[6:], sent.header)
        descriptor = (self._wire if sender in TUNNELS else self.senders[sender]).fileno()
        if sender in TUNNELS:
            sent = sent.within(frames.tunnelled(sender, sent.frame))
        # The kernel refuses some headers itself.
        with suppress(OSError):
            os.write(descriptor, bytes(sent.header) + sent.frame)

    def arrivals(self):
        """Wait until the switch has nothing to do. Returns the frames that it has delivered, without tunnel headers."""
        arrivals = self.settle_in_order()
        return [frame[_TUNNEL_HEADERS:] if device == WIRE else frame for device, frame in arrivals]

    def deliver(self, sender, sent, exit_name):
        self.send(sender, sent, exit_name)
        return self.arrivals()

    def close(self):
        for sender in (*self.senders.values(), self._wire):
            sender.close()
        super().close()


def socket_with_offloads(device):
    sock = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, 0)
    sock.setsockopt(_SOL_PACKET, _VNET_HDR, 1)
    sock.bind((device, 0))
    return sock
