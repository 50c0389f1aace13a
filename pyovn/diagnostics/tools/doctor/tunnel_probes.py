"""Probes the tunnels to the other hosts, with small packets and with large ones.

A probe is a ping from a local VM to its router, sent through the tunnel, so that the other host answers. Only the
tunnels that carry small pings get large ones. If no router can answer, pings between the hosts test the MTU instead.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing, suppress

from pyovn.catalogue.fault import Fault
from pyovn.core.listing import some_of
from pyovn.diagnostics.tools.doctor.findings import (
    from_probe,
)
from pyovn.diagnostics.tools.doctor.guests import tunneled_guests
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.ports import lacks_carrier
from pyovn.diagnostics.tools.doctor.probe_host import NodeProbeHost
from pyovn.diagnostics.tools.doctor.system import THIS_HOST, CannotCheck
from pyovn.diagnostics.tools.doctor.tunnel_faults import UDP_PORTS, absent_peer, narrow_path, remote_of
from pyovn.diagnostics.tools.doctor.tunnels import MAX_PEERS, overhead, tunnels, underlay_device
from pyovn.diagnostics.tools.doctor.underlay_pings import SMALL_PING, lost_pings
from pyovn.diagnostics.tools.probe.host import RouterPing
from pyovn.diagnostics.tools.probe.session import Session
from pyovn.diagnostics.tools.probe.tunnel import TunnelResult, probe_tunnels
from pyovn.schemas import vswitch

MAX_VMS = 16
"""The number of VMs that are considered as senders."""


def _to_probe(node: Node) -> list[vswitch.Interface]:
    """The tunnels to other hosts.

    Raises `CannotCheck` if one interface serves all of them, if they may be missing or outdated because the host is not
    known to be registered, or if ovs-vswitchd is down, which may cut off the tunnel endpoint too.
    """
    _ = node.chassis, node.switch_version
    found = tunnels(node)
    if not found:
        for row in node.bridges.get(node.integration_bridge, ()):
            if row.type in UDP_PORTS and remote_of(row) == "flow":
                raise CannotCheck("flow-based tunnels are not probed")
    return found


def _is_down(tunnel: vswitch.Interface) -> bool:
    return bool(tunnel.error) or tunnel.bfd_status.get("state", "up") != "up"


def _senders(node: Node) -> list[str]:
    """Some of this host's VMs, from as many switches as possible."""
    by_switch: dict[str, list[str]] = {}
    for row in sorted(node.bound_ports, key=lambda row: row.logical_port):
        interface = node.plugged.get(row.logical_port)
        if interface and not lacks_carrier(interface) and row.datapath not in node.localnets:
            by_switch.setdefault(row.datapath, []).append(row.logical_port)
    # The first VM of each switch comes before the second one of any.
    ranked: list[tuple[int, str]] = []
    for names in by_switch.values():
        ranked += enumerate(names)
    return [name for _, name in sorted(ranked)[:MAX_VMS]]


def _probed(node: Node, rows: Sequence[vswitch.Interface], size: int = 0) -> dict[str, TunnelResult]:
    """The result for each of these tunnels, by its name."""
    if not rows:
        return {}
    host = NodeProbeHost(node, THIS_HOST)
    wanted = [host.tunnel_of(row) for row in rows]

    def pings() -> Iterator[RouterPing]:
        for name in _senders(node):
            yield from host.router_pings(name, wanted)

    with closing(Session(host)) as session:
        return {tunnel.name: result for tunnel, result in probe_tunnels(session, pings(), wanted, size).items()}


def _with_small_packets(node: Node) -> dict[str, TunnelResult]:
    """The results of the tunnels that are not known to be down. Both checks of tunnels need them."""
    if node.tunnel_results is None:
        # BFD is a probe of its own, so the tunnels without it come first.
        rows = sorted((row for row in _to_probe(node) if not _is_down(row)), key=lambda row: bool(row.bfd_status))
        node.tunnel_results = _probed(node, rows[:MAX_PEERS])
    return node.tunnel_results


def tunnel_traffic(node: Node) -> Iterator[Fault]:
    results = _with_small_packets(node)
    unprobed = []
    for row in tunnels(node):
        result = results.get(row.name, TunnelResult())
        if result.works or row.bfd_status or _is_down(row):
            continue
        if result.fault:
            yield from_probe(result.fault, peer=remote_of(row))
        else:
            unprobed.append(remote_of(row))
    if unprobed:
        needs = "a local VM that may ping its router, and a port of that router's network on the other host"
        raise CannotCheck(f"{some_of(unprobed)}: a probe needs {needs}; at most {MAX_PEERS} hosts get one")
    if down := [remote_of(row) for row in tunnels(node) if _is_down(row)]:
        raise CannotCheck(f"{some_of(down)}: a tunnel that is down is not probed")


def path_mtus(node: Node) -> Iterator[Fault]:
    if not _to_probe(node):
        return
    vm = max(tunneled_guests(node, above=0), key=lambda vm: (vm.sure_mtu, not vm.doubt), default=None)
    if vm is None or not vm.sure_mtu:
        return
    small_results: dict[str, TunnelResult] = {}
    with suppress(CannotCheck):
        small_results = _with_small_packets(node)

    # The size of the VM's packets for each tunnel. The check `MTUs` reports a device of this host that is too narrow.
    sizes = {}
    for row in tunnels(node)[:MAX_PEERS]:
        local_limit = underlay_device(node, row)["mtu"] - overhead(row)
        sizes[row.name] = min(vm.sure_mtu, local_limit)

    broken = []
    to_test = []
    working = []
    for row in tunnels(node):
        result = small_results.get(row.name, TunnelResult())
        if result.fault and not row.bfd_status:
            broken.append(remote_of(row))
        elif row.name in sizes:
            to_test.append(row)
            if result.works:
                working.append(row)

    large_results: dict[str, TunnelResult] = {}
    for size in sorted({sizes[row.name] for row in working}):
        of_this_size = [row for row in working if sizes[row.name] == size]
        large_results |= _probed(node, of_this_size, size)
    for row in working:
        if fault := large_results[row.name].fault:
            yield from_probe(fault, peer=remote_of(row))

    no_result = TunnelResult()
    untested = [row for row in to_test if large_results.get(row.name, no_result) == no_result]
    yield from _by_pings(node, untested, sizes, vm.doubt)
    if broken:
        raise CannotCheck(f"{some_of(broken)}: the tunnel does not even carry small packets")


def _by_pings(
    node: Node, rows: Sequence[vswitch.Interface], inner_sizes: dict[str, int], doubt: str
) -> Iterator[Fault]:
    """Test the path MTUs with pings between the hosts. `doubt` is the reason why the VMs may not need these sizes."""
    peers = {remote_of(row): row for row in rows}
    sizes = {peer: inner_sizes[row.name] + overhead(row) for peer, row in peers.items()}
    unsent: dict[str, str] = {}
    suspects = lost_pings(node, sizes, unsent)
    silent = lost_pings(node, dict.fromkeys(suspects, SMALL_PING), unsent)
    # Repeat the large ping, because the first one may only have been late, for example while the peer's MAC address was
    # resolved.
    to_repeat = {peer: sizes[peer] for peer in suspects if peer not in silent and peer not in unsent}
    narrow = lost_pings(node, to_repeat, unsent)

    if not doubt:
        evidence = "a small ping is answered, and one of that size is not"
        for peer in narrow:
            yield from_probe(narrow_path(peer, sizes[peer], evidence), peer=peer)
    absences = {peer: absent_peer(node, peers[peer]) for peer in silent}
    for peer, fault in absences.items():
        if fault:
            yield from_probe(fault, peer=peer)

    if unsent:
        first_error = next(iter(unsent.values()))
        raise CannotCheck(f"cannot send pings to {some_of(list(unsent))}: {first_error}")
    if narrow and doubt:
        raise CannotCheck(doubt)
    if unexplained := [peer for peer, fault in absences.items() if fault is None]:
        raise CannotCheck(f"no reply to pings from {some_of(unexplained)}")
