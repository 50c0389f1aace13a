"""Answers whether a VM gets an address, DNS answers and metadata: `pyovn why VM dhcp`, `dns` and `metadata`.

    dhcp        The port needs complete options for its subnet, and no ACL may drop the request or OVN's offer.
    dns         OVN has a record for the name, or the VM reaches one of the servers that DHCP names (`dns.py`).
    metadata    DHCP gives the VM a route to a port of type localport, and the VM reaches that by HTTP.

A fault of the VM's own port, such as a missing host, comes before all of these.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from pyovn.catalogue.fault import Fate, Fault, Row, Stop, lost_if
from pyovn.catalogue.fix import Blank, Guess, nbctl
from pyovn.catalogue.neutron import is_of_network, left_out_of_dhcp
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.answer import decide
from pyovn.diagnostics.engine.explain.binding_facts import is_plugged_here
from pyovn.diagnostics.engine.explain.causes.machines import port_faults, sender_faults
from pyovn.diagnostics.engine.explain.causes.owners import cloud_on_path, with_safe_fix
from pyovn.diagnostics.engine.explain.causes.permissions import AttachedAcl, acl_above, acl_behind, refused_address
from pyovn.diagnostics.engine.explain.dhcp import DHCP_REQUESTS
from pyovn.diagnostics.engine.explain.dns import Lookup, answer_of, checked_name, lookups
from pyovn.diagnostics.engine.explain.outdated import outdated_at
from pyovn.diagnostics.engine.explain.packet_trace import tables_passed
from pyovn.diagnostics.engine.explain.path import host_name
from pyovn.diagnostics.engine.explain.question import PacketKind, Question
from pyovn.diagnostics.engine.explain.result import Answer, Hop
from pyovn.diagnostics.engine.explain.verdict import NO, YES, judged, verdict_after
from pyovn.diagnostics.engine.reach.exchange import sent_on_link
from pyovn.diagnostics.engine.reach.parties import PartyMember
from pyovn.diagnostics.engine.reach.traffic import CLIENT_PORT
from pyovn.diagnostics.engine.reach.values import OUTPORT
from pyovn.diagnostics.engine.undecided.not_understood import not_understood
from pyovn.diagnostics.model.clouds.cloud import port_with_ids
from pyovn.diagnostics.model.clouds.needs import Allow, EnableDhcp
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import End, ips_of
from pyovn.diagnostics.model.endpoints.names import addresses_of_record
from pyovn.diagnostics.model.network.addresses import PortAddress, is_within, mac_in
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.stages import PORT_SECURITY
from pyovn.diagnostics.model.network.words import any_address, called, place
from pyovn.diagnostics.model.outside.leases import routing_tables
from pyovn.logical.lexer import quote
from pyovn.northd.problems.dhcp import missing_options, wrong_options
from pyovn.packet.address import link_local
from pyovn.packet.flow import TCP
from pyovn.schemas import nb

_METADATA = "169.254.169.254"
_METADATA6 = 0xFE80 << 112 | 0xA9FEA9FE
_HTTP = PacketKind(TCP, CLIENT_PORT, 80)
_AT_SWITCH = Stop("request", 1)
_DOMAIN_OPTIONS = ("domain_search_list", "domain_search", "domain_name")


def about_service(question: Question, service: str, name: str = "") -> Answer:
    """The answer for the VM `question.start`. `name` is that of a DNS query."""
    port = question.start.port
    if port is None or port.kind:
        raise Unclear(f"{service} needs a VM with an ordinary port, and {question.start.name} is none")
    if cause := next(sender_faults(question, port), None):
        return _refusal(question, port, service, cause)
    if service == "dns":
        return _dns(question, port, name)
    return {"dhcp": _dhcp, "metadata": _metadata}[service](question, port)


def _way(question: Question, port: LogicalPort) -> tuple[Hop, ...]:
    switch = question.network.datapath(port.datapath)
    host = host_name(question, question.network.host_of(port))
    return Hop("port", called(port), host), Hop("switch", called(switch), host, port.name, "", switch.northbound)


def _refusal(question: Question, port: LogicalPort, service: str, cause: Fault) -> Answer:
    answer = Answer(question.start.name, service, service, "", _way(question, port))
    return with_safe_fix(question, judged(answer, [replace(cause, stop=cause.stop or _AT_SWITCH)]))


def _options(question: Question, port: LogicalPort, *, ipv6: bool) -> nb.DHCPOptions | None:
    for row in question.northbound.where(
        nb.LogicalSwitchPort, "name", port.name, columns="dhcpv4_options dhcpv6_options"
    ):
        if uuid := row.dhcpv6_options if ipv6 else row.dhcpv4_options:
            return question.northbound.row(nb.DHCPOptions, uuid)
    return None


def _dhcp(question: Question, port: LogicalPort) -> Answer:
    """Yes only if the VM gets an address of each family that its port has."""
    gains = []
    failures = []
    for ipv6 in (False, True):
        addresses = [each for each in ips_of(port) if (":" in each) == ipv6 and each in question.start.addresses]
        if not addresses:
            continue
        if ipv6 and _advertises_prefix(question, port):
            gains.append("an IPv6 prefix by router advertisements")
        elif isinstance(lease := _lease(question, port, addresses), Fault):
            failures.append(lease)
        else:
            gains.append(f"{lease} by DHCPv6" if ipv6 else f"{lease} by DHCP")

    success = f"{question.start.name} gets {' and '.join(gains)}"
    if gains and not failures:
        answer = Answer(question.start.name, "dhcp", "dhcp", success, _way(question, port))
        return judged(answer, outdated_at(question, port))
    if not failures:
        row = Row("Logical_Switch_Port", port.name, "addresses")
        fate = lost_if(not _may_have_other_server(question, port))
        failures.append(Fault(f"the port of {called(port)} has no IP address that OVN could offer", row, fate=fate))

    answer = _refusal(question, port, "dhcp", failures[0])
    notes = [*answer.notes, *(fault.sentence for fault in failures[1:])]
    if gains:
        notes.append(success)
    return replace(answer, notes=tuple(notes))


def _advertises_prefix(question: Question, port: LogicalPort) -> bool:
    """Whether the VM makes its IPv6 address from a router advertisement."""
    return any(
        row.ipv6_ra_configs.get("address_mode") in ("slaac", "dhcpv6_stateless")
        for row in _router_ports(question, port)
    )


def dhcp_families(question: Question) -> list[bool]:
    """The address families in which the VM `question.start` needs DHCP: IPv4 (False) and IPv6 (True)."""
    port = question.start.port
    assert port is not None
    families = {":" in address for address in question.start.addresses}
    return sorted(families - {True} if _advertises_prefix(question, port) else families)


def _router_ports(question: Question, port: LogicalPort) -> list[nb.LogicalRouterPort]:
    return question.northbound.among(
        nb.LogicalRouterPort, "name", [side.name for side, _ in question.network.routers(port.datapath)]
    )


def _may_have_other_server(question: Question, port: LogicalPort) -> bool:
    """Whether a request may reach a DHCP server on a physical network, or behind a relay."""
    switch = question.northbound.row(nb.LogicalSwitch, question.network.datapath(port.datapath).northbound)
    return bool(question.network.localnets(port.datapath)) or (
        switch is not None and "dhcp_relay_port" in switch.other_config
    )


def _lease(question: Question, port: LogicalPort, addresses: list[str]) -> str | Fault:
    """The address that OVN offers, of these of one family, or the reason why it offers none."""
    ipv6 = ":" in addresses[0]
    version = f"v{6 if ipv6 else 4}"
    options = _options(question, port, ipv6=ipv6)
    row = Row("Logical_Switch_Port", port.name, f"dhcp{version}_options")
    if options is None:
        return _without_options(question, port, addresses[0], row)
    offered = next((each for each in addresses if is_within(each, options.cidr)), None)
    if offered is None:
        return Fault(
            f"the DHCP{version} options of {called(port)} are for {options.cidr}, which lacks {addresses[0]}", row
        )
    decided = Row("DHCP_Options", options.cidr, "options", options.uuid)
    if phrases := question.network.not_understood(options):
        fact = f"the DHCP options for {options.cidr} have {', '.join(phrases)}"
        return Fault(
            f"{fact}, whose meaning in {question.network.newer_release} pyovn does not know",
            decided,
            fate=Fate.PERHAPS_LOST,
        )
    for fault in (*missing_options(options, ipv6=ipv6), *wrong_options(options)):
        return Fault(fault.text, decided, fault.remedy)
    if options.options.get("dhcpv6_stateless") == "true":
        return Fault(
            f"DHCPv6 for {options.cidr} is stateless, and no router of OVN advertises the prefix",
            decided,
            fate=Fate.PERHAPS_LOST,
        )
    return next(_losses(question, port, *DHCP_REQUESTS[ipv6], port), offered)


def _without_options(question: Question, port: LogicalPort, address: str, row: Row) -> Fault:
    """The cause if a port has no DHCP options for the family of an address."""
    ipv6 = ":" in address
    version = "v6" if ipv6 else "v4"
    fact = f"{called(port)} has no DHCP{version} options"
    need = EnableDhcp(port, address)
    unused = _unused_options(question, address)
    if _may_have_other_server(question, port):
        fault = Fault(f"{fact}, so only a server outside OVN can answer it", row, fate=Fate.PERHAPS_LOST)
        if unused is None:
            return fault
        fix = nbctl(f"lsp-set-dhcp{version}-options", port.name, _as_unused(unused), need=need)
        return replace(fault, sentence=f"{fault.sentence}; no port uses the options for {unused.cidr}", remedy=(fix,))

    used = (_options(question, each, ipv6=ipv6) for each in question.network.ports(port.datapath, ""))
    of_neighbor = next((each.uuid for each in used if each and is_within(address, each.cidr)), None)
    switch = question.network.datapath(port.datapath)
    of_subnet = [
        each
        for each in question.northbound.where(nb.DHCPOptions, columns="cidr options external_ids")
        if (each.uuid == of_neighbor or is_of_network(each, switch.name)) and is_within(address, each.cidr)
    ]
    stored = port_with_ids(question.network, port.name)
    if stored and (cause := left_out_of_dhcp(stored, of_subnet)):
        return cause

    fitting: str = Blank("OPTIONS")
    if of_neighbor:
        fitting = Guess(of_neighbor, "OPTIONS", "other ports of the subnet use these options")
    elif unused:
        fitting = _as_unused(unused)
    return Fault(fact, row, (nbctl(f"lsp-set-dhcp{version}-options", port.name, fitting, need=need),))


def _unused_options(question: Question, address: str) -> nb.DHCPOptions | None:
    """The options for the subnet of an address that no port uses, and that belong to no cloud."""
    column = "dhcpv6_options" if ":" in address else "dhcpv4_options"
    for row in question.northbound.where(nb.DHCPOptions, columns="cidr external_ids"):
        if row.external_ids or not is_within(address, row.cidr):
            continue
        if not question.northbound.where(nb.LogicalSwitchPort, column, row.uuid, columns=""):
            return row
    return None


def _as_unused(options: nb.DHCPOptions) -> Guess:
    return Guess(options.uuid, "OPTIONS", f"these options are for {options.cidr}, and no port uses them")


def _losses(
    question: Question, port: LogicalPort, target: PortAddress, kind: PacketKind, receiver: LogicalPort
) -> Iterator[Fault]:
    """The cause if a request from the unspecified or the link-local address, or OVN's reply to it, does not arrive at
    `receiver`.
    """
    network = question.network
    mac = mac_in(port.addresses)
    client = PartyMember(port, PortAddress(link_local(mac) if target.ipv6 else 0, target.ipv6, -1, mac))
    walk = sent_on_link(network, [client], target, kind.box(ipv6=target.ipv6), tracing=True)
    arrives = any(network.port_at(last.fields[OUTPORT]) is receiver for last in walk.delivered)
    for each in not_understood(walk.context):
        if not verdict_after([each], YES if arrives else NO).certain:
            yield replace(each, fate=Fate.PERHAPS_LOST)
    if arrives:
        return
    steps = tables_passed(network, walk.lost[0]) if walk.lost else ()
    for step in reversed(steps):
        acl = acl_behind(question, step)
        if acl and acl.row.action in ("drop", "reject"):
            yield _by_acl(question, port, acl, target, kind)
    if steps and steps[-1].stage in PORT_SECURITY and not steps[-1].is_ingress and receiver is port:
        cause = refused_address(question, port, steps[-1])
        yield replace(cause, sentence=f"the DHCP offer is dropped: {cause.sentence}", stop=Stop("reply", 1))
    switch = network.datapath(port.datapath)
    yield Fault(
        f"{place(switch)} does not answer {kind}" + (f": it is lost in {steps[-1].stage_name}" if steps else "")
    )


def _by_acl(question: Question, port: LogicalPort, acl: AttachedAcl, target: PortAddress, kind: PacketKind) -> Fault:
    row = acl.row
    version = 6 if target.ipv6 else 4
    decided = Row("ACL", f"{acl.holder} {row.direction} {row.priority}", "match", row.uuid)
    if row.direction != "from-lport":
        return Fault(acl.with_match(f"{acl.title} {row.action}s the packets for {kind}"), decided)
    need = Allow(row, port, None, version, any_address(version), str(target), kind.protocol, kind.port, False)
    match = f"inport == {quote(port.name)} && ip{version}.dst == {target} && {need.traffic}"
    remedy = nbctl(*acl_above(question, question.network.datapath(port.datapath), acl), match, "allow", need=need)
    return Fault(acl.with_match(f"{acl.title} {row.action}s the request to {kind}"), decided, (remedy,))


def dns_lookups(question: Question, name: str = "") -> list[Lookup]:
    """A lookup for each DNS server of the VM `question.start`, the best first."""
    port = question.start.port
    assert port is not None
    leases = _leases(question, port)
    listed = [row.options.get("dns_server", "").strip("{}") for row in leases]
    listed += (row.ipv6_ra_configs.get("rdnss", "") for row in _router_ports(question, port))
    if not leases and (cloud := cloud_on_path(question)):
        listed.append(cloud.name_server(question.network))
    servers = list(dict.fromkeys(addresses_of_record(" ".join(listed))))
    searched = " ".join(row.options.get(key, "") for row in leases for key in _DOMAIN_OPTIONS)
    domains = list(dict.fromkeys(each.strip(".") for each in re.findall(r"[\w.-]+", searched.lower())))
    return lookups(question, servers, domains, name and checked_name(name))


def _leases(question: Question, port: LogicalPort) -> list[nb.DHCPOptions]:
    return list(filter(None, (_options(question, port, ipv6=ipv6) for ipv6 in (False, True))))


def _dns(question: Question, port: LogicalPort, name: str) -> Answer:
    """Yes if the VM reaches one of its DNS servers, or if OVN answers it."""
    if found := dns_lookups(question, name):
        return answer_of(found)
    leases = _leases(question, port)
    row = Row("DHCP_Options", leases[0].cidr, "options", leases[0].uuid) if leases else None
    remedy = (nbctl("set", "DHCP_Options", row.uuid, "options:dns_server=" + Blank("IP")),) if row else ()
    fact = f"OVN gives {called(port)} no DNS server; if it has one of its own, ask about that address and udp/53"
    return _refusal(question, port, "dns", Fault(fact, row, remedy, fate=lost_if(bool(leases))))


def metadata_request(question: Question) -> Question:
    """The question about the VM's HTTP request to the metadata service's IPv4 address."""
    return replace(question, goal=End(_METADATA, _METADATA, None, (_METADATA,)), traffic=_HTTP)


def _metadata(question: Question, port: LogicalPort) -> Answer:
    """The service is behind a port of type localport, to which DHCP gives the VM a route."""
    server = _metadata_port(question, port)
    if isinstance(server, Fault):
        return _refusal(question, port, "metadata", server)
    if fault := next(port_faults(question, server), None):
        return _refusal(question, port, "metadata", fault)

    loss_by_ipv6 = None
    if question.start.family(ipv6=True):
        target = PortAddress(_METADATA6, True, -1, mac_in(server.addresses))
        loss_by_ipv6 = next(_losses(question, port, target, _HTTP, server), None)
    if question.start.family(ipv6=False):
        answer = decide(metadata_request(question))
        if loss_by_ipv6 and answer.reached:
            answer = replace(answer, notes=(*answer.notes, f"by IPv6: {loss_by_ipv6.sentence}"))
    elif loss_by_ipv6:
        return _refusal(question, port, "metadata", loss_by_ipv6)
    else:
        sentence = f"{called(port)} reaches fe80::a9fe:a9fe"
        answer = Answer(question.start.name, "metadata", str(_HTTP), sentence, _way(question, port))

    if answer.reached and question.on_hosts and not is_plugged_here(question, port):
        note = f"only {answer.way[0].host} shows whether the metadata port has an interface; ask there"
        return judged(answer, [Fault(note, fate=Fate.AT_RISK)])
    return answer


def _metadata_port(question: Question, port: LogicalPort) -> LogicalPort | Fault:
    """The port to which a VM sends its requests for metadata, or the reason why it has none."""
    lease = _options(question, port, ipv6=False)
    routes = dict(routing_tables(lease.options)[0]) if lease else {}
    next_hop = routes.get(f"{_METADATA}/32")
    localports = question.network.ports(port.datapath, "localport")
    for localport in localports:
        # By IPv6, the service has a link-local address, which needs no route.
        if {next_hop, _METADATA} & set(ips_of(localport)) or not question.start.family(ipv6=False):
            return localport

    if localports:
        sentence = f"DHCP gives {called(port)} no route to {_METADATA} through a metadata port, of type localport"
    else:
        sentence = f"the switch of {called(port)} lacks a metadata port, of type localport"
    return Fault(sentence, fate=lost_if(next_hop is None and not question.network.localnets(port.datapath)))
