"""Keeps the eBPF program's data about tunnel endpoints in step with the host's routes, path MTUs and IPsec policies."""

from __future__ import annotations

import socket
from contextlib import suppress
from ipaddress import ip_address

from pyovn.runtime.io.loop import Loop
from pyovn.runtime.linux import netdev, udp
from pyovn.runtime.linux.ipsec import IN, OUT, Policies, Traffic
from pyovn.runtime.linux.routes import Routes
from pyovn.vswitch.datapath.ebpf.actions import address
from pyovn.vswitch.datapath.ebpf.kernel import Kernel
from pyovn.vswitch.datapath.ebpf.program.encap import PATHS, PEERS, Path, Peer
from pyovn.vswitch.datapath.ebpf.program.key import Tuple
from pyovn.vswitch.datapath.ebpf.program.settings import IP_UNDERLAY, UNDERLAY, Role
from pyovn.vswitch.effects import Datagram

_ROLES = {netdev.ARPHRD_ETHER: UNDERLAY, netdev.ARPHRD_NONE: IP_UNDERLAY}


class Underlay:
    """Maintains the maps `PATHS` and `PEERS`, which let the program encapsulate and decapsulate tunnel packets itself."""

    def __init__(self, kernel: Kernel, loop: Loop) -> None:
        self._kernel, self._loop = kernel, loop
        self._paths, self._peers = kernel.maps.hash(PATHS), kernel.maps.hash(PEERS)
        self._routes, self._policies = Routes(), Policies()
        self._considered: set[tuple[bytes, int]] = set()
        """The tunnel endpoints that need no further check until the host's configuration changes. A received endpoint is paired with
        its input device.
        """
        self._has_encrypted = False
        for descriptor in (*self._routes.filenos(), *self._policies.filenos()):
            loop.watch_read(descriptor, self._follow_host)
        # Check the stored tunnel endpoints, because the host's routes may have changed since a previous process stored them.
        self._check()

    def enter_path(self, ends: Tuple) -> None:
        """Add a `PATHS` entry, so that the eBPF program can send between these tunnel endpoints."""
        if self._is_new(ends) and (path := self._path_for(ends)) is not None:
            with suppress(OSError):
                self._paths.put(ends, path)

    def _path_for(self, ends: Tuple) -> Path | None:
        local, remote = _addresses(ends)
        route = self._routes.find(remote, local if any(local) else b"")
        if route is None or not route.source:
            return None
        source = address(int.from_bytes(route.source))
        if not self._policies.cover(Traffic(OUT, route.source + remote, ends.dport)):
            return Path(source, route.device, route.mtu)
        self._has_encrypted = True
        try:
            return Path(source, 0, udp.path(ends.family, (str(ip_address(remote)), ends.dport), str(ip_address(route.source)))[0])
        except OSError:
            return None

    def enter_peer(self, datagram: Datagram, peer: Peer) -> None:
        """Add a `PEERS` entry for a datagram that the host has accepted, so that the eBPF program receives similar datagrams on the same
        device.
        """
        ends = Tuple(address(datagram.remote), address(datagram.local), 0, datagram.port, 0, datagram.family)
        if self._is_new(ends, datagram.device) and self._is_plain(ends):
            with suppress(OSError):
                if (kind := _ROLES.get(netdev.hardware_type(socket.if_indextoname(datagram.device)))) is not None:
                    self._kernel.attach(datagram.device, Role(kind))
                    self._peers.put(ends, peer)

    def _is_plain(self, ends: Tuple) -> bool:
        return not self._policies.cover(Traffic(IN, b"".join(_addresses(ends)), ends.dport))

    def _is_new(self, ends: Tuple, device: int = 0) -> bool:
        is_new = (bytes(ends), device) not in self._considered and len(self._considered) < 2 * PATHS.length
        if is_new:
            self._considered.add((bytes(ends), device))
        return is_new

    def _follow_host(self) -> None:
        self._considered.clear()
        if self._policies.changed() | self._routes.changed():
            self._check()

    def look_at_paths(self) -> None:
        """Recheck the paths, because a path MTU expires without notification, and the IPsec overhead is known only after keying."""
        if self._routes.widened() or self._has_encrypted:
            self._check()

    def _check(self) -> None:
        self._considered.clear()
        self._has_encrypted = False
        for ends, old in list(self._paths.items()):
            if (new := self._path_for(ends)) is None:
                self._paths.remove(ends)
            elif bytes(new) != bytes(old):
                self._paths.put(ends, new)
        for ends, _ in list(self._peers.items()):
            if not self._is_plain(ends):
                self._peers.remove(ends)

    def forget_peers(self) -> None:
        """Clear the map of tunnel peers, so that the next tunnel packet from each host goes to the UDP socket of ovs-vswitchd."""
        self._considered.clear()
        for ends, _ in list(self._peers.items()):
            self._peers.remove(ends)

    def close(self) -> None:
        for descriptor in (*self._routes.filenos(), *self._policies.filenos()):
            self._loop.forget(descriptor)
        self._routes.close()
        self._policies.close()


def _addresses(ends: Tuple) -> tuple[bytes, bytes]:
    size = 4 if ends.family == 4 else 16
    return bytes(ends.src)[-size:], bytes(ends.dst)[-size:]
