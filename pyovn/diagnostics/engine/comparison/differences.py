"""The rules of a switch or router that only one database has, or that a transaction which may not have committed
changes.

For example, the northbound file was copied after somebody had added an ACL for `tcp.dst == 22`, and the southbound file
before. The ACL's switch then has a `Difference` with that match, so answers about SSH there are unknown, and others are
not affected. `configured.py` and `compiled.py` turn the two databases into comparable rules.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from pyovn.catalogue.fault import Row
from pyovn.diagnostics.engine.comparison.compiled import Compilation
from pyovn.diagnostics.engine.comparison.configured import Configuration, is_valid_port
from pyovn.diagnostics.engine.comparison.rules import EVERYTHING, SECURITY, Rule, address_tests, bare, prefix_of
from pyovn.diagnostics.engine.reach.conjuncts import conjuncts
from pyovn.diagnostics.model.database.fetch import undone
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.database.rows import FetchedRows
from pyovn.diagnostics.model.network.provenance import Copy, Provenance
from pyovn.diagnostics.model.network.view import NORTHBOUND, ReadNetwork
from pyovn.diagnostics.model.network.words import called, place
from pyovn.logical.user_rules import original_match
from pyovn.ovsdb.change import Change, changed_columns
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import FlowIds, PortOptions

_ADDRESS_SET = re.compile(r"\$([A-Za-z_][\w.]*)")
_GLOBAL_OPTIONS = (
    "default_acl_drop",
    "use_ct_inv_match",
    "acl_ct_translation",
    "ignore_lsp_down",
    "use_common_zone",
    "always_tunnel",
)
"""The options of NB_Global that decide the fate of packets. `ovn-northd` copies them to SB_Global."""
_OTHER_SOURCES: tuple[type[Table], ...] = (nb.LogicalRouterPort, nb.LogicalSwitchPort, nb.NAT, nb.LoadBalancer)
"""The tables whose rows also cause flows that look like routes or NAT rules."""
_WITH_RULES = (
    nb.ACL,
    nb.AddressSet,
    nb.LoadBalancer,
    nb.LoadBalancerGroup,
    nb.LogicalRouter,
    nb.LogicalRouterPolicy,
    nb.LogicalRouterPort,
    nb.LogicalRouterStaticRoute,
    nb.LogicalSwitch,
    nb.LogicalSwitchPort,
    nb.NAT,
    nb.PortGroup,
)
_RULE_COLUMNS = {"ports", "acls", "load_balancer", "load_balancer_group", "static_routes", "policies", "nat"}
"""The columns of a switch or router that refer to the rows with rules."""


class Difference(NamedTuple):
    sentence: str
    row: Row
    match: str
    """The packets whose fate may depend on it, as a logical match."""
    is_by_address: bool = False
    """Whether the match holds on every datapath, because it names ports and addresses."""

    @property
    def is_of_link(self) -> bool:
        """Whether it concerns a port that leads to another switch, a router or a physical network."""
        return self.row.table in ("Logical_Switch_Port", "Logical_Router_Port") and not self.is_by_address


@remembered
def differences(network: ReadNetwork, datapath: Datapath) -> list[Difference]:
    """Empty unless the network has a provenance."""
    provenance = network.provenance_of(datapath)
    if provenance is None:
        return []
    found = list(_in_tail(network, datapath, provenance.northbound))
    if provenance.southbound:
        found += _between_databases(network, datapath, provenance)
        found += _moving_ports(network, datapath, provenance.southbound)
    return list(dict.fromkeys(found))


def all_differences(network: ReadNetwork) -> list[Difference]:
    """The first difference of each row in a whole zone, including the switches and routers that only the northbound
    database has.
    """
    datapaths = [network.datapath(row.uuid) for row in network.southbound.where(sb.DatapathBinding)]
    found = [difference for datapath in datapaths for difference in differences(network, datapath)]
    provenance = network.provenance_of(datapaths[0]) if datapaths else None
    if provenance and provenance.southbound:
        compiled = {datapath.northbound for datapath in datapaths}
        routers = [
            row
            for row in network.northbound.where(nb.LogicalRouter, columns="name enabled")
            if row.enabled is not False
        ]
        owners: list[Any] = [*network.northbound.where(nb.LogicalSwitch, columns="name"), *routers]
        for owner in owners:
            if owner.uuid not in compiled:
                row = Row(owner.__table__, _title(owner), "name", owner.uuid)
                found.append(Difference(f"the southbound database lacks it{_ending(provenance)}", row, EVERYTHING))
    first: dict[object, Difference] = {}
    for difference in found:
        row = difference.row
        first.setdefault((row.table, row.uuid if row.table == "ACL" else row.name), difference)
    return list(first.values())


@remembered
def _configuration(network: ReadNetwork) -> Configuration:
    return Configuration(network.northbound)


def _owner_row(datapath: Datapath, column: str) -> Row:
    return Row(
        "Logical_Router" if datapath.is_router else "Logical_Switch", called(datapath), column, datapath.northbound
    )


def _title(row: Any) -> str:
    """The name by which people recognize a northbound row."""
    if isinstance(row, nb.ACL):
        return f"{row.direction} {row.priority}"
    if isinstance(row, nb.LogicalRouterPolicy):
        return str(row.priority)
    names = (getattr(row, column, "") for column in ("name", "ip_prefix", "external_ip", "cidr"))
    return next(filter(None, names), row.uuid[:8])


def _column(rule: Rule) -> str:
    """The column that best describes a rule."""
    if rule.table is nb.NAT:
        return "external_ip"
    columns = ("match", "addresses", "networks", "ports", "vips", "nexthop")
    return next(column for column in columns if column in rule.table.__columns__)


def _described(rule: Rule, datapath: Datapath) -> tuple[str, Row]:
    """The phrase and the row for a rule of the northbound database."""
    table = rule.row.__table__
    row = Row(table, _title(rule.row), _column(rule), rule.row.uuid)
    if rule.table is nb.PortGroup:
        return f"the member {rule.key[1]} of {table} {row.name}", row
    return f"{table} {row.name} of {place(datapath)}", row


# The two databases


def _between_databases(network: ReadNetwork, datapath: Datapath, provenance: Provenance) -> Iterator[Difference]:
    ending = _ending(provenance)
    configuration = _configuration(network)
    owner = configuration.owner(datapath.northbound, is_router=datapath.is_router)
    if owner is None:
        fact = f"only the southbound database has {place(datapath)}"
        if datapath.is_router:
            fact += ", or has it enabled"
        yield Difference(fact + ending, _owner_row(datapath, "name"), EVERYTHING)
    compilation = Compilation(network, datapath)
    if compilation.has_named_stages:
        configured = configuration.rules(owner)
        keys = {(rule.table, rule.key) for rule in configured}
        rules = (rule if (rule.table, rule.key) in keys else _as_written(network, rule) for rule in compilation.rules())
        compiled = {(rule.table, rule.key): rule for rule in rules}
        for rule in configured:
            if rule.key[0] == SECURITY and not compilation.has_port_security:
                continue
            if rule.is_required and (rule.table, rule.key) not in compiled and not _is_excused(network, datapath, rule):
                phrase, row = _described(rule, datapath)
                sentence = f"the southbound database lacks {phrase}, or has another version{ending}"
                yield Difference(sentence, row, *_scope(rule))
        unexplained = [rule for key, rule in compiled.items() if key not in keys]
        yield from _only_compiled(network, datapath, unexplained, ending)
        yield from _address_sets(network, datapath, configured, ending)
    yield from _missing_routers(network, datapath, ending)
    yield from _global_rows(network, provenance, ending)


def _as_written(network: ReadNetwork, rule: Rule) -> Rule:
    """A compiled rule with the key of its faulty ACL or policy, if `ovn-northd` has given the flow another match."""
    flow = rule.row
    if rule.table not in (nb.ACL, nb.LogicalRouterPolicy) or not isinstance(flow, sb.LogicalFlow):
        return rule
    compiled = bare(flow.match)
    written = bare(original_match(flow.match, network.tags_of(flow)))
    return rule._replace(key=tuple(written if part == compiled else part for part in rule.key))


def _scope(rule: Rule) -> tuple[str, bool]:
    return rule.packets(), rule.is_by_address


def _ending(provenance: Provenance) -> str:
    """The end of every sentence about a difference between the two databases."""
    if provenance.is_live:
        return "; is ovn-northd running?"
    return f"; {provenance.northbound} and {provenance.southbound} do not show the same moment"


def _is_excused(network: ReadNetwork, datapath: Datapath, rule: Rule) -> bool:
    """Whether a rule is missing for a reason other than age: its row is of a newer release, or its port conflicts with
    another one.
    """
    if network.not_understood(rule.row):
        return True
    if rule.table is nb.PortGroup:
        # The rule of the port itself tells whether the port should exist.
        port = network.port(rule.key[1])
        return port is None or port.datapath != datapath.uuid
    if rule.table not in (nb.LogicalSwitchPort, nb.LogicalRouterPort):
        return False
    port = network.port(rule.row.name)
    if port is not None and port.datapath == datapath.uuid:
        return False
    owners = nb.LogicalRouter if datapath.is_router else nb.LogicalSwitch
    others = nb.LogicalSwitchPort if datapath.is_router else nb.LogicalRouterPort
    is_shared = len(network.northbound.where(owners, "ports", rule.row.uuid, columns="")) > 1
    return is_shared or bool(network.northbound.where(others, "name", rule.row.name, columns=""))


def _only_compiled(
    network: ReadNetwork, datapath: Datapath, rules: Sequence[Rule], ending: str
) -> Iterator[Difference]:
    """The differences for the rules that no northbound row of the datapath explains."""
    # The cache of rows would fetch the whole table for many look-ups.
    conditions = [["_uuid", "==", ["uuid", rule.row.uuid]] for rule in rules if isinstance(rule.row, sb.LogicalFlow)]
    found = network.southbound.fetch(sb.LogicalFlow, conditions, ("_uuid", "external_ids")) if conditions else []
    hints = {flow.uuid: FlowIds.stage_hint(flow.external_ids) for flows in found for flow in flows}
    for rule in rules:
        table = rule.table.__table__
        if rule.table is nb.PortGroup:
            row = Row(table, rule.key[0], "ports")
            phrase = f"the member {rule.key[1]} of {table} {row.name}"
        elif isinstance(rule.row, sb.PortBinding):
            row = Row(table, PortOptions.distributed_port(rule.row.options) or rule.row.logical_port, _column(rule))
            phrase = f"{table} {row.name} of {place(datapath)}"
        elif _is_from_own_table(network, rule, hint := hints.get(rule.row.uuid, "")):
            row = Row(table, hint, _column(rule))
            phrase = f"the {table} {hint} that has caused the flow `{rule.row.match}` of {place(datapath)}"
        else:
            continue
        yield Difference(f"the northbound database lacks {phrase}, or has another version{ending}", row, *_scope(rule))


def _is_from_own_table(network: ReadNetwork, rule: Rule, hint: str) -> bool:
    """Whether a flow's stage hint allows that a row of the rule's table has caused it.

    `ovn-northd`'s own flows have no hint.
    """
    if not hint or network.southbound.hinted(sb.LearnedRoute, hint):
        return False
    row = network.northbound.hinted(rule.table, hint)
    if row is not None:
        return not network.not_understood(row)
    return not any(network.northbound.hinted(table, hint) for table in _OTHER_SOURCES)


def _set_users(rules: Iterable[Rule]) -> Iterator[tuple[str, str]]:
    """The name of each address set in some rules, with the rule's match without its sets."""
    for rule in rules:
        if names := _ADDRESS_SET.findall(rule.match):
            rest = " && ".join(f"({part})" for part in conjuncts(rule.match) if "$" not in part) or EVERYTHING
            yield from ((name, rest) for name in names)


def _members(network: ReadNetwork, northbound: FetchedRows, datapath: Datapath, name: str) -> frozenset[str] | None:
    """The addresses of a northbound address set; None if there is no such row."""
    rows = northbound.where(nb.AddressSet, "name", name, columns="addresses")
    return next((frozenset(row.addresses) for row in rows if network.share_zone(row.uuid, datapath.northbound)), None)


def _with_addresses(match: str, addresses: frozenset[str]) -> str:
    """Narrow a match to the packets that have one of these addresses. A set may have MAC addresses instead."""
    if not addresses or not all(map(prefix_of, addresses)):
        return match
    return f"{match} && ({' || '.join(address_tests(sorted(addresses)))})"


def _address_sets(network: ReadNetwork, datapath: Datapath, rules: Sequence[Rule], ending: str) -> Iterator[Difference]:
    users = dict.fromkeys(_set_users(rules))
    names = sorted({name for name, _ in users})
    network.northbound.prefetch(nb.AddressSet, "name", names, columns="addresses")
    # The set of a port group changes in one transaction with the group's rows, which are compared as well.
    names = [name for name in names if not _is_derived(network, name)]
    compiled = {row.name: frozenset(row.addresses) for row in network.southbound.among(sb.AddressSet, "name", names)}
    differing = {}
    for name in names:
        configured = _members(network, network.northbound, datapath, name)
        if configured != compiled.get(name):
            differing[name] = (configured or frozenset()) ^ compiled.get(name, frozenset())
    for name, match in users:
        if name in differing:
            fact = f"the two databases have different members in Address_Set {name}{ending}"
            yield Difference(fact, Row("Address_Set", name, "addresses"), _with_addresses(match, differing[name]))


def _is_derived(network: ReadNetwork, name: str) -> bool:
    """Whether `ovn-northd` makes an address set, so that it has no northbound row."""
    name = name.partition(".")[0]
    if name == "svc_monitor_mac":
        return True
    return name.endswith(("_ip4", "_ip6")) and name[: -len("_ip4")] in _port_group_names(network)


@remembered
def _port_group_names(network: ReadNetwork) -> set[str]:
    return {row.name for row in network.northbound.where(nb.PortGroup)}


def _missing_routers(network: ReadNetwork, datapath: Datapath, ending: str) -> Iterator[Difference]:
    """The links of a switch to router ports that only the northbound database has."""
    northbound = network.northbound
    for side in network.ports(datapath.uuid, "patch"):
        name = PortOptions.peer(side.options)
        if not name or network.port(name):
            continue
        for port in northbound.where(nb.LogicalRouterPort, "name", name):
            routers = northbound.where(nb.LogicalRouter, "ports", port.uuid, columns="enabled")
            if is_valid_port(port) and len(routers) == 1 and routers[0].enabled is not False:
                fact = f"the southbound database lacks Logical_Router_Port {name}{ending}"
                yield Difference(fact, Row("Logical_Router_Port", name, "name", port.uuid), EVERYTHING)


def _global_rows(network: ReadNetwork, provenance: Provenance, ending: str) -> Iterator[Difference]:
    roots = provenance.roots
    if roots is None:
        compiled = network.southbound.where(sb.SBGlobal, columns="nb_cfg options")
        roots = next(zip(network.northbound.where(nb.NBGlobal), compiled), None)
    if roots is None:
        return
    northbound, southbound = roots
    for key in _GLOBAL_OPTIONS:
        if northbound.options.get(key) != southbound.options.get(key):
            fact = f"NB_Global and SB_Global differ in options:{key}{ending}"
            yield Difference(fact, Row("NB_Global", ".", "options"), EVERYTHING)
    # On servers, the numbers differ whenever a client waits for a change. `outdated.py` reports that. A higher
    # southbound number is normal for files that are copied in the usual order, because Neutron raises the number as a
    # heartbeat.
    if northbound.nb_cfg > southbound.nb_cfg and not provenance.is_live:
        fact = f"NB_Global has nb_cfg {northbound.nb_cfg}, but SB_Global has only {southbound.nb_cfg}{ending}"
        yield Difference(fact, Row("NB_Global", ".", "nb_cfg"), EVERYTHING)


# Transactions that may not have committed


def _undecided(phrase: str, copy: Copy) -> str:
    return (
        f"{copy} ends with a change of {phrase} that may not have committed; "
        "add the file of another cluster member, or a later copy"
    )


def _moving_ports(network: ReadNetwork, datapath: Datapath, copy: Copy) -> Iterator[Difference]:
    if not copy.moving_ports:
        return
    for port in network.ports(datapath.uuid):
        if port.uuid in copy.moving_ports:
            scope = Rule(sb.PortBinding, (), port, port="" if datapath.is_router else port.name)
            row = Row("Port_Binding", port.name, "chassis", port.uuid)
            yield Difference(_undecided(f"the host of {called(port)}", copy), row, *_scope(scope))


def _in_tail(network: ReadNetwork, datapath: Datapath, copy: Copy) -> Iterator[Difference]:
    before = _configuration(network)
    for transaction in copy.tail:
        changes = [change for change in transaction if set(changed_columns(change)) - {"external_ids"}]
        if not changes:
            continue
        # Undoing the opposite changes makes them.
        opposite = [Change(table, uuid, new, old) for table, uuid, old, new in transaction]
        after = Configuration(FetchedRows(undone(before.northbound.fetch, opposite), NORTHBOUND))
        yield from _of_transaction(network, datapath, copy, changes, (before, after))
        before = after


def _of_transaction(
    network: ReadNetwork,
    datapath: Datapath,
    copy: Copy,
    changes: Sequence[Change],
    states: tuple[Configuration, Configuration],
) -> Iterator[Difference]:
    owners = [state.owner(datapath.northbound, is_router=datapath.is_router) for state in states]
    before, after = (state.rules(owner) for state, owner in zip(states, owners))
    in_only_one = {(rule.table, rule.key) for rule in before} ^ {(rule.table, rule.key) for rule in after}
    changed = {change.uuid for change in changes if change.table is not nb.PortGroup}
    for rule in (*after, *before):
        if (rule.table, rule.key) in in_only_one or (rule.row.uuid in changed and rule.key != ("stateful",)):
            phrase, row = _described(rule, datapath)
            yield Difference(_undecided(phrase, copy), row, *_scope(rule))
    for name, match in dict.fromkeys(_set_users((*before, *after))):
        old, new = (_members(network, state.northbound, datapath, name) for state in states)
        if old != new:
            addresses = (old or frozenset()) ^ (new or frozenset())
            yield Difference(
                _undecided(f"Address_Set {name}", copy),
                Row("Address_Set", name, "addresses"),
                _with_addresses(match, addresses),
            )
    for change in changes:
        if columns := _columns_without_rules(change, datapath):
            row = Row(change.table.__table__, _title(change.new or change.old), columns[0], change.uuid)
            yield Difference(_undecided(f"{row.table} {row.name}", copy), row, EVERYTHING)


def _columns_without_rules(change: Change, datapath: Datapath) -> list[str]:
    """The changed columns that may affect a datapath in a way that its rules do not show."""
    columns = [column for column in changed_columns(change) if column != "external_ids"]
    if change.uuid == datapath.northbound:
        return [column for column in columns if column not in _RULE_COLUMNS]
    if isinstance(change.old, nb.NBGlobal) and isinstance(change.new, nb.NBGlobal):
        old = change.old.options
        new = change.new.options
        return ["options"] if any(old.get(key) != new.get(key) for key in _GLOBAL_OPTIONS) else []
    if change.table is nb.LogicalRouter and change.old and change.new:
        # A disabled router has no datapath that could be compared.
        return [column for column in columns if column == "enabled"]
    return [] if change.table in _WITH_RULES else columns
