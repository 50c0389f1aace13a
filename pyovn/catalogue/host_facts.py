"""The facts that a host publishes about its faults, and the fix for each.

A host is less trusted than the administrator who runs a fix. So a fact has only values, and the reader chooses the
program and its other words. A fix either changes the reporting host, or has a blank.

The names of the classes and of their fields are stored in the southbound database, so they must not change.
"""

from __future__ import annotations

from typing import Annotated, Literal, assert_never

from msgspec import Meta, Struct

from pyovn.catalogue.entries import with_member
from pyovn.catalogue.fix import Blank, Fix, command, joined, nbctl, setting_fix
from pyovn.catalogue.ports import interface_fix, request_fix
from pyovn.catalogue.releases import NORTHD_UPGRADE_FIX
from pyovn.core.management import GATEWAY_STATUS
from pyovn.schemas.nb_settings import SwitchConfig
from pyovn.schemas.vswitch_settings import HostIds, InterfaceIds

Text = Annotated[str, Meta(pattern=r"\A[^\x00-\x1f]*\Z")]
Name = Annotated[str, Meta(pattern=r"\A(?!-)[^\x00-\x1f]+\Z")]
"""A whole word of a command. It cannot be an option, or the `--` that begins another command."""
IpsecFile = Literal["certificate", "private_key", "ca_cert"]

EVPN_DEVICES = (
    SwitchConfig.dynamic_routing_bridge_ifname,
    SwitchConfig.dynamic_routing_vxlan_ifname,
    SwitchConfig.dynamic_routing_advertise_ifname,
)
_VALID_ENTRY: dict[str, str] = {
    HostIds.ovn_encap_type: "geneve",
    HostIds.ovn_encap_ip: Blank("ADDRESS"),
    HostIds.ovn_evpn_vxlan_ports: Blank("PORT"),
    HostIds.ovn_evpn_local_ip: Blank("ADDRESS"),
    HostIds.ovn_bridge_mappings: Blank("NETWORK") + ":" + Blank("BRIDGE"),
    HostIds.ovn_uplink_probe: Blank("NETWORK") + ":" + Blank("ADDRESS"),
}
"""The settings that are lists, each with the replacement for a wrong entry."""


class _Fact(Struct, frozen=True, tag=True, tag_field="fact"):
    pass


class NoEndpoint(_Fact, frozen=True):
    """The host has no tunnel type or no tunnel address."""


class ForeignDefaultEndpoint(_Fact, frozen=True):
    """`ovn-encap-ip-default` is not one of the host's tunnel addresses."""


class NoCommonTunnelType(_Fact, frozen=True):
    types: tuple[Text, ...]


class WrongEntry(_Fact, frozen=True):
    """One of the entries of a setting is invalid, or belongs to another host."""

    key: str
    entries: tuple[Text, ...]
    wrong: Text

    def __post_init__(self) -> None:
        if self.key not in _VALID_ENTRY:
            raise ValueError(f"{self.key} is not a list")


class IgnoredSetting(_Fact, frozen=True):
    key: Name


class OldNorthd(_Fact, frozen=True):
    """ovn-northd is too old for the host."""


class PinnedVersion(_Fact, frozen=True):
    """The host waits for an ovn-northd of its own version."""


class MissingIpsecFiles(_Fact, frozen=True):
    keys: Annotated[tuple[IpsecFile, ...], Meta(min_length=1)]


class StoppedIpsecMonitor(_Fact, frozen=True):
    pass


class ExpiringCertificate(_Fact, frozen=True):
    pass


class SharedVni(_Fact, frozen=True):
    switch: Name


class MissingEvpnDevice(_Fact, frozen=True):
    switch: Name
    key: str

    def __post_init__(self) -> None:
        if self.key not in EVPN_DEVICES:
            raise ValueError(f"{self.key} names no device")


class MissingEvpnAddress(_Fact, frozen=True):
    addresses: tuple[Text, ...]


class MissingEvpnPort(_Fact, frozen=True):
    ports: tuple[Text, ...]
    missing: Annotated[int, Meta(ge=0, le=0xFFFF)]


class MissingBridge(_Fact, frozen=True):
    bridge: Name


class UnmappedNetwork(_Fact, frozen=True):
    mappings: tuple[Text, ...]
    network: Text


class UnnamedNetwork(_Fact, frozen=True):
    """A localnet or l2gateway port has no `network_name`."""

    port: Name


class WrongInterfaceVersion(_Fact, frozen=True):
    interface: Name
    wanted: Text


class DisputedPort(_Fact, frozen=True):
    """The host has an interface for a port that is requested or plugged in elsewhere."""

    port: Name


class BfdWithoutTunnels(_Fact, frozen=True):
    """An HA chassis group needs BFD, but the host has flow-based tunnels."""


class DrainedGateway(_Fact, frozen=True):
    pass


class BlockedDrain(_Fact, frozen=True):
    """A drained gateway keeps its ports."""


class LostCarrier(_Fact, frozen=True):
    """A physical network of a gateway has no carrier."""

    card: Name | None
    """One of the cards of its bridge; None if the bridge is missing."""


class SilentNextHop(_Fact, frozen=True):
    """A next hop in `ovn-uplink-probe` does not answer."""


class RecoveringUplink(_Fact, frozen=True):
    """A gateway yields until its uplinks are stable."""


class AwaitedCopies(_Fact, frozen=True):
    """A gateway yields until it has heard from the others, and has copies of its routers' connections."""


class StandbyWithoutCopies(_Fact, frozen=True):
    """A gateway copies connections, but its next gateway does not."""


class MissingCopies(_Fact, frozen=True):
    """The table of a gateway's next gateway lacks copies of connections."""


class SharedChassisName(_Fact, frozen=True):
    pass


class SharedRoutingTable(_Fact, frozen=True):
    pass


HostFact = (
    NoEndpoint
    | ForeignDefaultEndpoint
    | NoCommonTunnelType
    | WrongEntry
    | IgnoredSetting
    | OldNorthd
    | PinnedVersion
    | MissingIpsecFiles
    | StoppedIpsecMonitor
    | ExpiringCertificate
    | SharedVni
    | MissingEvpnDevice
    | MissingEvpnAddress
    | MissingEvpnPort
    | MissingBridge
    | UnmappedNetwork
    | UnnamedNetwork
    | WrongInterfaceVersion
    | DisputedPort
    | BfdWithoutTunnels
    | DrainedGateway
    | BlockedDrain
    | LostCarrier
    | SilentNextHop
    | RecoveringUplink
    | AwaitedCopies
    | StandbyWithoutCopies
    | MissingCopies
    | SharedChassisName
    | SharedRoutingTable
)


def is_expected(fact: HostFact | None) -> bool:
    """Whether a state is intended, or ends by itself."""
    return isinstance(fact, DrainedGateway | RecoveringUplink | AwaitedCopies)


def fix_for(fact: HostFact) -> Fix:
    """The fix as a user on the reporting host would run it."""
    match fact:
        case NoEndpoint():
            return command("ovn-ctl", "join", "--encap-ip=" + Blank("ADDRESS"))
        case ForeignDefaultEndpoint():
            return _setting(HostIds.ovn_encap_ip_default, Blank("ADDRESS"))
        case NoCommonTunnelType(types):
            return _setting(HostIds.ovn_encap_type, *types, Blank("TYPE"))
        case WrongEntry(key, entries, wrong):
            return _setting(key, with_member(entries, _VALID_ENTRY[key], instead_of=wrong))
        case IgnoredSetting(key):
            return _setting(key)
        case OldNorthd():
            return NORTHD_UPGRADE_FIX
        case PinnedVersion():
            return _setting(HostIds.ovn_match_northd_version, "false")
        case MissingIpsecFiles(keys):
            settings = [f"other_config:{key}=" + Blank(key.upper()) for key in keys]
            return command("ovs-vsctl", "set", "Open_vSwitch", ".", *settings)
        case StoppedIpsecMonitor():
            return command("systemctl", "start", "openvswitch-ipsec")
        case ExpiringCertificate():
            return command("ovn-ctl", "renew-host", advice="after this on the central node: ovn-ctl renew-central")
        case SharedVni(switch):
            return nbctl("set", "Logical_Switch", switch, "other_config:dynamic-routing-vni=" + Blank("VNI"))
        case MissingEvpnDevice(switch, key):
            return nbctl("set", "Logical_Switch", switch, f"other_config:{key}=" + Blank("DEVICE"))
        case MissingEvpnAddress(addresses):
            return _setting(HostIds.ovn_evpn_local_ip, *addresses, Blank("ADDRESS"))
        case MissingEvpnPort(ports, missing):
            return _setting(HostIds.ovn_evpn_vxlan_ports, *ports, str(missing))
        case MissingBridge(bridge):
            return command("ovs-vsctl", "add-br", bridge)
        case UnmappedNetwork(mappings, network):
            return _setting(HostIds.ovn_bridge_mappings, *mappings, f"{network}:" + Blank("BRIDGE"))
        case UnnamedNetwork(port):
            return nbctl("set", "Logical_Switch_Port", port, "options:network_name=" + Blank("NETWORK"))
        case WrongInterfaceVersion(interface, wanted):
            return interface_fix(interface, {InterfaceIds.iface_id_ver: wanted})
        case DisputedPort(port):
            return request_fix(port, Blank("CHASSIS"))
        case BfdWithoutTunnels():
            return _setting(HostIds.ovn_enable_flow_based_tunnels, "false")
        case DrainedGateway():
            return command("pyovn", "undrain", advice="when the maintenance is over")
        case BlockedDrain():
            return command("pyovn", "drain", advice="it lists the ports that cannot move")
        case LostCarrier(card):
            if card is None:
                return command("ovs-vsctl", "list-br", advice="the network's bridge is missing")
            return command("ip", "link", "show", "dev", card, advice="and check its cable and the physical switch")
        case RecoveringUplink() | AwaitedCopies():
            return command("ovn-appctl", "-t", "ovn-controller", GATEWAY_STATUS, advice="the gateway returns by itself")
        case SilentNextHop():
            return command("pyovn", "doctor", "--probe", advice="it tests the next hops")
        case SharedChassisName():
            advice = "on that machine, which claims no ports; if it is gone, restart ovn-controller on the first one"
            return command("pyovn", "doctor", advice=advice)
        case SharedRoutingTable():
            return nbctl("set", "Logical_Router", Blank("ROUTER"), "options:dynamic-routing-vrf-id=" + Blank("TABLE"))
        case MissingCopies():
            advice = "it counts them; enlarge that gateway's table with dpctl/ct-set-maxconns or nf_conntrack_max"
            return command("ovn-appctl", "-t", "ovn-controller", GATEWAY_STATUS, advice=advice)
        case StandbyWithoutCopies():
            advice = "on each gateway; all need pyovn's ovn-controller and ovn-copy-connections"
            return command("ovn-appctl", "-t", "ovn-controller", GATEWAY_STATUS, advice=advice)
        case _:
            assert_never(fact)


def _setting(key: str, *entries: str) -> Fix:
    return setting_fix("", key, joined(",", entries))
