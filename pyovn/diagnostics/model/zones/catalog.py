"""Sorts databases into zones by their content, without loading them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from pyovn.core.listing import counted, some_of
from pyovn.diagnostics.model.clouds.naming import QUALIFIER
from pyovn.diagnostics.model.clouds.neutron_names import is_composed
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.provenance import Copy, time_text
from pyovn.diagnostics.model.zones.outline import Outline, canonical
from pyovn.diagnostics.model.zones.source import Source, newest_first
from pyovn.ovsdb.client.local import Local
from pyovn.schemas import nb, sb

SAMPLE = 3
"""The number of a zone's switches and routers by which its southbound database is recognized."""
DAY_MS = 86_400_000
"""A zone whose last change is this much older than that of another one may be dead."""


class Zone(NamedTuple):
    name: str
    northbound: Source
    outline: Outline
    older: tuple[str, ...] = ()
    """The names of the earlier copies of its northbound database."""

    @property
    def time_ms(self) -> int:
        return self.northbound.position().time_ms


class Catalog:
    """The zones of some databases. Of several copies of a database, the newest is used, whatever their order."""

    def __init__(self, sources: Sequence[Source], note: Callable[[str], None], progress: Callable[[str], None]) -> None:
        """Raises `Unclear` if no northbound database can be read."""
        self._note = note
        sources = sorted(sources, key=lambda source: source.name)
        self._southbounds = [each for each in sources if each.database == sb.SCHEMA]
        copies = list(self._outlined([each for each in sources if each.database == nb.SCHEMA], progress))
        if not copies:
            others = (
                f", only the southbound {some_of([each.name for each in self._southbounds])}"
                if self._southbounds
                else ""
            )
            raise Unclear(
                f"there is no usable northbound database{others}; `ovsdb-client backup` on its server makes a copy"
            )
        zones = list(map(_newest, _by_zone(copies)))
        self.zones = self._without_replaced(zones)
        names = Counter(zone.name for zone in self.zones)
        self.zones = [
            zone if names[zone.name] == 1 else zone._replace(name=zone.northbound.name) for zone in self.zones
        ]
        self.zones.sort(key=lambda zone: zone.name)
        if used := [zone.northbound.name for zone in self.zones if zone.older]:
            note(
                f"of several copies of a zone, the latest is used: {some_of(used, 2)}; "
                "--nb=PATH#TEXT reads only the files with TEXT"
            )
        self._note_ages()
        self._uses = Counter(uuid for zone in self.zones for uuid in zone.outline.datapaths)
        self._partners = {_southbound_name(zone.northbound.name): zone.outline.root for zone in copies}
        """The usual name of the southbound file beside each northbound one, with the UUID of that one's
        NB_Global row.
        """

    def _outlined(self, sources: Sequence[Source], progress: Callable[[str], None]) -> Iterator[Zone]:
        for number, source in enumerate(sources, 1):
            progress(f"reading northbound database {number} of {len(sources)}")
            try:
                outline = source.outline()
                yield Zone(outline.name or source.name, source, outline)
            except Unclear as error:
                self._note(f"{error}; this file is left out")
        progress("")

    def _without_replaced(self, zones: list[Zone]) -> list[Zone]:
        """Leave out a database if much newer ones serve all its nodes, as after a change from central databases to one
        for each node.
        """
        kept = []
        for zone in zones:
            newer = [other for other in zones if other.time_ms - zone.time_ms >= DAY_MS]
            served = frozenset().union(*(other.outline.nodes for other in newer))
            if zone.time_ms and zone.outline.nodes and zone.outline.nodes <= served:
                changed = time_text(zone.time_ms)
                self._note(
                    f"{zone.northbound.name} is left out: it was last changed {changed}, and newer databases "
                    "serve all its nodes"
                )
            else:
                kept.append(zone)
        return kept

    def _note_ages(self) -> None:
        newest_ms = max(zone.time_ms for zone in self.zones)
        old = [zone for zone in self.zones if zone.time_ms and newest_ms - zone.time_ms >= DAY_MS]
        ages = [f"{zone.northbound.name} ({counted((newest_ms - zone.time_ms) // DAY_MS, 'day')})" for zone in old]
        if ages:
            self._note(
                f"these databases were last changed long before the newest, and may be out of use: {some_of(ages, 3)}"
            )

    def is_unknown(self, word: str) -> bool:
        """Whether no zone can have a port, a VM, a group or a service with this name."""
        # An outline lacks the names that are put together from several rows.
        if self.naming(word) or QUALIFIER in word or is_composed(word):
            return False
        name = word.lower().removeprefix("service/")
        labels = {label for zone in self.zones for label in zone.outline.labels}
        # The name of a service is a part of its load balancers' names.
        if name in labels or any(f"_{name}_" in label for label in labels):
            return False
        # A port whose name several zones use is called NAME.ZONE.
        parts = word.split(".")
        if any(len(self.naming(".".join(parts[:length]))) > 1 for length in range(1, len(parts))):
            return False
        return not any(word in zone.outline.remote_ports for zone in self.zones)

    def names(self) -> set[str]:
        """The names from which one is suggested instead of an unknown one."""
        return {
            word
            for zone in self.zones
            for word in zone.outline.words
            if ":" not in word and not word.replace(".", "").isdigit()
        }

    def naming(self, word: str) -> list[Zone]:
        """The zones that have a port with this name or address, or a NAT rule for it."""
        wanted = canonical(word)
        return [zone for zone in self.zones if wanted in zone.outline.words]

    def serving(self, addresses: Iterable[str], loaded: Collection[Zone]) -> list[Zone]:
        """The zones that may answer for some of these addresses on a physical network, unless a loaded zone has the
        address too.
        """
        foreign = {address for address in addresses if not any(address in zone.outline.served for zone in loaded)}
        return [zone for zone in self.zones if not foreign.isdisjoint(zone.outline.served)]

    def homes(self, ports: Iterable[str]) -> list[Zone]:
        """The zones in which some of these switch ports are not remote."""
        names = set(ports)
        return [zone for zone in self.zones if not names.isdisjoint(zone.outline.ports)]

    def load_southbound(self, zone: Zone) -> tuple[Local, Copy] | None:
        """The newest usable southbound database of a zone; None if it has none."""
        sample = sorted(zone.outline.datapaths, key=lambda uuid: (self._uses[uuid], uuid))[:SAMPLE]
        sample = [uuid for uuid in sample if self._uses[uuid] == self._uses[sample[0]]]
        similar_first = sorted(
            self._southbounds, key=lambda each: _likeness(each.name, zone.northbound.name), reverse=True
        )
        # The files beside the northbound databases of other zones are searched only if no other one fits.
        likely = [
            each for each in similar_first if self._partners.get(each.name, zone.outline.root) == zone.outline.root
        ]
        unlikely = [each for each in similar_first if each not in likely]
        for candidates in (likely, unlikely):
            fitting = [source for source in candidates if self._fits(source, zone, sample)]
            for source in newest_first(fitting):
                try:
                    return source.load()
                except Unclear as error:
                    self._discard(source, error)
        if self._southbounds and sample:
            self._note(
                f"no whole southbound file belongs to {zone.northbound.name}, so it is compiled here, and hosts "
                "are not examined"
            )
        return None

    def _fits(self, southbound: Source, zone: Zone, sample: Sequence[str]) -> bool:
        """Whether a southbound database is of this zone, and was not collected with an earlier copy of it."""
        try:
            if not southbound.refers_to(sample):
                return False
            position = southbound.position()
        except Unclear as error:
            self._discard(southbound, error)
            return False
        # The member with the newest southbound log may have an old northbound one.
        if position.cluster or position.time_ms >= zone.time_ms:
            return True
        likeness = _likeness(southbound.name, zone.northbound.name)
        return all(_likeness(southbound.name, name) <= likeness for name in zone.older)

    def _discard(self, southbound: Source, error: Unclear) -> None:
        self._southbounds = [each for each in self._southbounds if each.name != southbound.name]
        self._note(str(error))


def _southbound_name(northbound: str) -> str:
    """The name that collectors give to the southbound file beside a northbound one."""
    start, _, end = northbound.rpartition("nb")
    return f"{start}sb{end}"


def _newest(copies: list[Zone]) -> Zone:
    """The zone with the newest of these copies of its northbound database."""
    source = newest_first([copy.northbound for copy in copies])[0]
    outline = next((copy.outline for copy in copies if copy.northbound is source), None) or source.outline()

    def state(of: Source, root: str) -> tuple[str, int, int]:
        position = of.position()
        return root, position.committed, 0 if position.cluster else position.time_ms

    others = (copy for copy in copies if copy.northbound.name != source.name)
    older = tuple(
        copy.northbound.name
        for copy in others
        if state(copy.northbound, copy.outline.root) != state(source, outline.root)
    )
    return Zone(outline.name or source.name, source, outline, older)


def _by_zone(copies: Iterable[Zone]) -> list[list[Zone]]:
    """The copies of each zone.

    They are members of one cluster, or have one name. Their UUIDs differ if the zone's database was created again.
    """
    clusters: dict[object, list[Zone]] = {}
    for number, copy in enumerate(copies):
        clusters.setdefault(copy.northbound.position().cluster or number, []).append(copy)
    by_name: dict[str, list[list[Zone]]] = {}
    for members in clusters.values():
        members.sort(key=lambda member: member.northbound.position().committed, reverse=True)
        outline = members[0].outline
        groups = by_name.setdefault(outline.name or outline.root or members[0].name, [])
        if own := next((some for some in groups if not _are_neighbors(some[0].outline, outline)), None):
            own += members
        else:
            groups.append(members)
    return [some for groups in by_name.values() for some in groups]


def _are_neighbors(one: Outline, other: Outline) -> bool:
    """Whether two databases have different origins, and a port of one is remote in the other."""
    return one.root != other.root and not (
        one.ports.isdisjoint(other.remote_ports) and other.ports.isdisjoint(one.remote_ports)
    )


def _likeness(one: str, other: str) -> tuple[int, int]:
    """The lengths of the common beginning and the common end of two names."""
    return _common_length(one, other), _common_length(one[::-1], other[::-1])


def _common_length(one: str, other: str) -> int:
    return next((at for at, (left, right) in enumerate(zip(one, other)) if left != right), min(len(one), len(other)))
