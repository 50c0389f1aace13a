"""The reasons why two hosts have no working tunnel, and the tunnel keys and packet sizes that a tunnel cannot carry."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from pyovn.catalogue.fault import Fault, Row, fault_of
from pyovn.catalogue.fix import Blank, Fix, command, joined, nbctl, setting_fix
from pyovn.catalogue.hosts import Host
from pyovn.catalogue.kinds import Kind
from pyovn.logical.hosts import share_zone
from pyovn.logical.vxlan import MAX_VXLAN_DATAPATH_KEY, VXLAN_FLOOD_KEY
from pyovn.packet.address_list import is_loopback
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig, DatapathIds, PortOptions
from pyovn.schemas.vswitch_settings import HostIds


def families(host: Host) -> frozenset[int]:
    return frozenset(6 if ":" in ip else 4 for ip in host.ips)


_REQUIREMENTS: dict[Kind, Callable[[Host, Host], bool]] = {
    Kind.TUNNEL_TYPE: lambda near, far: not near.types.isdisjoint(far.types),
    Kind.TRANSPORT_ZONE: lambda near, far: share_zone(near.transport_zones, far.transport_zones),
    Kind.ADDRESS_FAMILY: lambda near, far: not families(near).isdisjoint(families(far)),
}
"""The conditions for a tunnel. Any common type counts, because older releases of OVN also have STT."""


def obstacles(near: Host, far: Host) -> list[Kind]:
    """The reasons why two hosts cannot have a tunnel."""
    return [kind for kind, holds in _REQUIREMENTS.items() if not holds(near, far)]


def tunnel_fault(kind: Kind, near: Host, far: Host, hosts: Sequence[Host]) -> Fault:
    """The fault for one of the `obstacles`.

    Its fix changes the host that has fewer peers to lose among `hosts`, or else `far`.
    """
    odd, usual = sorted((far, near), key=lambda host: sum(_REQUIREMENTS[kind](host, other) for other in hosts))
    column = "encaps"
    if kind is Kind.TUNNEL_TYPE:
        types = _with_one_of(sorted(odd.types), sorted(usual.types))
        if any(ChassisConfig.is_remote(host.other_config) for host in (near, far)):
            # VXLAN cannot carry the usual tunnel keys of transit switches.
            odd = near if "geneve" in far.types else far
            types = ["geneve", *sorted(odd.types)]
        reason = " and ".join(f"{host.title} has {'/'.join(sorted(host.types))}" for host in (near, far))
        fix = setting_fix(odd.machine, HostIds.ovn_encap_type, ",".join(types))
    elif kind is Kind.TRANSPORT_ZONE:
        zones = " and ".join(f"{host.title} is in {'/'.join(host.transport_zones) or 'none'}" for host in (near, far))
        reason = f"they have no transport zone in common ({zones})"
        column = "transport_zones"
        wanted = _with_one_of(odd.transport_zones, usual.transport_zones)
        fix = setting_fix(odd.machine, HostIds.ovn_transport_zones, ",".join(wanted))
        if len(usual.transport_zones) > 1:
            fix = fix.but(guess=f"the choice among the transport zones of {usual.title} is a guess")
    else:
        addresses = " and ".join(f"{host.title} has {', '.join(sorted(host.ips))}" for host in (near, far))
        reason = f"their endpoints are of different address families ({addresses})"
        endpoints = _with_one_of(sorted(odd.ips), [Blank("ADDRESS")])
        fix = setting_fix(odd.machine, HostIds.ovn_encap_ip, joined(",", endpoints))
    return fault_of(kind, f"no tunnel between {near.title} and {far.title}: {reason}", odd.column(column), fix)


def _with_one_of(own: Sequence[str], usual: Sequence[str]) -> list[str]:
    """A host's list after a fix. A single entry is replaced, but several may be needed for other hosts.

    Hosts without transport zones meet only hosts that have none either.
    """
    return [*own, usual[0]] if len(own) > 1 and usual else list(usual)


def loopback_endpoint(host: Host, other: Host) -> Fault | None:
    """The fault if only `host` has a loopback address as its tunnel endpoint. If both have, they share a machine."""
    if not host.ips or not all(map(is_loopback, host.ips)) or any(map(is_loopback, other.ips)):
        return None
    sentence = (
        f"{other.title} cannot reach the tunnel endpoint of {host.title}, which is the loopback address {min(host.ips)}"
    )
    return fault_of(
        Kind.LOOPBACK_ENDPOINT,
        sentence,
        host.column("encaps"),
        setting_fix(host.machine, HostIds.ovn_encap_ip, Blank("ADDRESS")),
    )


def large_datapath_key(datapath: sb.DatapathBinding) -> Fault | None:
    """The fault if VXLAN cannot carry the key of a switch or router. ovn-northd keeps the keys that it has assigned for
    Geneve.
    """
    if datapath.tunnel_key <= MAX_VXLAN_DATAPATH_KEY:
        return None
    ids = datapath.external_ids
    if router := DatapathIds.logical_router(ids):
        column = Row("Logical_Router", DatapathIds.name(ids), "options", router)
    else:
        column = Row("Logical_Switch", DatapathIds.name(ids), "other_config", DatapathIds.logical_switch(ids))
    fix = nbctl("set", column.table, column.uuid, f"{column.column}:requested-tnl-key=" + Blank("KEY"))
    return _too_large(
        f"{'router' if router else 'switch'} {DatapathIds.name2(ids) or column.name}", datapath.tunnel_key, column, fix
    )


def large_port_key(port: sb.PortBinding, datapath: sb.DatapathBinding) -> Fault | None:
    """Like `large_datapath_key`, for a port to which tunnels lead.

    For a gateway port, that is its chassisredirect port.
    """
    if port.tunnel_key <= VXLAN_FLOOD_KEY:
        return None
    table = "Logical_Router_Port" if DatapathIds.logical_router(datapath.external_ids) else "Logical_Switch_Port"
    fix = nbctl("set", table, port.logical_port, "options:requested-tnl-key=" + Blank("KEY"))
    if port.type == "chassisredirect":
        fix = command(
            "ovn-sbctl",
            "destroy",
            "Port_Binding",
            port.logical_port,
            advice="ovn-northd creates it again, with a new key",
        )
    column = Row(table, PortOptions.distributed_port(port.options) or port.logical_port, "options")
    return _too_large(port.logical_port, port.tunnel_key, column, fix)


def _too_large(subject: str, key: int, column: Row, fix: Fix) -> Fault:
    return fault_of(
        Kind.TUNNEL_KEY, f"{subject} has the tunnel key {key}, which is too large for the VXLAN tunnels", column, fix
    )


def tunnel_overhead(kind: str, endpoint: str) -> int:
    """The bytes that a tunnel adds to an IP packet, including the inner Ethernet header and OVN's Geneve option."""
    return {"geneve": 58, "vxlan": 50}.get(kind, 0) + (20 if ":" in endpoint else 0)


def small_mtu(path: str, device: str, mtu: int, overhead: int = 0) -> tuple[str, str, str]:
    """The sentence, the evidence and the advice if the MTU of a device on a path is too small for the VMs."""
    fits = mtu - overhead
    added = f"the tunnel adds {overhead} bytes, and " if overhead else ""
    return (
        f"packets above {fits} bytes do not fit through {path}",
        f"{added}{device} has the MTU {mtu}",
        f"set the MTU {fits} in the VMs",
    )
