"""Causes for packets that an ACL or port security drops."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.evidence import Evidence, Fate, Row
from pyovn.core.value import Value, replace
from pyovn.diagnostics.clouds.known import describe, describe_holder, owner_of
from pyovn.diagnostics.clouds.needs import Allow, AllowAddress
from pyovn.diagnostics.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.endpoints.lookup import INTERNET, ips_of
from pyovn.diagnostics.explain.causes.machines import disabled
from pyovn.diagnostics.explain.causes.router_ports import dangling, disabled_router
from pyovn.diagnostics.explain.causes.router_rows import peer_of
from pyovn.diagnostics.explain.causes.sender_groups import unseen_sender
from pyovn.diagnostics.explain.known import known_fault
from pyovn.diagnostics.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.addresses import allowed_by, parse_address, text_of
from pyovn.diagnostics.network.stages import ACL_EVAL, REFUSING
from pyovn.diagnostics.network.view import ANY_HOST, MACHINES
from pyovn.diagnostics.network.words import CIDR, called, nbctl, nbctl_rule, place
from pyovn.diagnostics.outside.machines import is_on_internet
from pyovn.diagnostics.reach.flows import lets_pass, tables_in
from pyovn.diagnostics.reach.mac_hosts import host_of_mac
from pyovn.diagnostics.reach.matches import is_unreadable
from pyovn.diagnostics.reach.traffic import NAMES
from pyovn.diagnostics.reach.values import INPORT, OUTPORT
from pyovn.logical.lexer import quote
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


class HeldAcl(Value, frozen=True):
    """An ACL row, with the kind and name of the switch or port group that it is attached to."""

    row: nb.ACL
    kind: str
    holder: str

    @property
    def title(self) -> str:
        """The ACL's name in messages, such as `ACL to-lport 1000 of switch web`."""
        if rule := describe(nb.ACL, "", self.row.external_ids):
            holder = describe_holder(
                nb.LogicalSwitch if self.kind == "switch" else nb.PortGroup, self.holder, self.row.external_ids
            )
            return f"{rule} of {holder}" if holder else rule
        return f"ACL {self.row.direction} {self.row.priority} of {self.kind} {self.holder}"

    def with_match(self, text: str) -> str:
        """Append the match to a text about the ACL, unless a cloud has a unique name for the rule."""
        cloud = owner_of("", self.row.external_ids)
        return text if cloud and cloud.names_rules else f"{text}: {self.row.match}"


def acl_behind(question: Question, table: TraceStep) -> HeldAcl | None:
    """The ACL whose logical flow a packet has matched, or None.

    Identical flows of several logical switches share one Logical_Flow row, so its stage hint may name another switch's
    ACL. The ACL that is attached to this switch is preferred.
    """
    northbound = question.northbound
    switch = table.datapath
    if not table.hint or table.stage not in (*ACL_EVAL, Stage.LS_IN_PRE_ACL, Stage.LS_OUT_PRE_ACL):
        return None
    row = northbound.hinted(nb.ACL, table.hint)
    direction = "from-lport" if table.is_ingress else "to-lport"
    alike = []
    priority = table.priority - PRIORITY_OFFSET
    if row is not None:
        for each in northbound.where(nb.ACL, "match", row.match):
            if (each.priority, each.direction, each.action, each.tier) == (
                row.priority,
                row.direction,
                row.action,
                row.tier,
            ):
                alike.append(each)
    elif 0 <= priority <= HIGHEST:
        # The stage hint may be stale (see `Question.of_router`), so find the ACL by its priority and match.
        ranked = northbound.where(nb.ACL, "priority", priority)
        alike = [each for each in ranked if each.direction == direction and f"({each.match})" in f"({table.match})"]
    alike = [each for each in alike if question.network.share_zone(each.uuid, switch.northbound)]
    for acl in sorted(alike, key=lambda each: not each.uuid.startswith(table.hint)):
        for group in northbound.where(nb.PortGroup, "acls", acl.uuid, columns="name"):
            if question.southbound.named(sb.PortGroup, f"{switch.key}_{group.name}"):
                return HeldAcl(acl, "port group", group.name)
        if any(
            each.uuid == switch.northbound for each in northbound.where(nb.LogicalSwitch, "acls", acl.uuid, columns="")
        ):
            return HeldAcl(acl, "switch", switch.name)
    return HeldAcl(row, "switch", switch.name) if row else None


def by_acl(question: Question, leg: Leg, last: TraceStep) -> Evidence:
    """The cause for a drop in an ACL stage."""
    chosen = next((table for table in reversed(leg.tables) if table.stage in ACL_EVAL), last)
    acl = acl_behind(question, chosen)
    is_invalid = acl is None and "ct.inv" in match_uses(chosen.match).fields
    subject = f"{acl.title} {acl.row.action}s" if acl else f"{place(last.datapath)} drops"
    if is_invalid and (found := _tracked_at_localnet(question, leg, last)):
        return _by_datapath(question, last, found) if leg is question.later else found
    if leg is question.back and leg.resolved:
        # Without an ACL, conntrack has dropped the reply. A stateless rule would let it bypass conntrack too.
        blank_rule = nb.ACL(direction="from-lport" if last.is_ingress else "to-lport")
        need = _need(question, leg, last, acl.row if acl else blank_rule)
        if found := by_stateless(question, last.datapath, f"{subject} the reply", need):
            return found
    if is_invalid and leg is question.later:
        return _by_datapath(question, last, _untracked_reply(question, last.datapath, subject))
    if is_invalid:
        fact = (
            f"{subject} the reply from {leg.seen_source} as invalid: it matches no request that conntrack has "
            "seen at this port"
        )
        return Evidence(fact, Row("Logical_Switch", called(last.datapath), "acls", last.datapath.northbound))
    broken = _unreadable(question, chosen)
    if broken and (fault := known_fault(question, broken, "match")):
        fact = (
            f"{subject} it{_when(question, leg)}, and the ACL {broken.priority} that may be meant to allow it "
            "does not parse"
        )
        decided = Row("ACL", f"{broken.direction} {broken.priority}", "match", broken.uuid)
        return Evidence(f"{fact}: {broken.match}", decided, fault.remedy)
    row = acl.row if acl and acl.row.action in ("drop", "reject") else None
    if row is None and not _drops_by_default(question, last.datapath, chosen):
        fact = (
            f"{place(last.datapath)} drops it{_when(question, leg)} by a flow that no northbound ACL explains: "
            f"{chosen.match}"
        )
        return Evidence(
            fact, Row("Logical_Switch", called(last.datapath), "acls", last.datapath.northbound), fate=Fate.PERHAPS_LOST
        )
    if unseen := unseen_sender(question, chosen, row, _need(question, leg, last, row) if row else None):
        return replace(
            unseen,
            sentence=f"{subject if row else 'default_acl_drop drops'} it{_when(question, leg)}: {unseen.sentence}",
        )
    if acl is None or row is None:
        return _by_default(question, leg, last)
    fact = acl.with_match(f"{subject} it{_when(question, leg)}")
    decided = Row("ACL", f"{acl.holder} {row.direction} {row.priority}", "match", row.uuid)
    return Evidence(fact, decided, (_allow(question, leg, last, acl),))


def _untracked_reply(question: Question, switch: Datapath, subject: str) -> Evidence:
    """The cause if conntrack finds the sender's second packet invalid, because it has not seen the reply."""
    fact = f"{subject} it as invalid from the second packet on: the reply has bypassed conntrack"
    steps = [step for step in question.back.tables if step.datapath is switch] if question.back else []
    for held in filter(None, (acl_behind(question, step) for step in steps)):
        if held.row.action == "allow-stateless":
            decided = Row("ACL", f"{held.holder} {held.row.direction} {held.row.priority}", "action", held.row.uuid)
            remedy = nbctl("set", "ACL", held.row.uuid, "action=allow-related")
            return Evidence(f"{fact} through an allow-stateless ACL: {held.title}", decided, (remedy,))
    return Evidence(
        f"{fact}, for example through an allow-stateless ACL",
        Row("Logical_Switch", called(switch), "acls", switch.northbound),
    )


def _by_datapath(question: Question, last: TraceStep, cause: Evidence) -> Evidence:
    """Make the cause for an ACK that conntrack finds invalid uncertain, if the host has the userspace datapath."""
    chassis = question.network.chassis(
        last.host
        if last.host != ANY_HOST
        else host_of_mac(question.network, last.datapath.uuid, last.packet[slot.ETH_DST])
    )
    if chassis is None or ChassisConfig.datapath_type(chassis.other_config) != "netdev":
        return cause
    return replace(
        cause,
        sentence=f"{cause.sentence}; but that host uses the userspace datapath, whose conntrack may accept the packet",
        fate=Fate.PERHAPS_LOST,
    )


def _tracked_at_localnet(question: Question, leg: Leg, last: TraceStep) -> Evidence | None:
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
    fact = (
        f"{place(switch)} drops {'the reply' if leg is question.back else 'it from the second packet on'} as invalid: "
        f"its load balancer makes {port.name} use conntrack, and one host sees only one direction of the "
        "connection there"
    )
    remedy = nbctl(
        "ls-lb-del", question.record(switch), *([question.balancer_name(balancers[0])] if len(balancers) == 1 else [])
    )
    # Suggest no fix for traffic to a VIP of this switch, which needs the load balancer.
    steps = (step for step in question.there.tables if step.datapath is switch) if question.there else ()
    is_needed = any(step.stage == Stage.LS_IN_LB and step.hint for step in steps)
    return Evidence(
        fact, Row("Logical_Switch", called(switch), "load_balancer", switch.northbound), () if is_needed else (remedy,)
    )


def by_stateless(question: Question, switch: Datapath, fact: str, need: Allow | None = None) -> Evidence | None:
    """The cause if an `allow-stateless` ACL made the request bypass a switch's conntrack.

    `fact` describes the consequence.
    """
    steps = question.there.tables if question.there else ()
    acls = (acl_behind(question, table) for table in steps if table.datapath is switch)
    row = next((acl.row for acl in acls if acl and acl.row.action == "allow-stateless"), None)
    if row is None:
        return None
    decided = Row("ACL", f"{row.direction} {row.priority}", "action", row.uuid)
    remedy = nbctl("set", "ACL", row.uuid, "action=allow-related", need=need)
    return Evidence(f"{fact}, because the request was allowed statelessly: {row.match}", decided, (remedy,))


def _when(question: Question, leg: Leg) -> str:
    if leg is question.later:
        return f" from the second packet on, which has the backend's address {leg.seen_destination}"
    return " on the return path" if leg is question.back else ""


def _drops_by_default(question: Question, switch: Datapath, chosen: TraceStep) -> bool:
    """Whether `default_acl_drop` is set, and the last flow that evaluated ACLs is not that of a dropping one."""
    if 0 <= chosen.priority - PRIORITY_OFFSET <= HIGHEST and not lets_pass(chosen.actions):
        return False
    roots = [
        row
        for row in question.northbound.where(nb.NBGlobal)
        if question.network.share_zone(row.uuid, switch.northbound)
    ]
    return any(GlobalOptions.default_acl_drop(row.options) for row in roots)


def _by_default(question: Question, leg: Leg, last: TraceStep) -> Evidence:
    """The cause for a drop by `default_acl_drop`."""
    fact = f"no ACL of {place(last.datapath)} allows it{_when(question, leg)}, and NB_Global has default_acl_drop=true"
    options = {ACLOptions.apply_after_lb: "true"} if last.stage == Stage.LS_IN_ACL_AFTER_LB_ACTION else {}
    # `acl-add` treats ACLs that differ only in this option as duplicates, so vary the priority too.
    lowest = nb.ACL(direction="from-lport" if last.is_ingress else "to-lport", priority=len(options), options=options)
    return Evidence(
        fact, Row("NB_Global", ".", "options"), (_allow(question, leg, last, HeldAcl(lowest, "switch", "")),)
    )


def _unreadable(question: Question, table: TraceStep) -> nb.ACL | None:
    """An allowing ACL that would take precedence if its match could be parsed."""
    network = question.network
    direction, pipeline = ("from-lport", "ingress") if table.is_ingress else ("to-lport", "egress")
    if table.stage not in ACL_EVAL:
        return None
    flows = tables_in(network).table((table.datapath.uuid, (pipeline, table.number)))
    for flow in flows.candidates(list(table.packet), [], network.port_number.names.__getitem__):
        if flow.priority > table.priority and is_unreadable(flow.match):
            rows = question.northbound.where(nb.ACL, "priority", flow.priority - PRIORITY_OFFSET)
            fitting = [
                row for row in rows if row.direction == direction and row.match in flow.match and "allow" in row.action
            ]
            if fitting:
                return fitting[0]
    return None


def _port_at(question: Question, leg: Leg, table: TraceStep) -> LogicalPort:
    """The port to which the ACLs of this trace step apply: `inport` in the ingress pipeline, `outport` in the egress
    pipeline.
    """
    return question.network.port_at(table.packet[INPORT if table.is_ingress else OUTPORT]) or leg.port


def _allow(question: Question, leg: Leg, last: TraceStep, held: HeldAcl) -> str:
    """The command that adds an ACL for just this traffic, with a higher priority than the ACL that dropped it."""
    acl = held.row
    # If a reply was dropped, allow the request with a stateful ACL at the same port instead. That does not work on
    # router ports, which have no conntrack state. Nor is it safe on a logical switch without stateful ACLs, where the
    # first stateful ACL would let replies bypass all other ACLs.
    port = _port_at(question, leg, last)
    is_reply = leg is question.back and leg.resolved
    is_tracked = port.kind in MACHINES and any(
        each.packet[slot.CT_STATE] for each in leg.tables if each.datapath is last.datapath
    )
    # But a stateless rule for the replies of the whole internet would be worse, and without a test, nothing adds a rule
    # for the replies.
    is_tracked |= port.kind in MACHINES and (is_on_internet(question.network, question.goal) or not question.tests_fix)
    is_turned = is_reply and is_tracked
    side, far = ("inport", "dst") if (acl.direction == "from-lport") != is_turned else ("outport", "src")
    packet = last.packet.copy()
    if not is_reply and packet[slot.CT_MARK] and question.network.translates_acls():
        packet[slot.TP_DST] = packet[slot.CT_TP_DST]
    traffic = match_for(
        question, packet, (far,) if port.kind in MACHINES else ("src", "dst"), is_reply=is_reply, is_turned=is_turned
    )
    match = f"{side} == {quote(port.name)} && {traffic}"
    verdict = "allow-related" if is_tracked and traffic != "arp" else "allow"
    words = acl_above(question, last.datapath, held, is_turned=is_turned)
    return nbctl_rule(*words, match=match, verdict=verdict, ipv6=question.ipv6, need=_need(question, leg, last, acl))


def acl_above(question: Question, switch: Datapath, held: HeldAcl, *, is_turned: bool = False) -> tuple[object, ...]:
    """The arguments that add an ACL just above another, up to the match.

    With `is_turned`, it has the opposite direction.
    """
    acl = held.row
    holder = question.record(switch) if held.kind == "switch" else held.holder
    is_ambiguous = all(
        question.northbound.where(table, "name", holder, columns="") for table in (nb.LogicalSwitch, nb.PortGroup)
    )
    options = [f"--type={held.kind.replace(' ', '-')}"] if is_ambiguous else []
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
    source, destination = (slot.IPV6_SRC, slot.IPV6_DST) if question.ipv6 else (slot.NW_SRC, slot.NW_DST)
    ports = question.network.port_at(packet[INPORT]), question.network.port_at(packet[OUTPORT])
    addresses = _in_rule(question, packet[source]), _in_rule(question, packet[destination])
    server_port = slot.TP_SRC if is_reply else slot.TP_DST
    number = packet[server_port] if question.traffic.port else 0
    return Allow(
        acl,
        *ports,
        6 if question.ipv6 else 4,
        *addresses,
        question.traffic.protocol.removeprefix("ip/"),
        number,
        is_reply,
    )


def make_room(table: str, row: nb.ACL | nb.LogicalRouterPolicy) -> tuple[str, ...]:
    """The `ovn-nbctl` arguments that lower an ACL's or policy's priority by one, if it has the highest possible
    priority; otherwise empty.
    """
    return ("set", table, row.uuid, f"priority={HIGHEST - 1}", "--") if row.priority == HIGHEST else ()


def match_for(
    question: Question, packet: PacketFields, sides: tuple[str, ...], *, is_reply: bool, is_turned: bool = False
) -> str:
    """A match on a packet's protocol, its server's L4 port, and the addresses in `sides` (`src`, `dst`).

    With `is_turned`, the match is for the request that the packet replies to.
    """
    if packet[slot.ETH_TYPE] == ETH_ARP:
        return "arp"
    ipv6 = packet[slot.ETH_TYPE] == ETH_IPV6
    protocol = packet[slot.NW_PROTO]
    source, target = (slot.IPV6_SRC, slot.IPV6_DST) if ipv6 else (slot.NW_SRC, slot.NW_DST)
    slots = {"src": target, "dst": source} if is_turned else {"src": source, "dst": target}
    addresses = " && ".join(
        f"ip{6 if ipv6 else 4}.{side} == {_in_rule(question, packet[slots[side]])}" for side in sides
    )
    if question.goal.key == INTERNET.key:
        # The user has asked for all of its servers. Only the user can choose its clients, or the senders of stateless
        # replies.
        addresses = addresses.replace(f".dst == {CIDR}", f".dst {PUBLIC[ipv6]}")
    if protocol in (ICMP, ICMPV6):
        kind = f".type == {packet[slot.TP_SRC]}" if is_reply and not is_turned else ""
        return f"{addresses} && icmp{6 if ipv6 else 4}{kind}"
    if protocol not in NAMES:
        return f"{addresses} && ip.proto == {protocol}"
    service = packet[slot.TP_SRC if is_reply else slot.TP_DST]
    if not is_reply or is_turned:
        return f"{addresses} && {NAMES[protocol]}.dst == {service}"
    # Require the ACK flag, or the server could open connections to every port of the client.
    return f"{addresses} && {NAMES[protocol]}.src == {service}{' && tcp.flags == 0x10/0x10' if protocol == TCP else ''}"


def by_port_security(question: Question, leg: Leg, last: TraceStep) -> Evidence:
    """The cause for a drop by port security, which also drops the packets of disabled ports."""
    sends = last.is_ingress
    port = _port_at(question, leg, last)
    row = question.northbound.named(nb.LogicalSwitchPort, port.name)
    if row is not None and row.enabled is False:
        return next(disabled(question, port, row))
    if row is not None and row.type == "router" and not port.security:
        # A port that leads to no working router is closed like a disabled one.
        peer = peer_of(question, row)
        if cause := disabled_router(question, peer) if peer else dangling(question, row):
            return cause
    packet = last.packet
    ipv6 = last.packet[slot.ETH_TYPE] == ETH_IPV6
    mac = format_mac(packet[slot.ETH_SRC if sends else slot.ETH_DST])
    source, destination = (slot.IPV6_SRC, slot.IPV6_DST) if ipv6 else (slot.NW_SRC, slot.NW_DST)
    at = source if sends else destination
    used = f"{mac} {text_of(packet[at], ipv6=ipv6)}"
    fact = f"port_security of {port.name} does not let it {'send from' if sends else 'receive for'} {used}"
    remedy = nbctl(
        "lsp-set-port-security",
        port.name,
        *port.security,
        used,
        need=AllowAddress(port, text_of(packet[at], ipv6=ipv6)),
    )
    decided = Row("Logical_Switch_Port", port.name, "port_security", row.uuid if row else "")
    return Evidence(f"{fact}, only {' or '.join(port.security)}", decided, (remedy,))


def arp_blocked(question: Question, leg: Leg) -> Iterator[Evidence]:
    """The cause if port security does not let a VM answer ARP for an additional address."""
    port = question.goal.port
    address = parse_address(leg.seen_destination)
    last = leg.tables[-1] if leg.tables else None
    if port is None or address is None or leg.seen_destination in ips_of(port) or (last and last.stage in REFUSING):
        return
    listed = allowed_by(port.security)
    if listed and not any(each.covers(address) for each in listed) and leg.seen_destination in question.goal.addresses:
        fact = (
            f"port_security of {port.name} does not let it answer for {address}, only for {' or '.join(port.security)}"
        )
        entry = f"{format_mac(listed[0].mac)} {address}"
        remedy = nbctl("lsp-set-port-security", port.name, *port.security, entry, need=AllowAddress(port, str(address)))
        yield Evidence(fact, Row("Logical_Switch_Port", port.name, "port_security"), (remedy,))
