"""Checks whether the other implementation of `ovn-controller` or `ovs-vswitchd` can take over this host."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from pyovn.catalogue.releases import (
    CONTROLLER_NORTHD,
    CONTROLLER_SWITCH,
    OWN_RELEASE,
    northd_release,
    pin_of,
    unsupported_northd,
)
from pyovn.controller.rule import cookie_of
from pyovn.core.listing import counted, some_of
from pyovn.diagnostics.model.database.forks import KUBE_OVN, OWN_OPTIONS
from pyovn.diagnostics.model.database.versions import newer_release_of, note_on
from pyovn.diagnostics.tools.doctor.node import CONTROLLER_PROTOCOL, FEW_DATAPATHS, SOUTHBOUND, Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.logical.actions.dhcp import DHCPV4_ENCODERS, DHCPV6_ENCODERS
from pyovn.logical.actions.options import Option, PublishedOptions
from pyovn.logical.actions.statements import read_statements, read_with_options
from pyovn.logical.hosts import listed
from pyovn.logical.lexer import LogicalError
from pyovn.logical.parser import Scope, parse
from pyovn.logical.tables import Pipeline
from pyovn.logical.templates import expand_templates
from pyovn.logical.version import MATCHING_VERSIONS
from pyovn.ovsdb.row import tables_of
from pyovn.replacement.installation import Installation, copy_of
from pyovn.replacement.results import Concern, Obstacle
from pyovn.schemas import nb, sb, vswitch
from pyovn.schemas.sb_settings import GlobalOptions
from pyovn.schemas.vswitch_settings import HostIds
from pyovn.vswitch.config.unsupported import refused_on_bridge, refused_on_interface
from pyovn.vswitch.config.wanted import KINDS

_FLOW = "pipeline table_id match actions"
_WITH_ANY_SETS = Scope(keeps_names=True)
_OF_MONITORING = re.compile("NetFlow|psample|IPFIX|sFlow|LLDP")
"""The unsupported features without which traffic still flows."""
_KEEP_CONTROLLER = "keep upstream's ovn-controller on this host"
_KEEP_SWITCH = "keep upstream's ovs-vswitchd on this host"


def _northd_version(node: Node) -> str:
    roots = node.rows(sb.SBGlobal, "options")
    return next((GlobalOptions.northd_internal_version(root.options) for root in roots), "")


def _pinned(node: Node, whose: str) -> Obstacle:
    key = pin_of(node.settings)
    problem = f"{key} is set, so {whose} ovn-controller would apply no changes under ovn-northd {_northd_version(node)}"
    return Obstacle(problem, f"ovs-vsctl remove Open_vSwitch . external_ids {key}")


def releases(installation: Installation) -> Iterator[Concern]:
    node = installation.host
    roots = node.rows(sb.SBGlobal, "options")
    northd = northd_release(roots)
    if problem := unsupported_northd(northd):
        yield Obstacle(problem, "upgrade OVN first, or pin the hosts and begin with the central node")
    elif release := newer_release_of(SOUTHBOUND, node.fetch_of(SOUTHBOUND)):
        yield Concern(note_on(release))
    elif northd and (problem := CONTROLLER_NORTHD.problem_with(str(northd))):
        yield Concern(problem)
    if any(root.options.keys() & OWN_OPTIONS[nb.NBGlobal] for root in roots):
        yield Obstacle(f"this is the patched OVN of {KUBE_OVN}, and pyovn lacks its patches", _KEEP_CONTROLLER)


def switch_release(installation: Installation) -> Iterator[Concern]:
    node = installation.host
    reply = node.reply("ovs-vswitchd", "version")
    if "pyovn" in reply:
        return
    version = reply.partition("\n")[0].rpartition(" ")[2]
    if not version:
        # In a container, the switch's control socket may be out of reach.
        version = "".join(row.ovs_version or "" for row in node.rows(vswitch.OpenvSwitch, "ovs_version"))
    if problem := CONTROLLER_SWITCH.problem_with(version):
        yield Concern(problem)


def version_pin(installation: Installation) -> Iterator[Concern]:
    node = installation.host
    if pin_of(node.settings) and _northd_version(node) not in MATCHING_VERSIONS:
        yield _pinned(node, "pyovn's")


def original_controller(installation: Installation) -> Iterator[Concern]:
    node = installation.host
    original = installation.original_release("ovn-controller")
    try:
        northd = northd_release(node.rows(sb.SBGlobal, "options"))
    except CannotCheck:
        if original < OWN_RELEASE:
            problem = f"upstream's ovn-controller of OVN {original} stops forwarding if ovn-northd is newer"
            yield Obstacle(problem, f"if you know that ovn-northd is still of {original}, use --force")
        raise
    if northd and original < northd:
        problem = f"upstream's ovn-controller is of OVN {original}, which is too old for the logical flows of {northd}"
        yield Obstacle(problem, f"upgrade its package to {northd}, or return the central node to {original} first")
    elif pin_of(node.settings) and not _northd_version(node).startswith(
        f"{installation.original_version('ovn-controller')}-"
    ):
        yield _pinned(node, "upstream's")


def controller_settings(installation: Installation) -> Iterator[Concern]:
    node = installation.host
    if "stt" in listed(node.settings.get(HostIds.ovn_encap_type)):
        yield Obstacle(f"this host has STT tunnels, which OVN {OWN_RELEASE} lacks", "change ovn-encap-type to geneve")
    plugged = [row.name for row in node.plugged.values() if "ovn-plugged" in row.external_ids]
    if plugged:
        problem = f"ovn-controller has plugged in {some_of(plugged)}, but pyovn's ignores vif-plug-type"
        yield Obstacle(problem, _KEEP_CONTROLLER)


def logical_flows(installation: Installation) -> Iterator[Concern]:
    """Parse the logical flows that the present controller has installed.

    That leaves out those of other hosts, and mistyped rules, which no controller can use.
    """
    node = installation.host
    dump = node.output("ovs-ofctl", "-O", CONTROLLER_PROTOCOL, "--no-names", "dump-flows", node.integration_bridge)
    cookies = {int(text, 16) for text in re.findall(r"cookie=(0x\w+)", dump)}
    if not cookies:
        if not pin_of(node.settings):
            raise CannotCheck(f"{node.integration_bridge} has no flows")
        # A pinned controller of another release installs nothing after a reboot, so there is no traffic to lose.
        yield Concern("this pinned host has no flows, so it forwards nothing until its ovn-controller is replaced")
        return
    name = HostIds.system_id(node.settings)
    own_rows = node.rows(sb.ChassisTemplateVar, "variables", "chassis", [name])
    variables = own_rows[0].variables if own_rows else {}
    published = PublishedOptions(
        _published(node, sb.DHCPOptions, DHCPV4_ENCODERS), _published(node, sb.DHCPv6Options, DHCPV6_ENCODERS)
    )
    errors = []
    for flow in _installed_flows(node, dump, cookies):
        try:
            _parse(flow, variables, published)
        except LogicalError as error:
            errors.append(f"{flow.uuid[:8]}: {error}")
    if errors:
        flows = counted(len(errors), "logical flow")
        yield Obstacle(f"pyovn cannot parse {flows} of this host, such as {min(errors)}", _KEEP_CONTROLLER)


def _published(
    node: Node, table: type[sb.DHCPOptions | sb.DHCPv6Options], kinds: Mapping[str, object]
) -> tuple[Option, ...]:
    rows: list[sb.DHCPOptions | sb.DHCPv6Options] = node.rows(table, "name code type")
    return tuple(Option(row.name, row.code, row.type) for row in rows if row.type in kinds)


def _parse(flow: sb.LogicalFlow, variables: Mapping[str, str], published: PublishedOptions) -> None:
    parse(expand_templates(flow.match, variables), _WITH_ANY_SETS)
    actions = expand_templates(flow.actions, variables)
    pipeline = Pipeline[flow.pipeline.upper()]
    if "put_dhcp" in actions:
        read_with_options(actions, pipeline, flow.table_id, published)
    else:
        read_statements(actions, pipeline, flow.table_id)


def _installed_flows(node: Node, dump: str, cookies: set[int]) -> list[sb.LogicalFlow]:
    keys = {int(text, 16) for text in re.findall(r"\bmetadata=(0x\w+)", dump)}
    datapaths = {row.uuid for row in node.rows(sb.DatapathBinding, "tunnel_key") if row.tunnel_key in keys}
    if len(datapaths) > FEW_DATAPATHS:
        flows = node.rows(sb.LogicalFlow, _FLOW)
    else:
        groups = [row.uuid for row in node.rows(sb.LogicalDPGroup, "datapaths") if datapaths & set(row.datapaths)]
        flows = node.rows(sb.LogicalFlow, _FLOW, "logical_datapath", sorted(datapaths))
        flows += node.rows(sb.LogicalFlow, _FLOW, "logical_dp_group", groups)
    return [flow for flow in flows if cookie_of(flow.uuid) in cookies]


def datapath(installation: Installation) -> Iterator[Concern]:
    """Only the kernel module keeps devices and connections while one switch stops and the other starts."""
    node = installation.host
    bridges = node.rows(vswitch.Bridge, "name datapath_type")
    has_module = installation.uses_kernel_module
    outside = sorted(row.name for row in bridges if row.datapath_type == "netdev" or not has_module)
    if outside:
        problem = (
            f"the kernel module does not forward for {some_of(outside)}, "
            "so the restart interrupts traffic, breaks connections and deletes the bridges' IP addresses"
        )
        yield Obstacle(problem, "move the VMs away, and use --force from a console")


def switch_settings(installation: Installation) -> Iterator[Concern]:
    store = copy_of(installation.host, vswitch, tables_of(vswitch).values())
    interfaces = store.rows(vswitch.Interface)

    places: dict[str, list[str]] = {}
    for bridge in store.rows(vswitch.Bridge).values():
        for sentence in refused_on_bridge(store, bridge):
            places.setdefault(sentence, []).append(bridge.name)
    for port in store.rows(vswitch.Port).values():
        for interface in filter(None, map(interfaces.get, port.interfaces)):
            for sentence in refused_on_interface(port, interface) or _unknown_type(interface):
                places.setdefault(sentence, []).append(interface.name)

    for sentence, names in sorted(places.items()):
        problem = f"{sentence} ({some_of(sorted(names))})"
        yield Concern(problem) if _OF_MONITORING.search(sentence) else Obstacle(problem, _KEEP_SWITCH)


def _unknown_type(interface: vswitch.Interface) -> list[str]:
    return [] if interface.type in KINDS else [f"the interface type {interface.type} is not supported"]
