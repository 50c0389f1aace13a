"""Keeps the eBPF program's data about tunnel endpoints in step with the host's routes, path MTUs, IPsec policies and
firewall.
"""

from __future__ import annotations

import socket
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from ipaddress import ip_address

from pyovn.runtime.io.worker import Chore, Job, Worker, in_worker
from pyovn.runtime.linux import netdev, udp
from pyovn.runtime.linux.ipsec import IN, OUT, Policies, Traffic
from pyovn.runtime.linux.netlink import NETFILTER, NFTABLES, Watch
from pyovn.runtime.linux.routes import Routes
from pyovn.vswitch.datapath.ebpf.actions import address
from pyovn.vswitch.datapath.ebpf.firewall_probes import PROBE_S, PeerProbes, addresses_of, may_send
from pyovn.vswitch.datapath.ebpf.kernel import Kernel
from pyovn.vswitch.datapath.ebpf.program.encap import PATHS, PEERS, Path, Peer
from pyovn.vswitch.datapath.ebpf.program.key import Tuple
from pyovn.vswitch.datapath.ebpf.program.settings import IP_UNDERLAY, UNDERLAY, Role
from pyovn.vswitch.effects import Datagram

PATH_MTU_S = 10.0
_ROLES = {netdev.ARPHRD_ETHER: UNDERLAY, netdev.ARPHRD_NONE: IP_UNDERLAY}
_IP_TABLES = (1, socket.AF_INET, socket.AF_INET6)
"""The families `inet`, `ip` and `ip6` of nftables. Each of its notifications begins with a family."""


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
        self._new_entries: list[Callable[[], Job]] = []
        """The jobs that will add entries to the maps."""
        self._must_forget = self._is_closed = False
        self._entering = Chore(worker, self._enter)
        self._following = Chore(worker, self.follow_host, [*self._routes.filenos(), *self._policies.filenos()])
        self._polling = Chore(worker, self._look_at_paths, interval_s=PATH_MTU_S)
        self._peer_probes = PeerProbes(worker, kernel.injection, self._refuse_peer)
        self._rules = _watch_nftables()
        self._following_rules = Chore(worker, self._follow_rules, [self._rules.fileno()] if self._rules else [])
        self._probing_paths = Chore(worker, self._probe_paths)
        # Check the stored tunnel endpoints, because the host's routes may have changed since a previous process stored
        # them.
        self._check()

    def enter_path(self, ends: Tuple) -> None:
        """Add a `PATHS` entry, so that the eBPF program can send between these tunnel endpoints."""
        if self._is_new(ends):
            self._new_entries.append(partial(in_worker, self._put_path, ends))
            self._entering.request()

    async def _enter(self) -> None:
        entries, self._new_entries = self._new_entries, []
        for put in entries:
            await put()

    def _put_path(self, ends: Tuple) -> None:
        if (path := self._path_for(ends)) is not None:
            with suppress(OSError):
                self._paths.put(ends, path)

    def _path_for(self, ends: Tuple) -> Path | None:
        local, remote = addresses_of(ends)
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
        ends = _ends_of(datagram)
        if not self._must_forget and self._is_new(ends, datagram.device):
            self._new_entries.append(partial(self._enter_peer, ends, datagram.device, peer))
            self._entering.request()

    async def _enter_peer(self, ends: Tuple, device: int, peer: Peer) -> None:
        if await in_worker(self._put_peer, ends, device, peer):
            self._peer_probes.add(ends, device)

    def _put_peer(self, ends: Tuple, device: int, peer: Peer) -> bool:
        if self._is_plain(ends):
            with suppress(OSError):
                if (kind := _ROLES.get(netdev.hardware_type(socket.if_indextoname(device)))) is not None:
                    self._kernel.attach(device, Role(kind))
                    self._peers.put(ends, peer)
                    return True
        return False

    def probe_arrived(self, datagram: Datagram) -> None:
        self._peer_probes.arrived(_ends_of(datagram), datagram.device)

    def _refuse_peer(self, ends: Tuple) -> None:
        """Leave a peer's datagrams to the host, until it accepts one again."""
        self._peers.remove(ends)
        self._considered.clear()

    async def probe_inherited(self) -> None:
        """Probe the firewall for the entries of a previous process. Call this once the tunnels' sockets are open."""
        self._probing_paths.request()
        for ends, device in await in_worker(self._devices_of_peers):
            self._peer_probes.add(ends, device)

    def _devices_of_peers(self) -> list[tuple[Tuple, int]]:
        """Each peer with the device of the route to it, or with 0."""
        routes = ((ends, self._routes.find(*addresses_of(ends))) for ends, _ in list(self._peers.items()))
        return [(ends, route.device if route else 0) for ends, route in routes]

    async def _follow_rules(self) -> None:
        assert self._rules is not None
        news = self._rules.news()
        if news is None or any(reply.body[0] in _IP_TABLES for reply in news):
            self._probing_paths.request(self._worker.loop.now() + PROBE_S)

    async def _probe_paths(self) -> None:
        await in_worker(self._remove_refused_paths)

    def _remove_refused_paths(self) -> None:
        for ends, path in list(self._paths.items()):
            _, remote = addresses_of(ends)
            source = bytes(path.src)[-len(remote) :]
            if path.ifindex and not may_send(source, remote, ends.dport):
                self._paths.remove(ends)
                self._considered.clear()

    def _is_plain(self, ends: Tuple) -> bool:
        return not self._policies.cover(Traffic(IN, b"".join(addresses_of(ends)), ends.dport))

    def _is_new(self, ends: Tuple, device: int = 0) -> bool:
        is_new = (bytes(ends), device) not in self._considered and len(self._considered) < 2 * PATHS.length
        if is_new:
            self._considered.add((bytes(ends), device))
        return is_new

    async def follow_host(self) -> None:
        """Bring the maps in step with the routes and policies that have changed."""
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
        self._peer_probes.clear()
        if not self._is_closed:
            await in_worker(self._clear_peers)

    def _clear_peers(self) -> None:
        for ends, _ in list(self._peers.items()):
            self._peers.remove(ends)

    def close(self) -> None:
        self._is_closed = True
        for chore in (self._entering, self._following, self._polling, self._following_rules, self._probing_paths):
            chore.cancel()
        self._peer_probes.close()
        if self._rules is not None:
            self._rules.close()
        self._routes.close()
        self._policies.close()


def _ends_of(datagram: Datagram) -> Tuple:
    return Tuple(address(datagram.remote), address(datagram.local), 0, datagram.port, 0, datagram.family)


def _watch_nftables() -> Watch | None:
    """None if the kernel has no netlink socket for netfilter, and so no nftables."""
    with suppress(OSError):
        return Watch(NFTABLES, NETFILTER)
    return None
