"""Checks that the largest packets of a host's VMs fit through its tunnels and uplinks."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.diagnostics.doctor.node import SOUTHBOUND, Node
from pyovn.diagnostics.doctor.physical import bridge_vlan, mapped_bridges, network_of, uplinks_of, wire_vlan
from pyovn.diagnostics.doctor.routing import tunneled_vms
from pyovn.diagnostics.doctor.system import CannotCheck, Device, Finding
from pyovn.diagnostics.doctor.tunnels import MAX_PEERS, overhead, tunnels, underlay_device
from pyovn.diagnostics.reach.rows import only
from pyovn.diagnostics.why.words import command


class VmMtu(NamedTuple):
    """The MTU of a VM's device; 0 if unknown. A veth pair carries only the packets that fit both of its ends."""

    port: str
    mtu: int
    is_own: bool = False
    """Whether it is the guest's own setting, as in a container's network namespace."""
    doubt: str = ""
    """Why the other end of the veth pair could not be read. `mtu` is then only an upper bound."""


def largest_vm(node: Node) -> VmMtu | None:
    """The VM with the largest MTU, among those that use tunnels."""
    return max(_vm_mtus(node), key=lambda vm: (vm.mtu, not vm.doubt), default=None)


def _vm_mtus(node: Node) -> list[VmMtu]:
    """The known MTUs of the VM ports that use tunnels."""
    ports = (row["logical_port"] for row in tunneled_vms(node))
    return [vm for port in ports if port in node.plugged and (vm := _vm_mtu(node, port)).mtu]


def _vm_mtu(node: Node, port: str) -> VmMtu:
    device, mtu = node.plugged[port]["name"], only(node.plugged[port]["mtu"]) or 0
    if isinstance(end := node.other_end(device), Device):
        return VmMtu(port, min(mtu, end.mtu), "link_netnsid" in node.devices[device])
    return VmMtu(port, mtu, doubt=str(end or ""))


def mtus(node: Node) -> Iterator[Finding]:
    """Check that the VMs' largest packets fit through the tunnels, or through the uplinks of their physical network."""
    yield from _narrow_uplinks(node)
    vms = _vm_mtus(node) if tunnels(node) else []
    if not vms:
        return
    devices = [(tunnel, underlay_device(node, tunnel)) for tunnel in tunnels(node)[:MAX_PEERS]]
    tunnel, device = min(devices, key=lambda each: each[1]["mtu"] - overhead(each[0]))
    fits = device["mtu"] - overhead(tunnel)
    if vm := _too_large(node, vms, fits):
        # ovs-vswitchd gives a bridge the smallest MTU of its ports.
        mtu, uplink = _narrowest_uplink(node, device["ifname"])
        name = uplink if mtu == device["mtu"] else device["ifname"]
        evidence = f"{vm.port} has the MTU {vm.mtu}, the tunnel adds {overhead(tunnel)} bytes, and {name} has the MTU {device['mtu']}"
        yield Finding(f"packets above {fits} bytes do not fit through the tunnels", evidence, _fix(name, vm.mtu + overhead(tunnel), fits))


def _narrow_uplinks(node: Node) -> Iterator[Finding]:
    bridges, by_uplink = mapped_bridges(node), dict[tuple[str, int, str], list[VmMtu]]()
    for row in (row for row in node.bound_ports if row["logical_port"] in node.plugged) if bridges else ():
        for localnet in (each for each in node.localnets.get(row["datapath"], ()) if bridges.get(network_of(each)) in node.bridges):
            bridge = bridges[network_of(localnet)]
            fits, uplink = _narrowest_uplink(node, bridge, bridge_vlan(node, bridge, localnet))
            vms = [_vm_mtu(node, row["logical_port"])] if 0 < fits < (only(node.plugged[row["logical_port"]]["mtu"]) or 0) else []
            by_uplink.setdefault((bridge, fits, uplink), []).extend(vms)
    for (bridge, fits, uplink), vms in by_uplink.items():
        if vm := _too_large(node, vms, fits):
            evidence = f"{vm.port} has the MTU {vm.mtu}, and {uplink} has the MTU {fits}"
            yield Finding(f"packets above {fits} bytes do not fit through the uplink of {bridge}", evidence, _fix(uplink, vm.mtu, fits))


def _narrowest_uplink(node: Node, bridge: str, vlan: int | None = None) -> tuple[int, str]:
    """The smallest MTU among a bridge's uplinks, and that uplink's name; the MTU is 0 if none is known. With `vlan`, only the working
    uplinks that carry it count.
    """
    uplinks = uplinks_of(node, bridge) if bridge in node.bridges else ()
    used = (row for row in uplinks if vlan is None or (only(row["link_state"]) != "down" and wire_vlan(row, vlan) is not None))
    return min(((mtu, row["name"]) for row in used if (mtu := only(row["mtu"]))), default=(0, ""))


def _too_large(node: Node, vms: list[VmMtu], fits: int) -> VmMtu | None:
    """A VM whose packets can exceed `fits` bytes. A guest is taken to follow DHCP, unless its own setting is known."""
    vm = max(vms, key=lambda vm: (vm.mtu > fits, vm.is_own, not vm.doubt, vm.mtu), default=None)
    if vm is None or vm.mtu <= fits:
        return None
    mtu = vm.mtu if vm.is_own else _dhcp_mtu(node, vm.port) or vm.mtu
    if mtu > fits and vm.doubt:
        raise CannotCheck(vm.doubt)
    return vm._replace(mtu=mtu) if mtu > fits else None


def _fix(device: str, needed: int, fits: int) -> str:
    return f"{command('ip', 'link', 'set', device, 'mtu', needed)}  # or set the MTU {fits} in the VMs"


def _dhcp_mtu(node: Node, port: str) -> int:
    """The MTU that DHCP gives a port's guest, or 0 if unknown. It may be smaller than the MTU of the device on the host."""
    try:
        flows = node.rows(SOUTHBOUND, "Logical_Flow", "actions", "tags", [["map", [["in_out_port", port]]]])
    except CannotCheck:
        return 0
    return next((int(found[1]) for flow in flows if (found := re.search(r"put_dhcp_opts\(.*\bmtu = (\d+)", flow["actions"]))), 0)
