"""Keeps the eBPF program's data about tunnel endpoints in step with the host's routes, path MTUs and IPsec policies."""

from __future__ import annotations

import socket
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from ipaddress import ip_address

from pyovn.runtime.io.worker import Chore, Worker, in_worker
from pyovn.runtime.linux import netdev, udp
from pyovn.runtime.linux.ipsec import IN, OUT, Policies, Traffic
from pyovn.runtime.linux.routes import Routes
from pyovn.vswitch.datapath.ebpf.actions import address
from pyovn.vswitch.datapath.ebpf.kernel import Kernel
from pyovn.vswitch.datapath.ebpf.program.encap import PATHS, PEERS, Path, Peer
from pyovn.vswitch.datapath.ebpf.program.key import Tuple
from pyovn.vswitch.datapath.ebpf.program.settings import IP_UNDERLAY, UNDERLAY, Role
from pyovn.vswitch.effects import Datagram

PATH_MTU_S = 10.0
_ROLES = {netdev.ARPHRD_ETHER: UNDERLAY, netdev.ARPHRD_NONE: IP_UNDERLAY}


class Underlay:
    """Maintains the maps `PATHS` and `PEERS`, which let the program encapsulate and decapsulate tunnel packets itself.

    The worker does all lookups and writes the maps. Until it has, the packets pass the sockets of ovs-vswitchd.
    """

    def __init__(self, kernel: Kernel, worker: Worker) -> None:
        self._kernel = kernel
        self._worker = worker
        self._paths = kernel.maps.hash(PATHS)
        self._peers = kernel.maps.hash(PEERS)
        self._routes = Routes()
        self._policies = Policies()
        self._considered: set[tuple[bytes, int]] = set()
        """The tunnel endpoints that need no further check until the host's configuration changes. A received endpoint
        is paired with its input device.
        """
        self._has_encrypted = False
        self._new_entries: list[Callable[[], None]] = []
        """The calls that will add entries to the maps."""
        self._must_forget = self._is_closed = False
        self._entering = Chore(worker, self._enter)
        self._following = Chore(worker, self._follow_host, [*self._routes.filenos(), *self._policies.filenos()])
        self._polling = Chore(worker, self._look_at_paths, interval_s=PATH_MTU_S)
        # Check the stored tunnel endpoints, because the host's routes may have changed since a previous process stored
        # them.
        self._check()

    def enter_path(self, ends: Tuple) -> None:
        """Add a `PATHS` entry, so that the eBPF program can send between these tunnel endpoints."""
        if self._is_new(ends):
            self._new_entries.append(partial(self._put_path, ends))
            self._entering.request()

    async def _enter(self) -> None:
        entries, self._new_entries = self._new_entries, []
        for put in entries:
            await in_worker(put)

    def _put_path(self, ends: Tuple) -> None:
        if (path := self._path_for(ends)) is not None:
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
            return Path(
                source,
                0,
                udp.path(ends.family, (str(ip_address(remote)), ends.dport), str(ip_address(route.source)))[0],
            )
        except OSError:
            return None

    def enter_peer(self, datagram: Datagram, peer: Peer) -> None:
        """Add a `PEERS` entry for a datagram that the host has accepted, so that the eBPF program receives similar
        datagrams on the same device.
        """
        ends = Tuple(address(datagram.remote), address(datagram.local), 0, datagram.port, 0, datagram.family)
        if not self._must_forget and self._is_new(ends, datagram.device):
            self._new_entries.append(partial(self._put_peer, ends, datagram.device, peer))
            self._entering.request()

    def _put_peer(self, ends: Tuple, device: int, peer: Peer) -> None:
        if self._is_plain(ends):
            with suppress(OSError):
                if (kind := _ROLES.get(netdev.hardware_type(socket.if_indextoname(device)))) is not None:
                    self._kernel.attach(device, Role(kind))
                    self._peers.put(ends, peer)

    def _is_plain(self, ends: Tuple) -> bool:
        return not self._policies.cover(Traffic(IN, b"".join(_addresses(ends)), ends.dport))

    def _is_new(self, ends: Tuple, device: int = 0) -> bool:
        is_new = (bytes(ends), device) not in self._considered and len(self._considered) < 2 * PATHS.length
        if is_new:
            self._considered.add((bytes(ends), device))
        return is_new

    async def _follow_host(self) -> None:
        self._considered.clear()
        if await in_worker(lambda: self._policies.changed() | self._routes.changed()):
            await in_worker(self._check)

    async def _look_at_paths(self) -> None:
        """Recheck the paths, because a path MTU expires without notification, and the IPsec overhead is known only
        after keying.
        """
        if await in_worker(self._routes.widened) or self._has_encrypted:
            self._considered.clear()
            await in_worker(self._check)

    def _check(self) -> None:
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
        """Clear the map of tunnel peers, so that the next tunnel packet from each host goes to the UDP socket of
        ovs-vswitchd.
        """
        if not self._must_forget:
            self._must_forget = True
            self._worker.submit(self._forget_peers)

    async def _forget_peers(self) -> None:
        self._must_forget = False
        self._considered.clear()
        self._new_entries.clear()
        if not self._is_closed:
            await in_worker(self._clear_peers)

    def _clear_peers(self) -> None:
        for ends, _ in list(self._peers.items()):
            self._peers.remove(ends)

    def close(self) -> None:
        self._is_closed = True
        for chore in (self._entering, self._following, self._polling):
            chore.cancel()
        self._routes.close()
        self._policies.close()


def _addresses(ends: Tuple) -> tuple[bytes, bytes]:
    size = 4 if ends.family == 4 else 16
    return bytes(ends.src)[-size:], bytes(ends.dst)[-size:]
