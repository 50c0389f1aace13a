"""Sorts databases into zones by their content, without loading them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import NamedTuple, Protocol

from pyovn.core.listing import some_of
from pyovn.diagnostics.network.errors import Unclear
from pyovn.diagnostics.zones.outline import Outline, canonical, outline_of_rows
from pyovn.ovsdb.change import Change
from pyovn.schemas import nb, sb

SAMPLE = 3
"""The number of a zone's switches and routers by which its southbound database is recognized."""


class Source(Protocol):
    """A northbound or southbound database. The methods raise `Unclear` if it is damaged."""

    name: str
    database: str
    """The name of its schema."""

    def rows(self) -> list[Change]:
        """All rows, as insertions."""

    def outline(self) -> Outline:
        """The outline of a northbound database."""

    def refers_to(self, uuids: Collection[str]) -> bool:
        """Whether a southbound database has a datapath for one of these northbound rows."""


class LoadedSource:
    """A `Source` whose rows are in memory."""

    def __init__(self, name: str, database: str, rows: list[Change]) -> None:
        self.name, self.database, self._rows = name, database, rows

    def rows(self) -> list[Change]:
        return self._rows

    def outline(self) -> Outline:
        return outline_of_rows(self._rows)

    def refers_to(self, uuids: Collection[str]) -> bool:
        datapaths = (row.new for row in self._rows if isinstance(row.new, sb.DatapathBinding))
        return any(value in uuids for row in datapaths for value in row.external_ids.values())


class Zone(NamedTuple):
    name: str
    northbound: Source
    outline: Outline
    older: tuple[str, ...] = ()
    """The names of the earlier copies of its northbound database."""


class Catalog:
    """The zones of some databases. Of several copies of a zone, the one with the latest change is used."""

    def __init__(self, sources: Sequence[Source], note: Callable[[str], None], progress: Callable[[str], None]) -> None:
        """Raises `Unclear` if no northbound database can be read."""
        self._note = note
        self._southbounds = [each for each in sources if each.database == sb.SCHEMA]
        copies = _copies(self._outlined([each for each in sources if each.database == nb.SCHEMA], progress))
        if not copies:
            others = f", only the southbound {some_of([each.name for each in self._southbounds])}" if self._southbounds else ""
            raise Unclear(f"there is no usable northbound database{others}; `ovsdb-client backup` on its server makes a copy")
        self.zones: list[Zone] = []
        names = Counter(some[0].name for some in copies)
        for some in copies:
            latest = max(some, key=lambda zone: zone.outline.time_ms)
            state = latest.outline.root, latest.outline.time_ms
            older = tuple(each.northbound.name for each in some if (each.outline.root, each.outline.time_ms) != state)
            self.zones.append(latest._replace(name=latest.name if names[latest.name] == 1 else latest.northbound.name, older=older))
        self.zones.sort(key=lambda zone: zone.name)
        if used := [zone.northbound.name for zone in self.zones if zone.older]:
            note(f"of several copies of a zone, the latest is used: {some_of(used, 2)}; --nb=PATH#TEXT reads only the files with TEXT")
        self._uses = Counter(uuid for zone in self.zones for uuid in zone.outline.datapaths)

    def _outlined(self, sources: Sequence[Source], progress: Callable[[str], None]) -> Iterator[Zone]:
        for number, source in enumerate(sources, 1):
            progress(f"reading northbound database {number} of {len(sources)}")
            try:
                outline = source.outline()
                yield Zone(outline.name or source.name, source, outline)
            except Unclear as error:
                self._note(f"{error}; its zone is left out")
        progress("")

    def naming(self, word: str) -> list[Zone]:
        """The zones that have a port with this name or address, or a NAT rule for it."""
        wanted = canonical(word)
        return [zone for zone in self.zones if wanted in zone.outline.words]

    def serving(self, addresses: Iterable[str], loaded: Collection[Zone]) -> list[Zone]:
        """The zones that may answer for some of these addresses on a physical network, unless a loaded zone has the address too."""
        foreign = {address for address in addresses if not any(address in zone.outline.served for zone in loaded)}
        return [zone for zone in self.zones if not foreign.isdisjoint(zone.outline.served)]

    def homes(self, ports: Iterable[str]) -> list[Zone]:
        """The zones in which some of these switch ports are not remote."""
        names = set(ports)
        return [zone for zone in self.zones if not names.isdisjoint(zone.outline.ports)]

    def southbound_rows(self, zone: Zone) -> list[Change] | None:
        """The rows of a zone's southbound database; None if it has no usable one. Files with similar names are tried first.

        All copies of a zone have the same datapaths, so only its name shows that a file was collected with an earlier copy.
        """
        sample = sorted(zone.outline.datapaths, key=lambda uuid: (self._uses[uuid], uuid))[:SAMPLE]
        sample = [uuid for uuid in sample if self._uses[uuid] == self._uses[sample[0]]]
        for source in sorted(self._southbounds, key=lambda each: _likeness(each.name, zone.northbound.name), reverse=True):
            if any(_likeness(source.name, name) > _likeness(source.name, zone.northbound.name) for name in zone.older):
                continue
            try:
                if source.refers_to(sample):
                    return source.rows()
            except Unclear as error:
                self._southbounds.remove(source)
                self._note(str(error))
        if self._southbounds and sample:
            self._note(f"no whole southbound file belongs to {zone.northbound.name}, so it is compiled here, and hosts are not examined")
        return None


def _copies(zones: Iterable[Zone]) -> list[list[Zone]]:
    """The copies of each zone. They have one name, but different UUIDs if the zone's database was created again."""
    by_name: dict[str, list[list[Zone]]] = {}
    for zone in zones:
        groups = by_name.setdefault(zone.outline.name or zone.outline.root or zone.name, [])
        if own := next((some for some in groups if not _are_neighbors(some[0].outline, zone.outline)), None):
            own.append(zone)
        else:
            groups.append([zone])
    return [some for groups in by_name.values() for some in groups]


def _are_neighbors(one: Outline, other: Outline) -> bool:
    """Whether two databases have different origins, and a port of one is remote in the other."""
    return one.root != other.root and not (one.ports.isdisjoint(other.remote_ports) and other.ports.isdisjoint(one.remote_ports))


def _likeness(one: str, other: str) -> tuple[int, int]:
    """The lengths of the common beginning and the common end of two names."""
    return _common_length(one, other), _common_length(one[::-1], other[::-1])


def _common_length(one: str, other: str) -> int:
    return next((at for at, (left, right) in enumerate(zip(one, other)) if left != right), min(len(one), len(other)))
