"""Problems of this host: logged when they begin, and listed in the `Chassis_Private` row while they last."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from typing import Any, NamedTuple

from pyovn.catalogue import host_facts as facts
from pyovn.catalogue.fault import Fault
from pyovn.catalogue.host_facts import HostFact
from pyovn.catalogue.kinds import Kind
from pyovn.catalogue.releases import release_of, unsupported_northd
from pyovn.catalogue.reports import KEYS as REPORT_KEYS
from pyovn.catalogue.reports import RETIRED_KEYS, Report, encode, report_of
from pyovn.controller.binding.ha import BFD_DOWN, sessions_of
from pyovn.controller.binding.links import port_ref
from pyovn.controller.binding.local_datapaths import datapath_name, is_local
from pyovn.controller.binding.ports import VIF, is_here, place_here
from pyovn.controller.evpn.switches import SWITCHES, config_of, local_address, parse_local_address
from pyovn.controller.evpn.tunnels import udp_port
from pyovn.controller.evpn.vteps import UDP_PORTS, Vtep
from pyovn.controller.facts import (
    IPSEC_MONITOR,
    SWITCH,
    Contested,
    Copying,
    Expiring,
    IpsecMonitor,
    Namesake,
    SwitchAway,
)
from pyovn.controller.gateway.next_hops import MAX_NEXT_HOPS, parse_next_hop
from pyovn.controller.gateway.report import Trouble, copying_findings, findings
from pyovn.controller.host.chassis import chassis_ref, holder_of, own_encapsulations, private_ref, set_keys
from pyovn.controller.host.encaps import common_type, is_neighbor
from pyovn.controller.host.interfaces import interface_of, ofport, wanted_version
from pyovn.controller.host.patch import KEYS, bridge_of
from pyovn.controller.host.settings import (
    SETTINGS,
    bridge_mappings,
    chassis_name,
    encapsulations,
    missing_settings,
    raw_setting,
    setting,
)
from pyovn.controller.network import foreign_version, is_encrypted, network_option, shares_tunnels
from pyovn.controller.physical.ports import localnet_of
from pyovn.controller.routing import PARTS, is_contested
from pyovn.logical.hosts import TUNNEL_TYPES, listed, parse_bridge_mappings
from pyovn.logical.version import INTERNAL_VERSION
from pyovn.ovsdb.operation import Mutate, Mutation, Operation, by_uuid
from pyovn.query import Engine, each, index, query, some
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import ChassisReports, GlobalOptions, PortOptions
from pyovn.schemas.setting import fault
from pyovn.schemas.vswitch_settings import HostIds, InterfaceIds

BFD_KEYS = ChassisReports.ovn_tunnels_down, ChassisReports.ovn_tunnels_newly_down
"""The keys in `Chassis_Private.external_ids` that list, for `pyovn why`, the chassis to which BFD is down, separated by
commas. They are not listed as problems, because BFD is normally down during startup.
"""


class Logged(NamedTuple):
    """A fault of this host, with the name of the logger and the level at which upstream logs it."""

    module: str
    level: int
    fault: Fault
    fact: HostFact
    """The values from which a tool builds the fix."""


def _logged(module: str, level: int, sentence: str, fact: HostFact, **fields: Any) -> Logged:
    return Logged(module, level, Fault(sentence, **fields), fact)


def _entries(db: Engine, key: str) -> tuple[str, ...]:
    return tuple(listed(setting(db, key)))


def _wrong_entry(db: Engine, key: str, wrong: str) -> HostFact:
    return facts.WrongEntry(str(key), _entries(db, key), wrong)


def tunnel_problems(db: Engine, _: str = "") -> Iterator[Logged]:
    """Problems with this host's tunnel settings."""
    ips = listed(setting(db, HostIds.ovn_encap_ip))
    types = listed(setting(db, HostIds.ovn_encap_type))
    if {HostIds.ovn_encap_ip, HostIds.ovn_encap_type} & set(missing_settings(db)):
        yield _logged("chassis", logging.INFO, "Need to specify an encap type and ip", facts.NoEndpoint())
    for kind in types:
        if kind not in TUNNEL_TYPES:
            yield _logged(
                "chassis", logging.INFO, f"Unknown tunnel type: {kind}", _wrong_entry(db, HostIds.ovn_encap_type, kind)
            )
    default = setting(db, HostIds.ovn_encap_ip_default)
    if default and default not in ips:
        sentence = f"ovn-encap-ip-default ({default}) must be one of the IPs in ovn-encap-ip."
        yield _logged("chassis", logging.WARNING, sentence, facts.ForeignDefaultEndpoint())
    for encap in encapsulations(db):
        holder = holder_of(db, encap)
        if holder is not None:
            sentence = (
                f"'{holder}' already has encap ip '{encap.ip}' and type '{encap.type}', cannot duplicate on "
                f"'{chassis_name(db)}'"
            )
            yield _logged("chassis", logging.WARNING, sentence, _wrong_entry(db, HostIds.ovn_encap_ip, encap.ip))


def _of_setting(db: Engine, key: str) -> Iterator[Logged]:
    """Settings of this host that have no effect: invalid values, and misspelled keys."""
    bare = key.removesuffix(f"-{chassis_name(db)}")
    wrong = fault(HostIds, bare, raw_setting(db, key) or "") if bare != HostIds.ovn_encap_type else ""
    if wrong:
        yield _logged("main", logging.WARNING, f"Open_vSwitch: {wrong}", facts.IgnoredSetting(str(key)))


def _of_version(db: Engine, _: str) -> Iterator[Logged]:
    """A version of ovn-northd that is too old, or that differs from ovn-controller's in spite of a pin."""
    release = release_of(network_option(db, GlobalOptions.northd_internal_version) or "")
    if sentence := unsupported_northd(release):
        yield _logged("main", logging.WARNING, sentence, facts.OldNorthd())
    version = foreign_version(db)
    if version is not None:
        sentence = f"controller version - {INTERNAL_VERSION} mismatch with northd version - {version}"
        yield _logged("main", logging.WARNING, sentence, facts.PinnedVersion())


IDENTITY: tuple[facts.IpsecFile, ...] = ("certificate", "private_key", "ca_cert")
"""The settings in `Open_vSwitch.other_config` with which ovs-monitor-ipsec identifies this host."""


def _of_encryption(db: Engine, ref: str) -> Iterator[Logged]:
    """Missing settings for IPsec. ovn-controller only marks tunnels; ovs-monitor-ipsec encrypts them."""
    row = db.get(vswitch.OpenvSwitch, ref)
    monitor = db.get(IpsecMonitor, IPSEC_MONITOR)
    if row is None or not is_encrypted(db):
        return
    failure = "tunnels cannot be encrypted, though NB_Global has ipsec=true"
    missing = tuple(key for key in IDENTITY if not row.other_config.get(key))
    if missing:
        sentence = f"{failure}: Open_vSwitch.other_config has no {', '.join(missing)}"
        yield _logged("encaps", logging.ERROR, sentence, facts.MissingIpsecFiles(missing))
    if monitor is not None and not monitor.is_running:
        yield _logged(
            "encaps",
            logging.ERROR,
            f"{failure}: ovs-monitor-ipsec does not run on this host",
            facts.StoppedIpsecMonitor(),
        )


def _of_certificates(db: Engine, ref: str) -> Iterator[Logged]:
    """Certificates that expire soon. The level is DEBUG, because the daemon already logs them once a day."""
    expiring = db.get(Expiring, ref)
    if expiring is None:
        return
    for line in expiring.lines:
        yield _logged("main", logging.DEBUG, line, facts.ExpiringCertificate())


def _of_evpn(db: Engine, _: str) -> Iterator[Logged]:
    """Problems with this host's settings for Ethernet VPNs."""
    for text in listed(setting(db, HostIds.ovn_evpn_vxlan_ports)):
        if udp_port(text) is None:
            yield _logged(
                "encaps",
                logging.WARNING,
                f"Invalid VXLAN port number '{text}'",
                _wrong_entry(db, HostIds.ovn_evpn_vxlan_ports, text),
            )
    for text in listed(setting(db, HostIds.ovn_evpn_local_ip)):
        if parse_local_address(text) is None:
            sentence = f"'{text}' in ovn-evpn-local-ip is neither IP nor VNI-IP"
            yield _logged("physical", logging.WARNING, sentence, _wrong_entry(db, HostIds.ovn_evpn_local_ip, text))


def _of_vni(db: Engine, vni: int) -> Iterator[Logged]:
    """Logical switches that share a VNI, or that lack one of the device settings that an Ethernet VPN needs."""
    first, *others = (datapath_name(db, switch) for switch in SWITCHES(db, vni))
    for other in others:
        sentence = f"Switch {other} has the same dynamic-routing-vni as {first}: {vni}"
        yield _logged("evpn_binding", logging.WARNING, sentence, facts.SharedVni(other))
    for option in facts.EVPN_DEVICES:
        if not option(config_of(db, vni)):
            sentence = f"Switch {first} has a dynamic-routing-vni, but no {option}"
            yield _logged("neighbor", logging.WARNING, sentence, facts.MissingEvpnDevice(first, str(option)))


def _of_vtep(db: Engine, vtep: Vtep) -> Iterator[Logged]:
    """Other VTEPs that this host cannot reach."""
    if local_address(db, vtep.vni, vtep.version) is None:
        sentence = f"ovn-evpn-local-ip has no IPv{vtep.version} address for VNI {vtep.vni}, which VTEP {vtep.ip} needs"
        addresses = _entries(db, HostIds.ovn_evpn_local_ip)
        yield _logged("physical", logging.WARNING, sentence, facts.MissingEvpnAddress(addresses))
    for port in UDP_PORTS(db, vtep):
        ports = _entries(db, HostIds.ovn_evpn_vxlan_ports)
        if port not in map(udp_port, ports):
            sentence = f"ovn-evpn-vxlan-ports does not have UDP port {port} of VTEP {vtep.ip}"
            yield _logged("evpn_binding", logging.WARNING, sentence, facts.MissingEvpnPort(ports, port))


def _of_mappings(db: Engine, _: str) -> Iterator[Logged]:
    """Problems with `ovn-bridge-mappings`."""
    mappings = setting(db, HostIds.ovn_bridge_mappings) or ""
    if len(bridge_mappings(db)) != len(listed(mappings)):
        sentence = f"Invalid ovn-bridge-mappings configuration: '{mappings}'"
        wrong = next(entry for entry in listed(mappings) if not parse_bridge_mappings(entry))
        yield _logged("patch", logging.ERROR, sentence, _wrong_entry(db, HostIds.ovn_bridge_mappings, wrong))
    for network, bridge in bridge_mappings(db):
        if not db.find(vswitch.Bridge, "name", bridge):
            sentence = f"Bridge '{bridge}' not found for network '{network}'"
            yield _logged(
                "patch",
                logging.WARNING,
                sentence,
                facts.MissingBridge(bridge),
                kind=Kind.MISSING_BRIDGE,
                network=network,
            )


def _of_port(db: Engine, ref: str) -> Iterator[Logged]:
    """A localnet or l2gateway port whose physical network has no bridge on this host, or that names no network."""
    row = db.get(sb.PortBinding, ref)
    if (
        row is None
        or row.type not in KEYS
        or not (is_local(db, row.datapath) if row.type == "localnet" else is_here(db, ref))
    ):
        return
    network = row.options.get(PortOptions.network_name)
    if not network:
        sentence = f"{row.type} port '{row.logical_port}' has no network name."
        yield _logged("patch", logging.ERROR, sentence, facts.UnnamedNetwork(row.logical_port))
    elif bridge_of(db, network) is None and not (row.type == "localnet" and localnet_of(db, row.datapath)):
        # A host needs only one segment of a switch that has several.
        # Report only an l2gateway port as an error, because it is assigned to this host. A localnet port need not be
        # mapped on every host.
        level = logging.INFO if row.type == "localnet" else logging.ERROR
        mapped = dict(bridge_mappings(db)).get(network)
        sentence = f"bridge not found for {row.type} port '{row.logical_port}' with network name '{network}'"
        mappings = _entries(db, HostIds.ovn_bridge_mappings)
        fact = facts.MissingBridge(mapped) if mapped else facts.UnmappedNetwork(mappings, network)
        yield _logged("patch", level, sentence, fact, kind=Kind.BRIDGE_MAPPING, port=row.logical_port)


def _of_interface(db: Engine, ref: str) -> Iterator[Logged]:
    """An interface with the wrong `iface-id-ver`, or whose port is requested on another chassis.

    Interfaces without an OpenFlow port are skipped.
    """
    row = db.get(vswitch.Interface, ref) if ofport(db, ref) else None
    name = row.external_ids.get(InterfaceIds.iface_id) if row else None
    wanted = wanted_version(db, name) if name else None
    found = row.external_ids.get(InterfaceIds.iface_id_ver) if row else None
    if wanted is not None and found != wanted:
        sentence = f"Mismatch iface-id-ver for lport {name}, expected {wanted}, found {found or '<empty>'}"
        yield _logged(
            "binding",
            logging.INFO,
            sentence,
            facts.WrongInterfaceVersion(str(ref), wanted),
            kind=Kind.UNCLAIMED_PORT,
            port=name,
        )
    port = port_ref(db, name) if name and interface_of(db, name) == ref else None
    binding = db.get(sb.PortBinding, port) if port else None
    if port and binding and binding.type == VIF and chassis_ref(db) and place_here(db, port) is None:
        asked = binding.options.get(PortOptions.requested_chassis)
        sentence = f"Not claiming lport {name}, chassis {chassis_name(db)} requested-chassis {asked}"
        fact = facts.DisputedPort(binding.logical_port)
        yield _logged("binding", logging.INFO, sentence, fact, kind=Kind.UNCLAIMED_PORT, port=name)


def _of_chassis(db: Engine, ref: str) -> Iterator[Logged]:
    """A chassis that cannot be reached, because it has no tunnel type in common with this host."""
    row = db.get(sb.Chassis, ref)
    if row and own_encapsulations(db) and is_neighbor(db, ref) and common_type(db, ref) is None:
        sentence = f"No common tunnel type with chassis {row.name}"
        types = _entries(db, HostIds.ovn_encap_type)
        yield _logged("encaps", logging.WARNING, sentence, facts.NoCommonTunnelType(types))


def _of_group(db: Engine, ref: str) -> Iterator[Logged]:
    """An HA chassis group that needs BFD, which does not work with flow-based tunnels."""
    if shares_tunnels(db) and any(sessions_of(db, ref)):
        sentence = (
            "Flow-based tunnels are enabled but BFD is required for HA chassis groups. "
            "BFD will not function with flow-based tunnels."
        )
        yield _logged("bfd", logging.WARNING, sentence, facts.BfdWithoutTunnels())


def _of_next_hops(db: Engine, _: str) -> Iterator[Logged]:
    """The entries of `ovn-uplink-probe` that are not probed."""
    key = HostIds.ovn_uplink_probe
    for position, entry in enumerate(_entries(db, key)[: MAX_NEXT_HOPS + 1]):
        next_hop = parse_next_hop(entry)
        if position == MAX_NEXT_HOPS:
            sentence = f"{key} has more than {MAX_NEXT_HOPS} entries, so those from '{entry}' on are ignored"
        elif next_hop is None:
            sentence = f"'{entry}' in {key} is not a physical network, a colon and a unicast IP address"
        elif next_hop.network not in dict(bridge_mappings(db)):
            sentence = f"'{entry}' in {key} names a physical network that is not in {HostIds.ovn_bridge_mappings}"
        else:
            continue
        yield _logged("binding", logging.WARNING, sentence, _wrong_entry(db, key, entry))


def _of_gateway(db: Engine, _: str) -> Iterator[Logged]:
    """A gateway that has yielded its ports, or cannot."""
    for finding in findings(db):
        level = logging.INFO if facts.is_expected(finding.fact) else logging.WARNING
        yield _logged(
            "binding", level, finding.sentence, finding.fact, kind=Kind.YIELDING_GATEWAY, network=finding.network
        )


def _of_copying(db: Engine, _: str) -> Iterator[Logged]:
    """A gateway that cannot copy connections."""
    for finding in copying_findings(db):
        yield _logged("binding", logging.WARNING, finding.sentence, finding.fact)


def _of_claim(db: Engine, ref: str) -> Iterator[Logged]:
    """Ports with an interface on two hosts."""
    contested = db.get(Contested, ref)
    if contested:
        sentence = f"lport {contested.port} is plugged in here and on chassis {contested.chassis} at once"
        yield _logged(
            "binding",
            logging.INFO,
            sentence,
            facts.DisputedPort(contested.port),
            kind=Kind.UNCLAIMED_PORT,
            port=contested.port,
        )


def _of_namesake(db: Engine, ref: str) -> Iterator[Logged]:
    """Another machine with this host's chassis name, until it has registered its address under another name."""
    other = db.get(Namesake, ref)
    if other is None or other.chassis != chassis_name(db):
        return
    addresses = listed(other.machine.rpartition(" at ")[2])
    encaps = filter(None, (db.get(sb.Encap, each) for each in db.every(sb.Encap)))
    if not any(encap.ip in addresses and encap.chassis_name != other.chassis for encap in encaps):
        sentence = f"another machine has tried to use the chassis name {other.chassis}: {other.machine}"
        yield _logged("chassis", logging.WARNING, sentence, facts.SharedChassisName())


def _of_table(db: Engine, number: int) -> Iterator[Logged]:
    """Routing tables that several routers would write to."""
    if is_contested(db, number):
        sentence = f"Multiple datapaths are distributing routes on routing table {number}"
        yield _logged("exchange", logging.WARNING, sentence, facts.SharedRoutingTable())


PROBLEMS = each(
    (vswitch.OpenvSwitch, _of_version),
    (SETTINGS, _of_setting),
    (vswitch.OpenvSwitch, tunnel_problems),
    (vswitch.OpenvSwitch, _of_encryption),
    (Expiring, _of_certificates),
    (vswitch.OpenvSwitch, _of_mappings),
    (vswitch.OpenvSwitch, _of_next_hops),
    (Trouble, _of_gateway),
    (Copying, _of_copying),
    (vswitch.OpenvSwitch, _of_evpn),
    (SWITCHES, _of_vni),
    (UDP_PORTS, _of_vtep),
    (some(sb.PortBinding, lambda row: row.type in KEYS), _of_port),
    (vswitch.Interface, _of_interface),
    (Contested, _of_claim),
    (Namesake, _of_namesake),
    (sb.Chassis, _of_chassis),
    (sb.HAChassisGroup, _of_group),
    (PARTS, _of_table),
)
"""All current problems."""


def _all(_: Engine, problem: Logged) -> Iterator[tuple[str, Report]]:
    yield "", report_of(problem.fault, problem.fact)


_TEXTS = index((PROBLEMS, _all))


def log_new_problems(db: Engine) -> None:
    for problem in sorted(db.take(PROBLEMS).gained, key=lambda each: (each.module, each.level, each.fault.sentence)):
        logging.getLogger(problem.module).log(problem.level, "%s", problem.fault.sentence)


@query
def problem_operations(db: Engine) -> tuple[Operation, ...]:
    """The operations that publish the current problems, and the tunnels and switch that are down, in
    `Chassis_Private.external_ids`.
    """
    ref = private_ref(db)
    row = db.get(sb.ChassisPrivate, ref) if ref else None
    wanted = encode(_TEXTS(db, ""))
    wanted |= {key: ",".join(names) for key in BFD_KEYS if (names := BFD_DOWN(db, key))}
    if db.get(SwitchAway, SWITCH):
        wanted[ChassisReports.ovn_switch_down] = "true"
    if row is None:
        return ()
    held = row.external_ids
    new = {key: text for key, text in wanted.items() if held.get(key) != text}
    resolved = {
        key: held[key]
        for key in (*REPORT_KEYS, *RETIRED_KEYS, *BFD_KEYS, ChassisReports.ovn_switch_down)
        if key in held and key not in wanted
    }
    deletion = Mutate(sb.ChassisPrivate, by_uuid(row.uuid), [Mutation("external_ids", "delete", resolved)])
    return (
        *([set_keys(sb.ChassisPrivate, row.uuid, "external_ids", held, new)] if new else ()),
        *([deletion] if resolved else ()),
    )
