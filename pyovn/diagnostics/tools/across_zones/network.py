"""Loads the availability zones that `--nb` and `--sb` name, each when it is first needed, and joins them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from typing import TYPE_CHECKING

from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.result import Verdict
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.scratch import scratch, unchecked
from pyovn.diagnostics.model.endpoints.groups import single_end
from pyovn.diagnostics.model.endpoints.lookup import ADDRESS, INTERNET, NEIGHBOR
from pyovn.diagnostics.model.network.addresses import parse_address
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.outside_model import DEFAULTS, Outside
from pyovn.diagnostics.model.network.provenance import Provenance
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.zones.agreement import Disagreement, disagreements
from pyovn.diagnostics.model.zones.catalog import Catalog, Zone
from pyovn.diagnostics.model.zones.drawing import Drawing, without_marks
from pyovn.diagnostics.model.zones.join import Joined, unmarked
from pyovn.diagnostics.model.zones.rows import ZoneRows, insertions
from pyovn.diagnostics.model.zones.source import Source
from pyovn.diagnostics.tools.across_zones.causes import with_disagreements
from pyovn.diagnostics.tools.picture.network import picture
from pyovn.diagnostics.tools.policy.preview import Preview
from pyovn.northd.problems.finder import Finder
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.data.types import is_uuid
from pyovn.ovsdb.foreign import RECORD
from pyovn.ovsdb.row import tables_of
from pyovn.schemas import nb, sb

if TYPE_CHECKING:
    from types import ModuleType

    from pyovn.diagnostics.engine.explain.result import Answer, Hop
    from pyovn.diagnostics.model.database.fetch import Fetch
    from pyovn.diagnostics.model.database.ports import Datapath
    from pyovn.diagnostics.tools.picture.picture import Picture
    from pyovn.ovsdb.change import Change

_WITHOUT_ZONE = (INTERNET.key, "dhcp", "dns", "metadata")
"""The ends of a question that belong to no zone."""


class ZoneNetwork(ReadNetwork):
    """The network of some zones. `joined` is None if only one zone was given, whose rows are then unchanged."""

    def __init__(self, zones: Sequence[ZoneRows], *, is_joined: bool, on_hosts: bool, outside: Outside) -> None:
        self.zones = zones
        self.on_hosts = on_hosts and all(zone.has_hosts for zone in zones)
        self.joined = Joined(zones, on_hosts=self.on_hosts) if is_joined else None
        rows = self.joined or zones[0]
        self.stores: tuple[Local, Local] = unchecked(nb, rows.northbound), unchecked(sb, rows.southbound)
        super().__init__(*map(fetch_in, self.stores), outside=outside)
        self.is_compared = any(zone.provenance and zone.provenance.may_differ for zone in zones)
        self._provenances: dict[ZoneRows, Provenance | None] = {}

    def provenance_of(self, datapath: Datapath) -> Provenance | None:
        if self.joined is None:
            return self.zones[0].provenance
        zone = self.joined.zone_of(datapath.uuid)
        if zone is None:
            return None
        if zone not in self._provenances:
            self._provenances[zone] = self.joined.provenance_of(zone)
        return self._provenances[zone]

    def share_zone(self, one: str, other: str) -> bool:
        return self.joined is None or self.joined.zone_of(one) is self.joined.zone_of(other)

    def zone_of(self, answer: Answer) -> ZoneRows:
        """The zone that has the row of an answer, or else that in which its path ends."""
        if self.joined is None:
            return self.zones[0]
        uuids = [hop.uuid for hop in reversed((*answer.way, *answer.back))]
        if answer.row:
            table = tables_of(nb).get(answer.row.table)
            named = (
                self.northbound.where(table, "name", answer.row.name, columns="")
                if table and "name" in table.__columns__
                else []
            )
            uuids = [answer.row.uuid, *(row.uuid for row in named if len(named) == 1), *uuids]
        return next(filter(None, map(self.joined.zone_of, uuids)), self.zones[0])

    def localized(self, answer: Answer) -> Answer:
        """An answer that names the zones of its path and its row, with the zones' disagreements. Its fix has the names
        of its zone.
        """
        if self.joined is None:
            return answer
        zone_of = self.joined.zone_of

        def placed(hops: tuple[Hop, ...]) -> tuple[Hop, ...]:
            return tuple(replace(hop, zone=own.name) if (own := zone_of(hop.uuid)) else hop for hop in hops)

        answer = replace(answer, way=placed(answer.way), back=placed(answer.back))
        if answer.row or answer.remedy:
            zone = self.zone_of(answer)
            answer = replace(
                answer, zone=zone.name, remedy=tuple(self.joined.in_zone(zone, each) for each in answer.remedy)
            )
        if answer.verdict is not Verdict.NO:
            return answer
        row = answer.row
        route = (
            self.northbound.row(nb.LogicalRouterStaticRoute, row.uuid)
            if row and row.uuid and row.column == "nexthop"
            else None
        )
        return with_disagreements(answer, self._disagreements, route.nexthop if route else "")

    @cached_property
    def _disagreements(self) -> list[Disagreement]:
        return list(disagreements(self.zones))

    def drawn(self) -> tuple[Picture, dict[str, str]]:
        """The picture of all zones, and the box of each switch that shares one with its copies."""
        southbound = self.stores[1] if self.on_hosts else None
        if self.joined is None:
            return picture(
                self.stores[0], southbound, Finder(*self.stores[: 1 + self.on_hosts]).find(self.newer_release)
            ), {}
        drawing = Drawing(self.joined, self.newer_release)
        return without_marks(picture(unchecked(nb, drawing.northbound), southbound, drawing.problems)), drawing.boxes

    def copy_of(self, zone: ZoneRows) -> Preview:
        """A copy of one zone, on which changes can be tried."""
        hosts = [row for row in zone.southbound if row.table is not sb.LogicalFlow] if zone.has_hosts else []
        return Preview(scratch(nb, zone.northbound), scratch(sb, hosts), outside=self.outside)

    def after(self, zone: ZoneRows, copy: Preview) -> ZoneNetwork:
        """The network in which a zone is replaced by its copy."""
        changed = ZoneRows(zone.name, *map(_all_rows, (nb, sb), copy.fetches), has_hosts=zone.has_hosts)
        zones = [changed if each is zone else each for each in self.zones]
        return ZoneNetwork(zones, is_joined=self.joined is not None, on_hosts=self.on_hosts, outside=self.outside)


def _all_rows(module: ModuleType, fetch: Fetch) -> list[Change]:
    return insertions(
        row
        for table in (*tables_of(module).values(), *RECORD.values())
        for row in fetch(table, [[]], table.__columns__)[0]
    )


class Zones:
    """The zones of some databases. The methods raise `Unclear`."""

    def __init__(self, sources: Sequence[Source], note: Callable[[str], None], progress: Callable[[str], None]) -> None:
        self._progress = progress
        self.catalog = Catalog(sources, note, progress)
        self._loaded: dict[str, ZoneRows] = {}

    def load(self, zones: Sequence[Zone]) -> list[ZoneRows]:
        for number, zone in enumerate(zones, 1):
            if zone.name not in self._loaded:
                self._progress(f"loading zone {number} of {len(zones)}: {zone.name}")
                self._loaded[zone.name] = self.read(zone)
        self._progress("")
        return [self._loaded[zone.name] for zone in zones]

    def read(self, zone: Zone) -> ZoneRows:
        """Load a zone without keeping it. It is compiled here if it has no southbound database."""
        store, origin = zone.northbound.load()
        northbound = store.take_changes()
        if found := self.catalog.load_southbound(zone):
            southbound, southbound_origin = found
            provenance = Provenance(origin, southbound_origin)
            return ZoneRows(zone.name, northbound, southbound.take_changes(), has_hosts=True, provenance=provenance)
        compiled = Preview(scratch(nb, northbound), scratch(sb))
        return ZoneRows(
            zone.name, *map(_all_rows, (nb, sb), compiled.fetches), has_hosts=False, provenance=Provenance(origin, None)
        )

    def network(self, zones: Iterable[Zone] = (), *, on_hosts: bool = True, outside: Outside = DEFAULTS) -> ZoneNetwork:
        """The network of some zones, or else of all."""
        names = {zone.name for zone in zones}
        chosen = [zone for zone in self.catalog.zones if zone.name in names or not names]
        return ZoneNetwork(self.load(chosen), is_joined=len(self.catalog.zones) > 1, on_hosts=on_hosts, outside=outside)

    def network_for(
        self, ends: Sequence[str], ask: Callable[[ZoneNetwork], object], *, on_hosts: bool, outside: Outside
    ) -> ZoneNetwork:
        """The network of the zones that some questions need: those of their ends, and those to which `ask` sends
        packets. `ends` has the source and the destination of each. A question about a group needs all zones, and one
        with a mistyped name needs none.
        """
        catalog = self.catalog
        mistyped = {end for end in ends if self._is_mistyped(end)}
        zones: list[Zone] = []
        for pair in zip(ends[::2], ends[1::2]):
            own = [
                zone
                for end in pair
                for word in {end, *end.removeprefix(ADDRESS).split("@")}
                for zone in catalog.naming(word)
            ]
            zones += own or (catalog.zones[:1] if mistyped.intersection(pair) else catalog.zones)
        network = self.network(zones, on_hosts=on_hosts, outside=outside)
        while len(network.zones) < len(catalog.zones):
            network.names_elsewhere = catalog.names
            if all(end in mistyped or end in _WITHOUT_ZONE or _is_single(network, end) for end in ends):
                ask(network)
                reached = catalog.homes(map(unmarked, network.remote_exits)) + catalog.serving(
                    network.physical_exits, zones
                )
                more = [zone for zone in reached if zone not in zones]
                if not more:
                    break
                zones += more
            else:
                zones = catalog.zones
            network = self.network(zones, on_hosts=on_hosts, outside=outside)
        return network

    def _is_mistyped(self, end: str) -> bool:
        """Whether a word can only be a name, and no zone has it."""
        name = end.partition("@")[0]
        is_keyword = not name or name in (*_WITHOUT_ZONE, "any", NEIGHBOR.key)
        if is_keyword or "," in end or ":" in name or is_uuid(name) or parse_address(name):
            return False
        return self.catalog.is_unknown(name) and self.catalog.is_unknown(end)


def _is_single(network: ReadNetwork, word: str) -> bool:
    try:
        return single_end(network, word) is not None
    except Unclear:
        return True
