"""Tries a transaction on copies of both databases, with an ovn-northd between them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.releases import upgrade_in_copy
from pyovn.diagnostics.model.database.fetch import Fetch, fetch_in, hiding, undone
from pyovn.diagnostics.model.database.forks import OWN_OPTIONS, fork_of, marked_as_unpatched
from pyovn.diagnostics.model.database.memory import KEPT_ROWS, RowListCache
from pyovn.diagnostics.model.database.versions import newer_release_in
from pyovn.diagnostics.model.endpoints.lookup import plain_address
from pyovn.diagnostics.model.network.addresses import addresses_in, text_of
from pyovn.diagnostics.model.network.outside_model import DEFAULTS, Outside
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.policy.dependencies import Dependency, dependencies
from pyovn.diagnostics.tools.policy.port_flows import PortFlows
from pyovn.diagnostics.tools.policy.upstream import misread, own_flows, without_own_flows
from pyovn.logical.uses import match_uses
from pyovn.logical.version import INTERNAL_VERSION
from pyovn.northd.contents import WITHOUT_PORTS
from pyovn.northd.northd import Northd
from pyovn.northd.problems.contents import SHOWN
from pyovn.northd.problems.finder import in_release
from pyovn.northd.vip_sets import VIP_SETS
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.operation import Update, by_uuid
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalOptions
from pyovn.schemas.sb_settings import PortOptions

_TARGETS = {"arp.tpa": False, "nd.target": True}
"""The fields for the address that a request asks for, each with whether it is an IPv6 address."""
_ONLY_PYOVN = "only pyovn's ovn-northd makes some of the changed flows; with upstream's, the effect may differ"


class Preview:
    """Two in-process databases and an ovn-northd that compiles each transaction immediately."""

    def __init__(
        self, northbound: Local, southbound: Local, compiler: Northd | None = None, outside: Outside = DEFAULTS
    ) -> None:
        """If given, `compiler` is an existing ovn-northd that has already compiled this southbound database.

        It is reconnected to the given stores.
        """
        self.outside = outside
        self.newer_release = newer_release_in(map(fetch_in, (northbound, southbound)))
        versions = {
            GlobalOptions.northd_internal_version(row.options) for row in northbound.rows(nb.NBGlobal).values()
        } - {""}
        self._may_be_upstream = compiler is None and bool(versions)
        """Whether the network may run upstream's ovn-northd. One of its releases writes the same version as pyovn's."""
        self._is_upstream = self._may_be_upstream and INTERNAL_VERSION not in versions
        self.fork = fork_of(northbound) if compiler is None else ""
        """The fork of OVN whose ovn-northd the network runs, if any."""
        lacks_southbound = not southbound.rows(sb.DatapathBinding)
        if upgrade := upgrade_in_copy(southbound):
            southbound.transact(upgrade)
        if compiler is not None:
            compiler.move_to(northbound, southbound)
        self.compiler = compiler or Northd(northbound, southbound)
        if compiler is None:
            self.compiler.collections = WITHOUT_PORTS
        self.compiler.tick(0.0)
        self._port_flows = None if compiler else PortFlows(self.compiler)
        self.stores = northbound, southbound
        """The northbound and southbound copies. Callers may only read them, and only ovn-northd may call their
        `take_changes()`. The southbound one may lack logical flows, which `fetches` has.
        """
        compiled = fetch_in(southbound, KEPT_ROWS)
        if self._port_flows:
            compiled = self._port_flows.added_to(compiled)
        if self.fork:
            compiled = marked_as_unpatched(compiled, self.fork, is_only_source=lacks_southbound)
        self._compiled = fetch_in(northbound), compiled
        self.rows: list[Change] = []
        """The northbound changes that the transactions have made, without those that ovn-northd has made in
        response.
        """
        self.northbound: list[Change] = []
        self.southbound: list[Change] = []
        """Unlike `rows`, `northbound` and `southbound` also include the changes made by ovn-northd."""
        self._unread: list[Change] = []
        """The changes of both databases that ovn-northd has not compiled yet."""
        self._acls_before = list(northbound.rows(nb.ACL).values())
        northbound.database.listeners.append(lambda committed: self.northbound.extend(committed.changes))
        southbound.database.listeners.append(lambda committed: self.southbound.extend(committed.changes))
        for store in self.stores:
            store.database.listeners.append(lambda committed: self._unread.extend(committed.changes))

    def _acls(self) -> list[nb.ACL]:
        return list(self.stores[0].rows(nb.ACL).values())

    def _changes_own_flows(self) -> bool:
        """Whether the transactions add or remove flows that the network's ovn-northd may lack."""
        changes = [change for change in self.southbound if change.table is sb.LogicalFlow]
        before = own_flows(
            (change.old for change in changes if isinstance(change.old, sb.LogicalFlow)), self._acls_before
        )
        after = own_flows((change.new for change in changes if isinstance(change.new, sb.LogicalFlow)), self._acls())
        return before != after

    def is_compiled(self, datapath: str) -> bool:
        """Whether the flows of a datapath's ports have been compiled on demand.

        Another row may then have the same flow as one of them.
        """
        return self._port_flows is not None and self._port_flows.is_compiled(datapath)

    @property
    def fetches(self) -> tuple[Fetch, Fetch]:
        """Read the northbound and the southbound database as they will be after the transactions."""
        return self._fetches(as_upstream=self._is_upstream)

    def _fetches(self, *, as_upstream: bool) -> tuple[Fetch, Fetch]:
        southbound = hiding(self._compiled[1], set(self._overwritten_bindings()))
        return self._compiled[0], without_own_flows(southbound, self._acls()) if as_upstream else southbound

    def _overwritten_bindings(self) -> Iterator[str]:
        """The MAC bindings for addresses that OVN starts to answer for, or announces with another MAC address.

        Routers will learn the new one instead.
        """
        claimed = {address for change in self.southbound for address in _answered(change.new)}
        claimed -= {address for change in self.southbound for address in _answered(change.old)}
        claimed |= {
            address for change in self.southbound for _, address in _announced(change.new) - _announced(change.old)
        }
        bindings = self.stores[1].rows(sb.MACBinding).values() if claimed else ()
        return (row.uuid for row in bindings if plain_address(row.ip) in claimed)

    def transact(self, operations: Sequence[Any]) -> Any:
        """Commit operations to the northbound copy, and compile them.

        Returns the error that a server would reply with, or None.
        """
        before = len(self.northbound)
        results = transact_json(self.stores[0].database, operations) or []
        self.rows = _net([*self.rows, *self.northbound[before:]])
        self._compile()
        return next((result for result in results if result and "error" in result), None)

    def roll_back(self) -> None:
        """Undo all transactions, so that others can be tried instead."""
        database = self.stores[0].database
        earlier = [change.old for change in self.southbound if change.old is not None]
        database.apply(
            [(database.tables[change.table.__table__], change.uuid, change.old) for change in self.northbound]
        )
        self._compile()
        if updates := list(self._reports_of_hosts(earlier)):
            self.stores[1].transact(updates)
            self._compile()
        self.rows = []
        self.northbound = []
        self.southbound = []

    def _reports_of_hosts(self, earlier: Iterable[Table]) -> Iterator[Update]:
        """Restore the columns that hosts had written into these southbound rows. ovn-northd may have created the rows
        again.
        """
        southbound = self.stores[1]
        for old in earlier:
            if isinstance(old, sb.PortBinding):
                for row in southbound.find(sb.PortBinding, "logical_port", old.logical_port):
                    yield Update(sb.PortBinding, by_uuid(row.uuid), {"chassis": old.chassis, "up": old.up})
            elif isinstance(old, sb.ServiceMonitor):
                for monitor in southbound.find(sb.ServiceMonitor, "logical_port", old.logical_port):
                    if (monitor.ip, monitor.port, monitor.protocol) == (old.ip, old.port, old.protocol):
                        yield Update(sb.ServiceMonitor, by_uuid(monitor.uuid), {"status": old.status})

    def pass_health_checks(self) -> bool:
        """Report the backends as online whose health checks the transactions have added or changed.

        Returns whether there are any.
        """
        monitors = (change.new for change in self.southbound if isinstance(change.new, sb.ServiceMonitor))
        conditions = [["_uuid", "==", ["uuid", row.uuid]] for row in monitors if row.status != "online"]
        if conditions:
            updates = [
                {"op": "update", "table": "Service_Monitor", "where": [each], "row": {"status": "online"}}
                for each in conditions
            ]
            transact_json(self.stores[1].database, updates)
            self._compile()
        return bool(conditions)

    def claim_gateway_ports(self) -> bool:
        """Bind the ports that the transactions have given to gateway routers, as their hosts would.

        Returns whether there are any.
        """
        southbound = self.stores[1]
        updates = []
        ports = (change.new for change in self.southbound if isinstance(change.new, sb.PortBinding))
        for row in (row for row in ports if row.type == "l3gateway" and not row.chassis):
            for chassis in southbound.find(sb.Chassis, "name", PortOptions.l3gateway_chassis(row.options)):
                where = [["_uuid", "==", ["uuid", row.uuid]]]
                claim = {"chassis": ["uuid", chassis.uuid]}
                updates.append({"op": "update", "table": "Port_Binding", "where": where, "row": claim})
        if updates:
            transact_json(southbound.database, updates)
            self._compile()
        return bool(updates)

    def _compile(self) -> None:
        if self._port_flows:
            self._port_flows.before(self._unread)
        self.compiler.tick(0.0)
        if self._port_flows:
            self.southbound += self._port_flows.after()
        self._unread.clear()
        self.northbound, self.southbound = _net(self.northbound), _net(self.southbound)

    def problems(self) -> set[Fault]:
        """The findings of `ovn-nbctl problems`, except for unclaimed gateways, because a copy has no hosts that could
        claim them.
        """
        shown = (problem for problem in self.compiler.db.items(SHOWN) if problem.table != "Port_Binding")
        return set(in_release((*self.compiler.problems, *shown), self.newer_release))

    def dependencies(self) -> list[Dependency]:
        """The requirements of the transactions that the logical flows do not show."""
        found = dependencies(self.stores[0], ReadNetwork(*self._compiled), self.northbound)
        if self._may_be_upstream:
            found += misread(*self.networks(), self.northbound)
        if self.newer_release:
            found += dict.fromkeys(self._not_understood())
        if self.fork:
            found += self._options_of_fork()
        if self._may_be_upstream and not self._is_upstream and self._changes_own_flows():
            found.append(Dependency("Logical_Flow", "table", "", _ONLY_PYOVN))
        return found

    def _not_understood(self) -> Iterator[Dependency]:
        """The contents of the changed rows that only the newer release knows."""
        networks = self.networks()
        for change in self.rows:
            for network, row in zip(networks, (change.old, change.new)):
                if row is not None and (phrases := network.not_understood(row)):
                    name = getattr(row, "name", "") or row.uuid[:8]
                    yield Dependency(
                        change.table.__table__, name, "", f"the effect of {', '.join(phrases)} is not examined"
                    )

    def _options_of_fork(self) -> Iterator[Dependency]:
        """The changed options that only the fork's ovn-northd reads."""
        for change in self.rows:
            for key in OWN_OPTIONS.get(change.table, ()):
                old, new = (getattr(row, "options", {}).get(key) for row in (change.old, change.new))
                if old != new:
                    name = getattr(change.new or change.old, "name", "") or "."
                    sentence = f"only {self.fork}'s ovn-northd reads options:{key}, so its effect is not examined"
                    yield Dependency(change.table.__table__, name, "options", sentence)

    def networks(self) -> tuple[ReadNetwork, ReadNetwork]:
        """The networks before and after the transactions. Both number the endpoints in the same way."""
        return self._networks(as_upstream=self._is_upstream)

    def upstream_networks(self) -> tuple[ReadNetwork, ReadNetwork] | None:
        """Like `networks`, with upstream's flows.

        None unless they differ from pyovn's and either ovn-northd may be running.
        """
        if self._is_upstream or not self._may_be_upstream:
            return None
        (flows,) = self._compiled[1](sb.LogicalFlow, [[]], sb.LogicalFlow.__columns__)
        return self._networks(as_upstream=True) if own_flows(flows, self._acls()) or self._changes_own_flows() else None

    def _networks(self, *, as_upstream: bool) -> tuple[ReadNetwork, ReadNetwork]:
        indexes = RowListCache(KEPT_ROWS)
        northbound, southbound = map(undone, self._compiled, (self.northbound, self.southbound))
        if as_upstream:
            southbound = without_own_flows(southbound, self._acls_before)
        before = ReadNetwork(northbound, southbound, indexes=indexes, outside=self.outside)
        after = ReadNetwork(*self._fetches(as_upstream=as_upstream), indexes=indexes, outside=self.outside)
        after.end_number = before.end_number
        after.spoofer_number = before.spoofer_number
        return before, after


def _answered(row: Table | None) -> set[str]:
    """The addresses for which a southbound row makes OVN answer or divert ARP and ND requests."""
    if isinstance(row, sb.LogicalFlow):
        return set(_targets_in(row.match))
    return (
        set(map(plain_address, row.addresses))
        if isinstance(row, sb.AddressSet) and row.name.startswith(VIP_SETS)
        else set()
    )


def _targets_in(match: str) -> Iterator[str]:
    """The single addresses for whose ARP and ND requests a match asks."""
    for field, ipv6 in _TARGETS.items():
        if field not in match:
            continue
        for each in match_uses(match).equalities(field):
            if isinstance(each.value, int) and each.mask == each.symbol.full:
                yield text_of(each.value, ipv6=ipv6)


def _announced(row: Table | None) -> set[tuple[int, str]]:
    """The MAC and IPv4 addresses that a southbound row makes hosts announce with gratuitous ARP."""
    entries = (
        (entry.partition(" is_chassis_resident")[0] for entry in row.nat_addresses)
        if isinstance(row, sb.PortBinding)
        else ()
    )
    return {(each.mac, str(each)) for entry in entries for each in addresses_in((entry,)) if not each.ipv6}


def _net(changes: Iterable[Change]) -> list[Change]:
    """Combine the changes into one for each row."""
    found: dict[tuple[type[Table], str], Change] = {}
    for change in changes:
        first = found.get((change.table, change.uuid), change)
        found[change.table, change.uuid] = Change(change.table, change.uuid, first.old, change.new)
    return [change for change in found.values() if change.old is not change.new]
