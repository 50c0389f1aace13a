"""The output of `ovn-appctl -t ovn-controller evpn/...`."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.controller.binding.local_datapaths import datapath_key
from pyovn.controller.evpn.switches import switch_of
from pyovn.controller.evpn.vteps import IPS, MACS, REACHABLE, UDP_PORTS, VTEPS, binding_behind, binding_of, uuid_of
from pyovn.query import Engine


def _lines(lines: Iterable[str]) -> str:
    return "".join(f"{line}\n" for line in lines)


def remote_vteps(db: Engine) -> str:
    """The remote VTEPs that the routing daemon has added to the kernel's FDB."""
    return _lines(f"IP: {vtep.ip}, port: {port}, vni: {vtep.vni}" for vtep, port in sorted(db.items(UDP_PORTS)))


def vtep_bindings(db: Engine) -> str:
    """The VTEPs with their port keys."""
    return _lines(
        f"UUID: {uuid_of(vtep)}, Remote IP: {vtep.ip}, vni: {vtep.vni}, binding_key: {binding.key:#x}, "
        f"tunnel_ofport: {binding.ofport}, dp_key: {binding.datapath_key}"
        for vtep in sorted(db.items(REACHABLE))
        if (binding := binding_of(db, vtep))
    )


def multicast_groups(db: Engine) -> str:
    """The VTEPs that get broadcasts, by VNI."""
    groups: dict[int, list[str]] = {}
    for vni, vtep in sorted(db.items(VTEPS)):
        groups.setdefault(vni, []).append(vtep.ip)
    return _lines(f"UUID: {uuid_of(vni)}, Remote IPs: {', '.join(ips)}, vni: {vni}" for vni, ips in groups.items())


def macs(db: Engine) -> str:
    """The MAC addresses behind VTEPs."""
    lines = []
    for address in sorted({address for address, _ in db.items(MACS)}):
        binding = binding_behind(db, address)
        if binding:
            where = f"vni: {address.vni}, binding_key: {binding.key:#x}, dp_key: {binding.datapath_key}"
            lines.append(f"UUID: {uuid_of(address)}, MAC: {address.mac}, {where}")
    return _lines(lines)


def ips(db: Engine) -> str:
    """The IP addresses behind VTEPs."""
    return _lines(
        f"UUID: {uuid_of(address)}, VNI: {address.vni}, MAC: {address.mac}, IP: {address.ip}, dp_key: "
        f"{datapath_key(db, switch)}"
        for address in sorted(db.items(IPS))
        if (switch := switch_of(db, address.vni))
    )
