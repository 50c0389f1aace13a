"""Checks of the host's connections to physical networks.

    switch public ── localnet port ── br-int ── patch ports ── br-ex ── eth1 ── physical network physnet

With `ovn-bridge-mappings=physnet:br-ex`, br-ex is the *provider bridge* of physnet, and eth1 is its *uplink*. A missing
mapping or a dead uplink is a fault only if this host needs the network, which `_needed_localnets` decides.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterator
from typing import NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Blank, Fix, chained, command, joined
from pyovn.catalogue.hosts import as_similar_name, mapping_fix, missing_bridge, unmapped
from pyovn.core.listing import counted, some_of
from pyovn.core.management import COMPARE_FLOWS, COMPARISON_S, FLOW_DIFFERENCES
from pyovn.core.value import replace
from pyovn.diagnostics.engine.reach.walk import RESIDENT
from pyovn.diagnostics.model.network.addresses import PortAddress, addresses_in, parse_address
from pyovn.diagnostics.model.network.words import nearest, vsctl
from pyovn.diagnostics.tools.doctor import next_hops
from pyovn.diagnostics.tools.doctor.findings import (
    from_catalogue,
    from_probe,
    host_fault,
    host_note,
)
from pyovn.diagnostics.tools.doctor.host_stack import forwarding_fault
from pyovn.diagnostics.tools.doctor.local_addresses import LocalAddress
from pyovn.diagnostics.tools.doctor.node import CONTROLLER_PROTOCOL, Node
from pyovn.diagnostics.tools.doctor.routing import bridged_redirects, floating_ips, routed_switches
from pyovn.diagnostics.tools.doctor.services import restart
from pyovn.diagnostics.tools.doctor.system import THIS_HOST, CannotCheck, NoAnswer
from pyovn.diagnostics.tools.doctor.tunnels import tunnels
from pyovn.logical.hosts import parse_bridge_mappings
from pyovn.packet.address import format_mac, parse_mac
from pyovn.packet.address_list import parse_mac_mappings
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import ChassisConfig, PortOptions
from pyovn.schemas.vswitch_settings import HostIds, InterfaceOptions

_SINGLE_VLAN_MODES = ("access", "dot1q-tunnel")


class _NeededNetwork(NamedTuple):
    """A logical switch that this host must connect to a physical network."""

    localnets: list[sb.PortBinding]
    reason: str


class _BridgeVlan(NamedTuple):
    bridge: str
    vlan: int
    """0 for untagged frames."""


def mapped_bridges(node: Node) -> dict[str, str]:
    """The bridge of each physical network."""
    return dict(parse_bridge_mappings(HostIds.ovn_bridge_mappings(node.settings)))


def network_of(localnet: sb.PortBinding) -> str:
    """The name of a localnet port's physical network."""
    return str(PortOptions.network_name(localnet.options))


def uplinks_of(node: Node, bridge: str) -> list[vswitch.Interface]:
    """The interfaces by which frames can leave a provider bridge, other than to OVN."""
    to_ovn = {row.name for row in node.bridges.get(node.integration_bridge, ())}
    return [
        row
        for row in node.bridges[bridge]
        if row.type != "internal" and InterfaceOptions.peer(row.options) not in to_ovn
    ]


def wire_vlan(port: vswitch.Port, vlan: int) -> int | None:
    """The VLAN tag with which an uplink sends its bridge's frames of `vlan`: 0 for no tag, and None if its port drops
    them.
    """
    native = port.tag or 0
    trunks = port.trunks
    mode = _vlan_mode(port)
    if vlan == native and mode != "trunk":
        return vlan if mode == "native-tagged" else 0
    if mode in _SINGLE_VLAN_MODES:
        return None
    carries_all_vlans = not trunks
    return vlan if carries_all_vlans or vlan in trunks else None


def _vlan_mode(port: vswitch.Port) -> str:
    return port.vlan_mode or ("access" if port.tag is not None else "trunk")


def bridge_vlan(node: Node, bridge: str, localnet: sb.PortBinding) -> int:
    """The VLAN of a localnet port's frames in the provider bridge: their tag, or else the tag of the patch port by
    which they enter.
    """
    patch = f"patch-{localnet.logical_port}-to-{node.integration_bridge}"
    if localnet.tag:
        return localnet.tag
    for row in node.bridges[bridge]:
        if row.name == patch:
            return node.port_of[patch].tag or 0
    return 0


def has_address(node: Node, bridge: str) -> bool:
    return any(each.device == bridge and each.is_global for each in node.addresses)


def uplinks(node: Node, *, with_underlay: bool = True) -> Iterator[Fault]:
    """Check that each mapped bridge exists and has a live uplink that carries the VLANs in use.

    A bridge with an IP address needs no uplink for untagged frames if the host forwards them. Also check the link that
    the tunnels use, and that no uplink has an IP address.
    """
    yield from _missing_uplinks(node)
    yield from _not_forwarding(node)
    yield from shared_addresses(node)
    if with_underlay:
        yield from _addresses_on_uplinks(node)
        yield from down_underlay(node, skipped=mapped_bridges(node).values())
    yield from _dropped_vlans(node)


def _not_forwarding(node: Node) -> Iterator[Fault]:
    """The findings if this host is the next hop of its own routers or VMs, and does not forward."""
    if not any(has_address(node, bridge) for bridge in mapped_bridges(node).values()):
        return
    hops = set[str]()
    for port, localnets in node.gateway_ports:
        hops.update(str(hop.address) for hop in next_hops.of_router(node, port, localnets))
    hops.update(str(hop.address) for hop in next_hops.of_vms(node))
    for own in node.addresses:
        if own.ip in hops and (fault := forwarding_fault(node, THIS_HOST, own.device, ipv6=own.ipv6)):
            yield from_probe(fault)


def shared_addresses(node: Node) -> Iterator[Fault]:
    """The faults of addresses that both this host and a logical port have on one physical network.

    With the same MAC address, flows can divide the packets between them, as those of ovn-kubernetes do.
    """
    for network, bridge in mapped_bridges(node).items():
        devices = {row.name for row in node.bridges.get(bridge, ())}
        own = [each for each in node.addresses if each.device in devices and each.is_global]
        if not own:
            continue
        localnets = [row for rows in node.localnets.values() for row in rows if network_of(row) == network]
        for localnet in localnets:
            vlan = bridge_vlan(node, bridge, localnet)
            in_vlan = {each.ip: each for each in own if (node.port_of[each.device].tag or 0) == vlan}
            if not in_vlan:
                continue
            for port, address in _logical_addresses(node, localnet.datapath):
                local = in_vlan.get(str(address))
                if local and local.mac != address.mac:
                    yield _shared_address(local, port, address.mac, network)


def _logical_addresses(node: Node, switch: str) -> Iterator[tuple[str, PortAddress]]:
    """The addresses for which the routers and the running VMs of a switch answer, each with the name of its port."""
    ports = node.ports_on([switch])
    routers = node.bindings("logical_port", filter(None, (PortOptions.peer(row.options) for row in ports)))
    seen = set()
    active_ports = [row for row in ports if row.type or row.chassis]
    for row in (*routers, *active_ports):
        entries = tuple(RESIDENT.sub("", text) for text in (*row.mac, *row.nat_addresses))
        for address in addresses_in(entries):
            if address.ip not in seen and row.type not in ("external", "virtual"):
                seen.add(address.ip)
                yield row.logical_port, address


def _shared_address(local: LocalAddress, port: str, mac: int, network: str) -> Fault:
    sentence = f"the device {local.device} has the address {local.ip} of {port}, so they take each other's packets"
    evidence = f"{format_mac(local.mac)} and {format_mac(mac)} both answer for it on the physical network {network}"
    advice = (
        f"if the host is reachable without it, and also in its configuration; or give {port} another address; "
        "then clear that address from the physical router's neighbor cache"
    )
    fix = command("ip", "address", "del", local.with_length, "dev", local.device, advice=advice)
    return replace(host_fault(sentence, evidence, fix), network=network)


def _addresses_on_uplinks(node: Node) -> Iterator[Fault]:
    """The findings for addresses that a card has kept when it joined a provider bridge, which takes all its frames.

    The userspace datapath only reads copies of them.
    """
    in_userspace = {
        row.name for row in node.rows(vswitch.Bridge, "name datapath_type") if row.datapath_type == "netdev"
    }
    mapped = {bridge for bridge in mapped_bridges(node).values() if bridge in node.bridges}
    for bridge in sorted(mapped - in_userspace):
        cards = {row.name for row in uplinks_of(node, bridge)}
        on_bridge = {each.ip for each in node.addresses if each.device == bridge}
        for own in node.addresses:
            if own.device in cards and own.is_global and not own.is_automatic:
                yield _address_on_uplink(own, bridge, is_on_bridge=own.ip in on_bridge)


def _address_on_uplink(own: LocalAddress, bridge: str, *, is_on_bridge: bool) -> Fault:
    card = own.device
    steps = [command("ip", "address", "del", own.with_length, "dev", card)]
    result = "the host may send by that card, and gets no replies there"
    if not is_on_bridge:
        result = "it is unreachable"
        steps.append(command("ip", "address", "add", own.with_length, "dev", bridge))
        steps.append(command("ip", "link", "set", bridge, "up"))
    problem = f"the address {own.with_length} is on {card}, which is an uplink of the bridge {bridge}, so {result}"
    evidence = f"the switch takes all frames of {card}; only the device {bridge} passes them to this host"
    advice = f"then add the routes of {card} to {bridge}, and change the host's network configuration"
    return host_fault(problem, evidence, chained(*steps, advice=advice))


def _dropped_vlans(node: Node) -> Iterator[Fault]:
    """The findings for the VLANs that this host needs, and that no uplink of their bridge carries."""
    bridge_of_network = {}
    ports = []
    for network, bridge in mapped_bridges(node).items():
        if bridge in node.bridges and uplinks_of(node, bridge):
            bridge_of_network[network] = bridge
            ports += [node.port_of[row.name] for row in uplinks_of(node, bridge)]
    if all(port.tag is None and not port.trunks for port in ports):
        return

    def dropped(localnets: list[sb.PortBinding]) -> Iterator[_BridgeVlan]:
        for localnet in localnets:
            if network_of(localnet) in bridge_of_network:
                bridge = bridge_of_network[network_of(localnet)]
                vlan = bridge_vlan(node, bridge, localnet)
                if not _carries_vlan(node, bridge, vlan):
                    yield _BridgeVlan(bridge, vlan)

    reasons: dict[_BridgeVlan, str] = {}
    for needed in _needed_localnets(node, lambda localnets: any(dropped(localnets))):
        for bridge_and_vlan in dropped(needed.localnets):
            reasons.setdefault(bridge_and_vlan, needed.reason)

    for (bridge, vlan), reason in reasons.items():
        port = node.port_of[uplinks_of(node, bridge)[0].name]
        if _vlan_mode(port) in _SINGLE_VLAN_MODES:
            setting = f"tag={port.tag or 0}"
            fix = vsctl("clear", "Port", port.name, "tag", "vlan_mode")
        else:
            setting = "trunks=" + ",".join(map(str, sorted(port.trunks)))
            fix = vsctl("add", "Port", port.name, "trunks", str(vlan))
        frames = f"VLAN {vlan}" if vlan else "untagged frames"
        problem = f"the uplink of the bridge {bridge} does not carry {frames}"
        yield host_fault(problem, f"{port.name} has {setting}, and this host needs that network: {reason}", fix)


def _carries_vlan(node: Node, bridge: str, vlan: int) -> bool:
    """Whether frames of a VLAN can leave a bridge: by an uplink, or if they are untagged, by the host's own stack."""
    for row in uplinks_of(node, bridge):
        if wire_vlan(node.port_of[row.name], vlan) is not None:
            return True
    return vlan == 0 and has_address(node, bridge)


def _missing_uplinks(node: Node) -> Iterator[Fault]:
    for network, bridge in mapped_bridges(node).items():
        if bridge not in node.bridges:
            fault = missing_bridge(node.configured, network)
            unused = sorted(node.bridges.keys() - {node.integration_bridge, *mapped_bridges(node).values()})
            if similar := nearest(bridge, unused, 0.8):
                corrected = mapped_bridges(node) | {network: as_similar_name(similar[0], "BRIDGE")}
                fault = replace(fault, remedy=(mapping_fix("", corrected),))
            yield from_catalogue(fault, f"the bridges are {some_of(sorted(node.bridges))}")
            continue

        findings = list(_down_uplinks(node, bridge))
        if not uplinks_of(node, bridge) and not has_address(node, bridge):
            problem = f"the bridge {bridge} has no uplink to the physical network {network}"
            interfaces = sorted(row.name for row in node.bridges[bridge])
            findings = [host_fault(problem, f"its interfaces are {some_of(interfaces)}", _add_uplink(node, bridge))]
        for finding in findings:
            if _may_need(node, network, bridge):
                yield finding
            else:
                sentence = f"{finding.sentence}, but this host does not need that network now"
                yield replace(finding, sentence=sentence, is_warning=True)


def _add_uplink(node: Node, bridge: str) -> Fix:
    """The command that gives a bridge an uplink.

    It names a device only if the host has exactly one spare network card with a link.
    """
    # A card with a VLAN device is named in that device's `link`.
    taken = {device.get("link") for device in node.devices.values()}
    for interfaces in node.bridges.values():
        taken.update(row.name for row in interfaces)
    spare = []
    for name, device in node.devices.items():
        is_used = name in taken or "master" in device or has_address(node, name)
        if not is_used and "LOWER_UP" in device["flags"] and node.system.exists(f"/sys/class/net/{name}/device"):
            spare.append(name)
    if len(spare) != 1:
        return vsctl("add-port", bridge, Blank("DEVICE"))
    return vsctl(
        "add-port",
        bridge,
        spare[0],
        advice="the only unused network card with a link; check that it is on that network",
    )


def _may_need(node: Node, network: str, bridge: str) -> bool:
    """Whether the host may use a provider bridge: for its own addresses, for its ports, or as a standby gateway."""

    def is_on_network(localnets: list[sb.PortBinding]) -> bool:
        return network in map(network_of, localnets)

    devices = [bridge, *(row.name for row in node.bridges[bridge])]
    if any(has_address(node, name) for name in devices):
        return True
    try:
        is_bound = any(row.type in ("l2gateway", "external") for row in node.bound_ports)
        return (
            is_bound
            or any(_needed_localnets(node, is_on_network))
            or any(is_on_network(rows) for _, rows in node.standby_ports)
        )
    except CannotCheck:
        # The dead uplink may be the reason why the southbound database does not answer.
        return True


def has_live_uplink(node: Node, bridge: str) -> bool:
    """Whether a provider bridge exists, and has an uplink that is up.

    Without uplinks, an address from which the host routes is enough.
    """
    if bridge not in node.bridges:
        return False
    if not uplinks_of(node, bridge):
        return has_address(node, bridge)
    return not any(_down_uplinks(node, bridge))


def _down_uplinks(node: Node, bridge: str) -> Iterator[Fault]:
    links = uplinks_of(node, bridge)
    if links and all(row.error or row.link_state == "down" for row in links):
        yield _device_is_down(node, f"the uplink of the bridge {bridge} is down", links[0].name, links[0].error)


def _device_is_down(node: Node, problem: str, device: str, error: str | None = None) -> Fault:
    if "UP" in node.devices.get(device, {}).get("flags", ()) and not error:
        return host_fault(
            problem,
            f"{device} has no carrier",
            command("ethtool", device, advice="and check its cable and the physical switch"),
        )
    return host_fault(
        problem, error or f"the link_state of {device} is down", command("ip", "link", "set", device, "up")
    )


def down_underlay(node: Node, *, skipped: Collection[str] = ()) -> Iterator[Fault]:
    """The finding if the device with a tunnel endpoint is down, or is a bridge whose uplinks are, unless that bridge is
    `skipped`.
    """
    for name, address in underlay_addresses(node):
        flags = node.devices[name]["flags"]
        if "UP" not in flags or ("NO-CARRIER" in flags and name not in node.bridges):
            yield _device_is_down(node, f"the device of the tunnel endpoint {address} is down", name)
        elif name in node.bridges and name not in skipped:
            yield from _down_uplinks(node, name)


def underlay_addresses(node: Node) -> Iterator[tuple[str, str]]:
    """Each device that has a tunnel endpoint, with that address, if there are tunnels."""
    endpoints = set(map(parse_address, HostIds.ovn_encap_ip(node.settings).replace(" ", "").split(",")))
    if tunnels(node):
        yield from ((each.device, each.ip) for each in node.addresses if parse_address(each.ip) in endpoints)


def flows(node: Node, *, with_comparison: bool = True) -> Iterator[Fault]:
    """Check that the integration bridge and the provider bridges have OpenFlow flows.

    With pyovn's `ovn-controller`, also check that the integration bridge has exactly the flows of that daemon.
    """
    _ = node.switch_version
    for bridge in sorted({node.integration_bridge, *mapped_bridges(node).values()} & node.bridges.keys()):
        output = node.system.run(*node.ofctl(bridge), "dump-aggregate", bridge, "table=0")
        is_provider = bridge != node.integration_bridge
        if "flow_count=0" in output.split() and (is_provider or (node.plugged and not node.locks_out_controller)):
            add_flow = command(
                *node.ofctl(bridge),
                "add-flow",
                bridge,
                "priority=0,actions=NORMAL",
                advice="unless a controller manages it",
            )
            fix = add_flow if is_provider else restart("controller")
            yield host_fault(f"the bridge {bridge} has no flows, so it drops all packets", "its table 0 is empty", fix)
        elif with_comparison and not is_provider:
            yield from _different_flows(node, bridge)
        elif "flow_count=1" in output.split() and is_provider:
            for port in _sharing_mac(node, bridge):
                problem = f"the bridge {bridge} lacks the flows that divide packets between the host and {port}"
                evidence = "both have the same MAC address, and table 0 has only one flow"
                yield host_fault(
                    problem,
                    evidence,
                    command(
                        "kubectl",
                        "-n",
                        Blank("NAMESPACE"),
                        "delete",
                        "pod",
                        Blank("OVNKUBE_NODE_POD"),
                        advice="or restart what manages the bridge",
                    ),
                )


def _different_flows(node: Node, bridge: str) -> Iterator[Fault]:
    try:
        node.system.ask("ovn-controller", COMPARE_FLOWS)
    except NoAnswer:
        raise
    except CannotCheck:
        # Upstream's ovn-controller lacks the command.
        return
    reply = node.settled(
        lambda: node.system.ask("ovn-controller", FLOW_DIFFERENCES).strip(), bool, COMPARISON_S, step_s=0.05
    )
    if not reply:
        raise CannotCheck("ovn-controller has not finished comparing the flows")
    if "error" in (result := json.loads(reply)):
        raise CannotCheck(result["error"])
    fix = command(
        "ovn-appctl",
        "-t",
        "ovn-controller",
        "recompute",
        advice="if the switch refuses the flows, the daemon's log has the reason",
    )
    if difference := result.get("missing"):
        yield host_fault(
            f"{bridge} lacks {counted(difference['count'], 'flow')} of ovn-controller",
            f"the first is `{difference['expected']}`",
            fix,
        )
    if difference := result.get("modified"):
        evidence = f"the first is `{difference['found']}`, and should be `{difference['expected']}`"
        yield host_fault(f"{bridge} has {counted(difference['count'], 'modified flow')}", evidence, fix)
    if difference := result.get("added"):
        fix = command(
            "ovs-ofctl",
            "-O",
            CONTROLLER_PROTOCOL,
            "--strict",
            "del-flows",
            bridge,
            difference["match"],
            advice="unless it is wanted",
        )
        yield host_note(
            f"{bridge} has {counted(difference['count'], 'flow')} of another program",
            f"the first is `{difference['found']}`",
            fix,
        )


def _sharing_mac(node: Node, bridge: str) -> Iterator[str]:
    """The ports of gateway routers that have the MAC address of their provider bridge, as in ovn-kubernetes."""
    own = node.devices.get(bridge, {}).get("address")
    for row, localnets in node.gateway_ports:
        is_on_bridge = any(mapped_bridges(node).get(network_of(localnet)) == bridge for localnet in localnets)
        # An entry of the column `mac` is a MAC address, followed by IP addresses.
        has_same_mac = any(entry.lower().split()[:1] == [own] for entry in row.mac)
        if row.type == "l3gateway" and is_on_bridge and has_same_mac:
            yield row.logical_port


def mappings(node: Node) -> Iterator[Fault]:
    """Check that the host has a bridge for each physical network that its gateways, floating IPs and VMs need, and a
    MAC address where its routers need one. Of a switch with several localnet ports, it needs only one network.
    """
    mapped = mapped_bridges(node)

    def is_unmapped(localnets: list[sb.PortBinding]) -> bool:
        return not any(network_of(row) in mapped for row in localnets)

    reported = set()
    for localnets, reason in _needed_localnets(node, is_unmapped):
        port_of_network = {network_of(row): row.logical_port for row in localnets}
        networks = frozenset(port_of_network)
        if networks in reported:
            continue
        if fault := unmapped(node.configured, port_of_network, node.all_chassis, _unused_mappings(node)):
            reported.add(networks)
            yield from_catalogue(fault, reason)
    yield from _missing_chassis_macs(node)


def _unused_mappings(node: Node) -> list[str]:
    """The physical networks that this host maps, and that no localnet port names."""
    unused = set(mapped_bridges(node))
    for localnets in node.localnets.values():
        unused.difference_update(map(network_of, localnets))
    return sorted(unused)


def _missing_chassis_macs(node: Node) -> Iterator[Fault]:
    """Without a MAC address of its own, a host sends from a router's, which the physical network should know only at
    the gateway.
    """
    pairs, _ = parse_mac_mappings(HostIds.ovn_chassis_mac_mappings(node.settings))
    macs = {network: format_mac(mac) for network, mac in pairs}
    lacking = {switch: network for switch, network in _mapped_switches(node).items() if network not in macs}

    # For each network on which the host needs an address, the reason.
    missing = {lacking[switch]: reason for switch, reason in bridged_redirects(node, lacking)}
    for link, reason in routed_switches(node, lacking):
        if link.receiver and node.is_elsewhere(link.receiver):
            network = lacking[link.switch]
            missing.setdefault(network, f"{reason}, and that router port has reside-on-redirect-chassis")

    setting = vsctl("set", "Open_vSwitch", ".", _with_new_macs(macs, missing))
    for network, reason in missing.items():
        # The bridge has learned the router's address from those frames, and would keep dropping the ones that are sent
        # to it.
        flush = command("ovs-appctl", "fdb/flush", mapped_bridges(node)[network])
        fix = chained(setting, flush, advice="with an unused unicast address")
        evidence = (
            f"{reason}; a learning switch then sends the frames for the router's MAC address to this host, and not "
            "to the gateway"
        )
        yield host_fault(f"this host has no MAC address of its own on the physical network {network}", evidence, fix)
    yield from _moving_macs(node, macs, missing)


def _with_new_macs(macs: dict[str, str], networks: Collection[str]) -> str:
    """The setting with the host's present `macs`, and with a placeholder for each of the `networks`."""
    wanted = macs | dict.fromkeys(networks, Blank("MAC"))
    entries = [f"{network}:" + mac for network, mac in wanted.items()]
    return "external_ids:ovn-chassis-mac-mappings=" + joined(",", entries)


def _moving_macs(node: Node, macs: dict[str, str], reported: Collection[str]) -> Iterator[Fault]:
    """Notes for the physical networks to which this host routes from a MAC address that other hosts use too.

    `macs` has the host's own address on each network. The networks in `reported` have a finding already.
    """
    network_of_switch = {}
    problems = {}
    for switch, network in _mapped_switches(node).items():
        if network not in reported:
            network_of_switch[switch] = network
            if network not in macs:
                problems[network] = "this host has no MAC address of its own"
    for host in node.all_chassis:
        pairs, _ = parse_mac_mappings(ChassisConfig.ovn_chassis_mac_mappings(host.other_config))
        for network, mac in pairs:
            if host.uuid != node.chassis.uuid and macs.get(network) == format_mac(mac):
                problems[network] = f"{host.title} has the same MAC address as this host"

    affected = [switch for switch, network in network_of_switch.items() if network in problems]
    reasons = {}
    for link, reason in routed_switches(node, affected):
        if not link.receiver:
            reasons[network_of_switch[link.switch]] = reason

    for network, reason in reasons.items():
        setting = _with_new_macs(macs, [network])
        fix = vsctl("set", "Open_vSwitch", ".", setting, advice="with an unused unicast address")
        evidence = f"{reason}; physical switches then see one address move between ports, and some block it"
        yield host_note(f"{problems[network]} on the physical network {network}", evidence, fix)


def _mapped_switches(node: Node) -> dict[str, str]:
    """The logical switches that this host bridges to a physical network, each with that network."""
    mapped = mapped_bridges(node)
    networks = {}
    for switch, localnets in node.localnets.items():
        for localnet in localnets:
            if network_of(localnet) in mapped:
                networks[switch] = network_of(localnet)
    return networks


def _needed_localnets(node: Node, is_cut_off: Callable[[list[sb.PortBinding]], bool]) -> Iterator[_NeededNetwork]:
    """The logical switches that this host needs on a physical network, although `is_cut_off` holds for their localnet
    ports. A switch comes once for each reason.
    """
    for port, localnets in node.gateway_ports:
        if is_cut_off(localnets):
            yield _NeededNetwork(localnets, f"it is the gateway of {port.logical_port}")

    cut_off = {switch: localnets for switch, localnets in node.localnets.items() if is_cut_off(localnets)}
    vms = [row for row in node.bound_ports if not row.type]
    # Require only networks that some host maps. If no host maps a logical switch's network, its VMs use the tunnels.
    mapped_anywhere = {network for host in node.all_chassis for network in host.mappings}
    for vm in vms:
        localnets = cut_off.get(vm.datapath, [])
        if any(network_of(row) in mapped_anywhere for row in localnets):
            yield _NeededNetwork(localnets, f"the switch of {vm.logical_port} is on that network")

    for switch, reason in floating_ips(node, cut_off):
        yield _NeededNetwork(cut_off[switch], reason)
    for switch, reason in bridged_redirects(node, cut_off):
        yield _NeededNetwork(cut_off[switch], reason)
    # A host that does not map a switch's network sends the packets that it routes there through tunnels.
    for link, reason in routed_switches(node, cut_off.keys() & _mapped_switches(node)):
        yield _NeededNetwork(cut_off[link.switch], reason)


def mac_bindings(node: Node) -> Iterator[Fault]:
    """Check that routers have the right MAC addresses for the floating IPs and VMs of their physical networks."""
    switches: list[str] = []
    if node.is_central:
        switches += node.localnets
    else:
        for _, localnets in node.gateway_ports:
            switches += [row.datapath for row in localnets]
    ports = node.ports_on(switches)

    macs_by_switch_and_ip: dict[tuple[str, str], set[int]] = {}
    own_ips_of_router_port: dict[str, set[str]] = {}
    for row in ports:
        # Another VM may hold the addresses of a virtual port or an unbound one, with its own MAC address.
        is_unbound_vm = not row.type and not row.chassis
        if row.type == "virtual" or is_unbound_vm:
            continue
        entries = tuple(RESIDENT.sub("", text) for text in (*row.nat_addresses, *row.mac))
        for address in addresses_in(entries):
            macs_by_switch_and_ip.setdefault((row.datapath, str(address)), set()).add(address.mac)
            own_ips_of_router_port.setdefault(PortOptions.peer(row.options), set()).add(str(address))
    if not macs_by_switch_and_ip:
        return

    switch_of_router_port = {PortOptions.peer(row.options): row.datapath for row in ports}
    for learned in node.rows(sb.MACBinding, "logical_port ip mac"):
        ip = str(parse_address(learned.ip))
        # A router never looks up its own addresses, so a binding for one of them is harmless.
        if ip in own_ips_of_router_port.get(learned.logical_port, ()):
            continue
        switch = switch_of_router_port.get(learned.logical_port, "")
        macs = macs_by_switch_and_ip.get((switch, ip))
        if macs and parse_mac(learned.mac) not in macs:
            yield stale(learned, f"the southbound database gives that address to {format_mac(min(macs))}")


def stale(binding: sb.MACBinding, evidence: str) -> Fault:
    """The finding for a MAC binding with a wrong address."""
    problem = f"the MAC binding of {binding.logical_port} for {binding.ip} is stale: it has {binding.mac}"
    return host_fault(
        problem, evidence, command("ovn-sbctl", "destroy", "MAC_Binding", binding.uuid), binding.logical_port
    )
