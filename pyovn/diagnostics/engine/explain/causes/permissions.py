"""Causes for packets that an ACL or port security drops."""

from __future__ import annotations

from collections.abc import Iterator
from operator import attrgetter

from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import Fix, nbctl
from pyovn.catalogue.neutron import forbidden_fixed_ip
from pyovn.core.value import Value, replace
from pyovn.diagnostics.engine.explain.causes.faulty_rules import by_faulty_match
from pyovn.diagnostics.engine.explain.causes.machines import disabled
from pyovn.diagnostics.engine.explain.causes.router_ports import dangling, disabled_router
from pyovn.diagnostics.engine.explain.causes.router_rows import peer_of
from pyovn.diagnostics.engine.explain.causes.sender_groups import unseen_sender
from pyovn.diagnostics.engine.explain.conditions import holds, readable_conditions
from pyovn.diagnostics.engine.explain.known import known_fault
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.flows import lets_pass, tables_in
from pyovn.diagnostics.engine.reach.mac_hosts import host_of_mac
from pyovn.diagnostics.engine.reach.matches import is_unreadable
from pyovn.diagnostics.engine.reach.traffic import NAMES
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.clouds.cloud import port_with_ids
from pyovn.diagnostics.model.clouds.known import describe, describe_holder, owner_of
from pyovn.diagnostics.model.clouds.needs import Allow, AllowAddress
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, ips_of
from pyovn.diagnostics.model.network.addresses import allowed_by, parse_address, text_of
from pyovn.diagnostics.model.network.stages import ACL_EVAL, REFUSING
from pyovn.diagnostics.model.network.view import ANY_HOST, MACHINES
from pyovn.diagnostics.model.network.words import CIDR, called, nbctl_rule, place
from pyovn.diagnostics.model.outside.machines import is_on_internet
from pyovn.logical.lexer import quote
from pyovn.logical.port_security import parse_entry
from pyovn.logical.uses import match_uses
from pyovn.northd.pipeline import Stage
from pyovn.packet import slot
from pyovn.packet.address import format_mac
from pyovn.packet.flow import ETH_ARP, ETH_IPV6, ICMP, ICMPV6, TCP, PacketFields
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import ACLOptions, GlobalOptions
from pyovn.schemas.sb_settings import ChassisConfig

HIGHEST = 32767
PRIORITY_OFFSET = 1000
"""The amount that ovn-northd adds to an ACL's priority to get its logical flow's priority."""
PUBLIC = {False: "!= {10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16}", True: "== 2000::/3"}
"""For IPv4 and IPv6, the condition for an address on the internet. Each further excluded prefix would multiply the
hosts' flows.
"""
OPPOSITE = {"from-lport": "to-lport", "to-lport": "from-lport"}


class AttachedAcl(Value, frozen=True):
    """An ACL row, with the kind and name of the switch or port group that it is attached to."""

    row: nb.ACL
    kind: str
    holder: str

    @property
    def title(self) -> str:
        """The ACL's name in messages, such as `ACL to-lport 1000 of switch web`."""
        if rule := describe(nb.ACL, "", self.row.external_ids):
            table = nb.LogicalSwitch if self.kind == "switch" else nb.PortGroup
            holder = describe_holder(table, self.holder, self.row.external_ids)
            return f"{rule} of {holder}" if holder else rule
        return f"ACL {self.row.direction} {self.row.priority} of {self.kind} {self.holder}"

    def with_match(self, text: str) -> str:
        """Append the match to a text about the ACL, unless a cloud has a unique name for the rule."""
        cloud = owner_of("", self.row.external_ids)
        return text if cloud and cloud.names_rules else f"{text}: {self.row.match}"


def acl_behind(question: Question, step: TraceStep) -> AttachedAcl | None:
    """The ACL whose logical flow a packet has matched, or None.

    Identical flows of several logical switches share one Logical_Flow row, so its stage hint may name another switch's
    ACL. The ACL that is attached to this switch is preferred.
    """
    northbound = question.northbound
    switch = step.datapath
    if not step.hint or step.stage not in (*ACL_EVAL, Stage.LS_IN_PRE_ACL, Stage.LS_OUT_PRE_ACL):
        return None

    hinted = northbound.hinted(nb.ACL, step.hint)
    candidates = _acls_with_flow(question, step, hinted)
    candidates = [acl for acl in candidates if question.network.share_zone(acl.uuid, switch.northbound)]
    candidates.sort(key=lambda acl: not acl.uuid.startswith(step.hint))

    for acl in candidates:
        for group in northbound.where(nb.PortGroup, "acls", acl.uuid, columns="name"):
            if question.southbound.named(sb.PortGroup, f"{switch.key}_{group.name}"):
                return AttachedAcl(acl, "port group", group.name)
        for row in northbound.where(nb.LogicalSwitch, "acls", acl.uuid, columns=""):
            if row.uuid == switch.northbound:
                return AttachedAcl(acl, "switch", switch.name)
    return AttachedAcl(hinted, "switch", switch.name) if hinted else None


def _acls_with_flow(question: Question, step: TraceStep, hinted: nb.ACL | None) -> list[nb.ACL]:
    """The ACLs of any switch that would generate a step's flow. `hinted` is the ACL that its stage hint names."""
    if hinted is not None:
        key = attrgetter("priority", "direction", "action", "tier")
        return [acl for acl in question.northbound.where(nb.ACL, "match", hinted.match) if key(acl) == key(hinted)]

    # The stage hint may be stale (see `Question.of_router`), so find the ACL by its priority and match.
    priority = step.priority - PRIORITY_OFFSET
    if not 0 <= priority <= HIGHEST:
        return []
    direction = "from-lport" if step.is_ingress else "to-lport"
    acls = question.northbound.where(nb.ACL, "priority", priority)
    return [acl for acl in acls if acl.direction == direction and f"({acl.match})" in f"({step.match})"]


def _switch_row(switch: Datapath, column: str) -> Row:
    return Row("Logical_Switch", called(switch), column, switch.northbound)


def by_acl(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a drop in an ACL stage.

    One table evaluates the ACLs, and a later one, `last`, acts on the result. Conntrack is examined first, because the
    same tables drop invalid packets, and the replies to requests that were not tracked.
    """
    switch = last.datapath
    evaluation = next((step for step in reversed(leg.tables) if step.stage in ACL_EVAL), last)
    acl = acl_behind(question, evaluation)
    subject = f"{acl.title} {acl.row.action}s" if acl else f"{place(switch)} drops"
    when = _when(question, leg)

    is_invalid = acl is None and "ct.inv" in match_uses(evaluation.match).fields
    if is_invalid and (cause := _tracked_at_localnet(question, leg, last)):
        return _by_datapath(question, last, cause) if leg is question.later else cause
    if leg is question.back and leg.resolved:
        # Without an ACL, conntrack has dropped the reply. A stateless rule would let it bypass conntrack too.
        blank_rule = nb.ACL(direction="from-lport" if last.is_ingress else "to-lport")
        need = _need(question, leg, last, acl.row if acl else blank_rule)
        if cause := by_stateless(question, switch, f"{subject} the reply", need):
            return cause
    if is_invalid and leg is question.later:
        return _by_datapath(question, last, _untracked_reply(question, switch, subject))
    if is_invalid:
        reason = "it matches no request that conntrack has seen at this port"
        return Fault(f"{subject} the reply from {leg.seen_source} as invalid: {reason}", _switch_row(switch, "acls"))

    broken = _unparsable_acl(question, leg, evaluation)
    if broken and (fault := known_fault(question, broken, "match")):
        fact = f"{subject} it{when}, and the ACL {broken.priority} that may be meant to allow it does not parse"
        culprit = Row("ACL", f"{broken.direction} {broken.priority}", "match", broken.uuid)
        return Fault(f"{fact}: {broken.match}", culprit, fault.remedy)

    if acl is None or acl.row.action not in ("drop", "reject"):
        return _without_dropping_acl(question, leg, last, evaluation)

    row = acl.row
    if cause := by_faulty_match(question, row, evaluation, f"{subject} it{when}"):
        return cause
    if cause := unseen_sender(question, evaluation, row, _need(question, leg, last, row)):
        return replace(cause, sentence=f"{subject} it{when}: {cause.sentence}")
    fact = acl.with_match(f"{subject} it{when}")
    culprit = Row("ACL", f"{acl.holder} {row.direction} {row.priority}", "match", row.uuid)
    return Fault(fact, culprit, (_allow_command(question, leg, last, acl),))


def _without_dropping_acl(question: Question, leg: Leg, last: TraceStep, evaluation: TraceStep) -> Fault:
    """The cause for a drop in an ACL stage, if the packet has matched no `drop` or `reject` ACL."""
    switch = last.datapath
    when = _when(question, leg)
    if not _drops_by_default(question, switch, evaluation):
        fact = f"{place(switch)} drops it{when} by a flow that no northbound ACL explains: {evaluation.match}"
        return Fault(fact, _switch_row(switch, "acls"), fate=Fate.PERHAPS_LOST)
    if cause := unseen_sender(question, evaluation, None, None):
        return replace(cause, sentence=f"default_acl_drop drops it{when}: {cause.sentence}")
    return _by_default(question, leg, last)


def _untracked_reply(question: Question, switch: Datapath, subject: str) -> Fault:
    """The cause if conntrack finds the sender's second packet invalid, because it has not seen the reply."""
    fact = f"{subject} it as invalid from the second packet on: the reply has bypassed conntrack"
    acl = _stateless_acl(question, question.back, switch)
    if acl is None:
        return Fault(f"{fact}, for example through an allow-stateless ACL", _switch_row(switch, "acls"))
    culprit = Row("ACL", f"{acl.holder} {acl.row.direction} {acl.row.priority}", "action", acl.row.uuid)
    remedy = nbctl("set", "ACL", acl.row.uuid, "action=allow-related")
    return Fault(f"{fact} through an allow-stateless ACL: {acl.title}", culprit, (remedy,))


def _stateless_acl(question: Question, leg: Leg | None, switch: Datapath) -> AttachedAcl | None:
    """The first `allow-stateless` ACL that a packet has matched on a switch."""
    for step in _steps_on(leg, switch):
        acl = acl_behind(question, step)
        if acl and acl.row.action == "allow-stateless":
            return acl
    return None


def _steps_on(leg: Leg | None, switch: Datapath) -> list[TraceStep]:
    if leg is None:
        return []
    return [step for step in leg.tables if step.datapath is switch]


def _by_datapath(question: Question, last: TraceStep, cause: Fault) -> Fault:
    """Make the cause for an ACK that conntrack finds invalid uncertain, if the host has the userspace datapath."""
    host = last.host
    if host == ANY_HOST:
        host = host_of_mac(question.network, last.datapath.uuid, last.packet[slot.ETH_DST])
    chassis = question.network.chassis(host)
    if chassis is None or ChassisConfig.datapath_type(chassis.other_config) != "netdev":
        return cause
    sentence = f"{cause.sentence}; but that host uses the userspace datapath, whose conntrack may accept the packet"
    return replace(cause, sentence=sentence, fate=Fate.PERHAPS_LOST)


def _tracked_at_localnet(question: Question, leg: Leg, last: TraceStep) -> Fault | None:
    """The cause if a localnet port has dropped a packet as invalid.

    That port uses conntrack only on a switch with a load balancer.
    """
    port = _port_at(question, leg, last)
    switch = last.datapath
    northbound = question.northbound
    if port.kind != "localnet":
        return None
    rows = northbound.where(nb.LogicalSwitch, "_uuid", switch.northbound, columns="load_balancer")
    balancers = northbound.among(nb.LoadBalancer, "_uuid", [uuid for row in rows for uuid in row.load_balancer])
    if not balancers:
        return None

    packets = "the reply" if leg is question.back else "it from the second packet on"
    fact = (
        f"{place(switch)} drops {packets} as invalid: its load balancer makes {port.name} use conntrack, "
        "and one host sees only one direction of the connection there"
    )
    culprit = _switch_row(switch, "load_balancer")
    words = ["ls-lb-del", question.record(switch)]
    if len(balancers) == 1:
        words.append(question.balancer_name(balancers[0]))

    # Suggest no fix for traffic to a VIP of this switch, which needs the load balancer.
    if any(step.stage == Stage.LS_IN_LB and step.hint for step in _steps_on(question.there, switch)):
        return Fault(fact, culprit)
    return Fault(fact, culprit, (nbctl(*words),))


def by_stateless(question: Question, switch: Datapath, fact: str, need: Allow | None = None) -> Fault | None:
    """The cause if an `allow-stateless` ACL made the request bypass a switch's conntrack.

    `fact` describes the consequence.
    """
    acl = _stateless_acl(question, question.there, switch)
    if acl is None:
        return None
    row = acl.row
    culprit = Row("ACL", f"{row.direction} {row.priority}", "action", row.uuid)
    remedy = nbctl("set", "ACL", row.uuid, "action=allow-related", need=need)
    return Fault(f"{fact}, because the request was allowed statelessly: {row.match}", culprit, (remedy,))


def _when(question: Question, leg: Leg) -> str:
    if leg is question.later:
        return f" from the second packet on, which has the backend's address {leg.seen_destination}"
    return " on the return path" if leg is question.back else ""


def _drops_by_default(question: Question, switch: Datapath, evaluation: TraceStep) -> bool:
    """Whether `default_acl_drop` is set, and the last flow that evaluated ACLs is not that of a dropping one."""
    is_acl_flow = 0 <= evaluation.priority - PRIORITY_OFFSET <= HIGHEST
    if is_acl_flow and not lets_pass(evaluation.actions):
        return False
    rows = question.northbound.where(nb.NBGlobal)
    in_zone = [row for row in rows if question.network.share_zone(row.uuid, switch.northbound)]
    return any(GlobalOptions.default_acl_drop(row.options) for row in in_zone)


def _by_default(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a drop by `default_acl_drop`."""
    fact = f"no ACL of {place(last.datapath)} allows it{_when(question, leg)}, and NB_Global has default_acl_drop=true"
    options = {ACLOptions.apply_after_lb: "true"} if last.stage == Stage.LS_IN_ACL_AFTER_LB_ACTION else {}
    # `acl-add` treats ACLs that differ only in this option as duplicates, so vary the priority too.
    priority = 1 if options else 0
    lowest = nb.ACL(direction="from-lport" if last.is_ingress else "to-lport", priority=priority, options=options)
    remedy = _allow_command(question, leg, last, AttachedAcl(lowest, "switch", ""))
    return Fault(fact, Row("NB_Global", ".", "options"), (remedy,))


def _unparsable_acl(question: Question, leg: Leg, step: TraceStep) -> nb.ACL | None:
    """The ACL with a syntax error that is most likely meant to allow a packet.

    The packet meets all of its conditions that can be read, and no other such ACL has more of them.
    """
    fitting = []
    for acl in _unparsable_acls(question, step):
        if all(holds(question, leg, step, condition) for condition in readable_conditions(acl.match)):
            fitting.append(acl)
    return max(fitting, key=lambda acl: len(readable_conditions(acl.match)), default=None)


def _unparsable_acls(question: Question, step: TraceStep) -> Iterator[nb.ACL]:
    """The allowing ACLs that would take precedence if their matches could be parsed."""
    if step.stage not in ACL_EVAL:
        return
    network = question.network
    direction = "from-lport" if step.is_ingress else "to-lport"
    pipeline = "ingress" if step.is_ingress else "egress"

    flows = tables_in(network).table((step.datapath.uuid, (pipeline, step.number)))
    for flow in flows.candidates(list(step.packet), [], network.port_number.names.__getitem__):
        if flow.priority <= step.priority or not is_unreadable(flow.match):
            continue
        for row in question.northbound.where(nb.ACL, "priority", flow.priority - PRIORITY_OFFSET):
            if row.direction == direction and row.match in flow.match and "allow" in row.action:
                yield row


def _port_at(question: Question, leg: Leg, step: TraceStep) -> LogicalPort:
    """The port to which the ACLs of this trace step apply: `inport` in the ingress pipeline, `outport` in the egress
    pipeline.
    """
    return question.network.port_at(step.packet[INPORT if step.is_ingress else OUTPORT]) or leg.port


def _allow_command(question: Question, leg: Leg, last: TraceStep, acl: AttachedAcl) -> Fix:
    """The command that adds an ACL for just this traffic, with a higher priority than the ACL that dropped it."""
    port = _port_at(question, leg, last)
    is_reply = leg is question.back and leg.resolved
    is_stateful = _prefers_stateful_acl(question, leg, last.datapath, port)
    # If a reply was dropped, allow the request with a stateful ACL at the same port instead.
    is_turned = is_reply and is_stateful
    direction = OPPOSITE[acl.row.direction] if is_turned else acl.row.direction
    port_field, far_side = ("inport", "dst") if direction == "from-lport" else ("outport", "src")

    packet = last.packet.copy()
    if not is_reply and packet[slot.CT_MARK] and question.network.translates_acls():
        packet[slot.TP_DST] = packet[slot.CT_TP_DST]
    sides = (far_side,) if port.kind in MACHINES else ("src", "dst")
    traffic = match_for(question, packet, sides, is_reply=is_reply, is_turned=is_turned)

    match = f"{port_field} == {quote(port.name)} && {traffic}"
    verdict = "allow-related" if is_stateful and traffic != "arp" else "allow"
    words = acl_above(question, last.datapath, acl, is_turned=is_turned)
    need = _need(question, leg, last, acl.row)
    return nbctl_rule(*words, match=match, verdict=verdict, ipv6=question.ipv6, need=need)


def _prefers_stateful_acl(question: Question, leg: Leg, switch: Datapath, port: LogicalPort) -> bool:
    """Whether a new ACL at a port should be stateful.

    That does not work on router ports, which have no conntrack state. Nor is it safe on a logical switch without
    stateful ACLs, where the first one would let replies bypass all other ACLs. But a stateless rule for the replies of
    the whole internet would be worse, and without a test of the fix, nothing adds a rule for the replies.
    """
    if port.kind not in MACHINES:
        return False
    if is_on_internet(question.network, question.goal) or not question.tests_fix:
        return True
    return any(step.packet[slot.CT_STATE] for step in _steps_on(leg, switch))


def _ip_addresses(packet: PacketFields, *, ipv6: bool) -> tuple[int, int]:
    """A packet's source and destination."""
    if ipv6:
        return packet[slot.IPV6_SRC], packet[slot.IPV6_DST]
    return packet[slot.NW_SRC], packet[slot.NW_DST]


def acl_above(
    question: Question, switch: Datapath, attached: AttachedAcl, *, is_turned: bool = False
) -> tuple[object, ...]:
    """The arguments that add an ACL just above another, up to the match.

    With `is_turned`, it has the opposite direction.
    """
    acl = attached.row
    holder = question.record(switch) if attached.kind == "switch" else attached.holder
    is_ambiguous = all(
        question.northbound.where(table, "name", holder, columns="") for table in (nb.LogicalSwitch, nb.PortGroup)
    )
    options = [f"--type={attached.kind.replace(' ', '-')}"] if is_ambiguous else []
    if acl.tier:
        options.append(f"--tier={acl.tier}")
    if ACLOptions.apply_after_lb(acl.options) and not is_turned:
        options.append("--apply-after-lb")
    direction = OPPOSITE[acl.direction] if is_turned else acl.direction
    return *make_room("ACL", acl), *options, "acl-add", holder, direction, min(acl.priority + 1, HIGHEST)


def _in_rule(question: Question, ip: int) -> str:
    """An address for a rule. One for the address that stands for `internet` would allow a single server."""
    address = text_of(ip, ipv6=question.ipv6)
    return CIDR if question.has_internet and address in INTERNET.addresses else address


def _need(question: Question, leg: Leg, last: TraceStep, acl: nb.ACL) -> Allow | None:
    """The need to allow a dropped packet, unless it is ARP or ND."""
    if not leg.resolved:
        return None
    packet = last.packet
    is_reply = leg is question.back
    source, destination = _ip_addresses(packet, ipv6=question.ipv6)
    server_port = packet[slot.TP_SRC if is_reply else slot.TP_DST]
    return Allow(
        acl,
        inport=question.network.port_at(packet[INPORT]),
        outport=question.network.port_at(packet[OUTPORT]),
        version=6 if question.ipv6 else 4,
        source=_in_rule(question, source),
        destination=_in_rule(question, destination),
        protocol=question.traffic.protocol.removeprefix("ip/"),
        number=server_port if question.traffic.port else 0,
        is_reply=is_reply,
    )


def make_room(table: str, row: nb.ACL | nb.LogicalRouterPolicy) -> tuple[str, ...]:
    """The `ovn-nbctl` arguments that lower an ACL's or policy's priority by one, if no rule could go above it."""
    if row.priority != HIGHEST:
        return ()
    return "set", table, row.uuid, f"priority={HIGHEST - 1}", "--"


def match_for(
    question: Question, packet: PacketFields, sides: tuple[str, ...], *, is_reply: bool, is_turned: bool = False
) -> str:
    """A match on a packet's protocol, its server's L4 port, and the addresses in `sides` (`src`, `dst`).

    With `is_turned`, the match is for the request that the packet replies to.
    """
    if packet[slot.ETH_TYPE] == ETH_ARP:
        return "arp"

    ipv6 = packet[slot.ETH_TYPE] == ETH_IPV6
    version = 6 if ipv6 else 4
    source, destination = _ip_addresses(packet, ipv6=ipv6)
    if is_turned:
        source, destination = destination, source
    ips = {"src": source, "dst": destination}
    addresses = " && ".join(f"ip{version}.{side} == {_in_rule(question, ips[side])}" for side in sides)
    if question.goal.key == INTERNET.key:
        # The user has asked for all of its servers. Only the user can choose its clients, or the senders of stateless
        # replies.
        addresses = addresses.replace(f".dst == {CIDR}", f".dst {PUBLIC[ipv6]}")

    protocol = packet[slot.NW_PROTO]
    matches_reply = is_reply and not is_turned
    if protocol in (ICMP, ICMPV6):
        icmp_type = f".type == {packet[slot.TP_SRC]}" if matches_reply else ""
        return f"{addresses} && icmp{version}{icmp_type}"
    if protocol not in NAMES:
        return f"{addresses} && ip.proto == {protocol}"

    server_port = packet[slot.TP_SRC if is_reply else slot.TP_DST]
    if not matches_reply:
        return f"{addresses} && {NAMES[protocol]}.dst == {server_port}"
    match = f"{addresses} && {NAMES[protocol]}.src == {server_port}"
    if protocol == TCP:
        # Require the ACK flag, or the server could open connections to every port of the client.
        match += " && tcp.flags == 0x10/0x10"
    return match


def by_port_security(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a drop by port security, which also drops the packets of disabled ports."""
    port = _port_at(question, leg, last)
    row = question.northbound.named(nb.LogicalSwitchPort, port.name)
    if row is not None and row.enabled is False:
        return next(disabled(question, port, row))
    if row is not None and row.type == "router" and not port.security:
        # A port that leads to no working router is closed like a disabled one.
        peer = peer_of(question, row)
        cause = disabled_router(question, peer) if peer else dangling(question, row)
        if cause:
            return cause
    return refused_address(question, port, last)


def refused_address(question: Question, port: LogicalPort, step: TraceStep) -> Fault:
    """The cause if the port security of a port does not allow the addresses of a step's packet."""
    packet = step.packet
    ipv6 = packet[slot.ETH_TYPE] == ETH_IPV6
    source, destination = _ip_addresses(packet, ipv6=ipv6)
    if step.is_ingress:
        verb = "send from"
        mac = format_mac(packet[slot.ETH_SRC])
        address = text_of(source, ipv6=ipv6)
    else:
        verb = "receive for"
        mac = format_mac(packet[slot.ETH_DST])
        address = text_of(destination, ipv6=ipv6)

    row = port_with_ids(question.network, port.name)
    if row and (fault := forbidden_fixed_ip(row, mac, address)):
        return fault
    if cause := _by_invalid_entry(question, port):
        return cause
    used = f"{mac} {address}"
    fact = f"port_security of {port.name} does not let it {verb} {used}, only {' or '.join(port.security)}"
    remedy = nbctl("lsp-set-port-security", port.name, *port.security, used, need=AllowAddress(port, address))
    return Fault(fact, Row("Logical_Switch_Port", port.name, "port_security", row.uuid if row else ""), (remedy,))


def _by_invalid_entry(question: Question, port: LogicalPort) -> Fault | None:
    """The cause if a port's `port_security` has an invalid entry, which may be meant to allow the packet."""
    rows = question.northbound.where(nb.LogicalSwitchPort, "name", port.name, columns="port_security")
    if rows and any(text.strip() and not parse_entry(text) for text in rows[0].port_security):
        return known_fault(question, rows[0], "port_security")
    return None


def arp_blocked(question: Question, leg: Leg) -> Iterator[Fault]:
    """The cause if port security does not let a VM answer ARP for an additional address."""
    port = question.goal.port
    address = parse_address(leg.seen_destination)
    if port is None or address is None:
        return
    is_additional = leg.seen_destination in question.goal.addresses and leg.seen_destination not in ips_of(port)
    is_refused = leg.tables and leg.tables[-1].stage in REFUSING
    if not is_additional or is_refused:
        return
    allowed = allowed_by(port.security)
    if not allowed or any(prefix.covers(address) for prefix in allowed):
        return

    fact = f"port_security of {port.name} does not let it answer for {address}, only for {' or '.join(port.security)}"
    entry = f"{format_mac(allowed[0].mac)} {address}"
    remedy = nbctl("lsp-set-port-security", port.name, *port.security, entry, need=AllowAddress(port, str(address)))
    yield Fault(fact, Row("Logical_Switch_Port", port.name, "port_security"), (remedy,))
