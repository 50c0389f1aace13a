"""OpenFlow flows for packets from and to other VTEPs of an Ethernet VPN."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.addresses import ip_number
from pyovn.controller.evpn.switches import config_of, local_address, switch_of
from pyovn.controller.evpn.vteps import VTEPS, Binding, IpAddress, MacAddress, Vtep, binding_behind, binding_of, uuid_of
from pyovn.controller.physical.neighbors import neighbor_rules, routers_of
from pyovn.controller.rule import Rule, cookie_of, put, resubmit
from pyovn.controller.tables import FLAGS, INPORT, OUTPORT, LogicalFlag, OFTable
from pyovn.openflow import ports
from pyovn.openflow.action import DELETE_LEARNED, Actions, Learn, LearnLoad, LearnMatch, Output
from pyovn.openflow.fields import whole
from pyovn.openflow.match import Match
from pyovn.packet.address import parse_mac
from pyovn.query import Engine
from pyovn.schemas.nb_settings import SwitchConfig

REMOTE_OUTPORT = "reg1"
"""The register in which `get_remote_fdb` stores the port key of the VTEP."""
BROADCASTS = (0x8000, 0x8001, 0x8004)
"""The port keys of the multicast groups `_MC_flood`, `_MC_unknown` and `_MC_flood_l2`."""
FIRST_CHOICE, LAST_CHOICE = 200, 20
"""Flow priorities for neighbors behind VTEPs: above or below the MAC bindings that routers learn themselves."""


def _ends(db: Engine, vtep: Vtep) -> tuple[int, int] | None:
    """The tunnel's local and remote address; None if this host has no local address for the VTEP."""
    ours = local_address(db, vtep.vni, vtep.version)
    theirs = ip_number(vtep.ip)
    return (ours, theirs[1]) if ours is not None and theirs else None


def _fields(version: int) -> tuple[str, str]:
    """The names of the tunnel source and destination fields for an IP version."""
    return ("tun_src", "tun_dst") if version == 4 else ("tun_ipv6_src", "tun_ipv6_dst")


def vtep_rules(db: Engine, vtep: Vtep) -> Iterator[Rule]:
    """The flows for packets from and to a VTEP, and for learning MAC addresses behind it."""
    binding = binding_of(db, vtep)
    ends = _ends(db, vtep)
    if binding is None or ends is None:
        return
    source, destination = _fields(vtep.version)
    ours, theirs = ends
    cookie = cookie_of(uuid_of(vtep))
    arriving = Match.of({"in_port": binding.ofport, "tun_id": vtep.vni, source: theirs, destination: ours})
    set_inport = (put("metadata", binding.datapath_key, 0xFFFFFFFF), put(INPORT, binding.key))
    entry = (*set_inport, resubmit(OFTable.LEARN_REMOTE_FDB), resubmit(OFTable.INGRESS))
    yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 1050, arriving, entry, cookie)
    leaving = Match.of({"metadata": binding.datapath_key, OUTPORT: binding.key})
    encapsulate = (put(source, ours), put(destination, theirs), put("tun_id", vtep.vni, 0xFFFFFF))
    yield Rule(OFTable.REMOTE_VTEP_OUTPUT, 50, leaving, (*encapsulate, Output(binding.ofport)), cookie)
    # Clear the input port, so that ovs-vswitchd can send packets back through the tunnel that they came from.
    back = leaving.with_fields({FLAGS: (int(LogicalFlag.ALLOW_LOOPBACK), int(LogicalFlag.ALLOW_LOOPBACK))})
    yield Rule(
        OFTable.REMOTE_VTEP_OUTPUT, 55, back, (*encapsulate, put("in_port", ports.NONE), Output(binding.ofport)), cookie
    )
    arrived = Match.of({"metadata": binding.datapath_key, INPORT: binding.key})
    yield Rule(OFTable.LEARN_REMOTE_FDB, 100, arrived, (_learn(binding, cookie),), cookie)


def _learn(binding: Binding, cookie: int) -> Learn:
    """The `learn` action that adds a flow for the source MAC address, in the form that `mac_rules` uses."""
    specs = (
        LearnMatch(whole("metadata"), whole("metadata")),
        LearnMatch(whole("eth_src"), whole("eth_dst")),
        LearnLoad(whole(INPORT), whole(REMOTE_OUTPORT)),
    )
    return Learn(OFTable.GET_REMOTE_FDB, specs, 150, hard_timeout=binding.age_s, cookie=cookie, flags=DELETE_LEARNED)


def broadcast_rules(db: Engine, vni: int) -> Iterator[Rule]:
    """The flows that send a copy of each broadcast to every VTEP."""
    copies: dict[int, Actions] = {4: (), 6: ()}
    keys = set()
    for vtep in VTEPS(db, vni):
        binding = binding_of(db, vtep)
        ends = _ends(db, vtep)
        if binding is not None and ends is not None:
            source, destination = _fields(vtep.version)
            first = () if copies[vtep.version] else (put(source, ends[0]),)
            copies[vtep.version] += (*first, put(destination, ends[1]), Output(binding.ofport))
            keys.add(binding.datapath_key)
    # Clear the IPv4 tunnel addresses before the IPv6 copies, because they would take precedence.
    between = (put("tun_src", 0), put("tun_dst", 0)) if copies[4] and copies[6] else ()
    actions = (put("tun_id", vni, 0xFFFFFF), *copies[4], *between, *copies[6], resubmit(OFTable.LOCAL_OUTPUT))
    for key in keys:
        for group in BROADCASTS:
            there = Match.of({"metadata": key, OUTPORT: group})
            yield Rule(OFTable.REMOTE_VTEP_OUTPUT, 50, there, actions, cookie_of(uuid_of(vni)))


def mac_rules(db: Engine, address: MacAddress) -> Iterator[Rule]:
    """The flows for a remote MAC address that the routing daemon has reported.

    One of them keeps the address from being learned from packets.
    """
    binding = binding_behind(db, address)
    mac = parse_mac(address.mac)
    cookie = cookie_of(uuid_of(address))
    if binding is None or mac is None:
        return
    there = Match.of({"metadata": binding.datapath_key, "eth_dst": mac})
    yield Rule(OFTable.GET_REMOTE_FDB, 150, there, (put(REMOTE_OUTPORT, binding.key),), cookie)
    back = Match.of({"metadata": binding.datapath_key, INPORT: binding.key, "eth_src": mac})
    yield Rule(OFTable.LEARN_REMOTE_FDB, 150, back, (), cookie)


def ip_rules(db: Engine, address: IpAddress) -> Iterator[Rule]:
    """The flows that let the routers attached to the logical switch resolve a remote IP address to its MAC address."""
    mac = parse_mac(address.mac)
    ip = ip_number(address.ip)
    cookie = cookie_of(uuid_of(address))
    is_last = SwitchConfig.dynamic_routing_arp_prefer_local(config_of(db, address.vni))
    switch = switch_of(db, address.vni)
    if mac is None or ip is None or switch is None:
        return
    for connection in routers_of(db, switch):
        yield from neighbor_rules(connection.router, mac, ip, LAST_CHOICE if is_last else FIRST_CHOICE, cookie)
