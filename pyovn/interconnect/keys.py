"""Tunnel keys that all availability zones agree on: of transit switches and routers, and of their ports (ovn-ic-sb(5),
tunnel_key).
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain

from pyovn.query import Engine, Index, index, query
from pyovn.schemas import ic_nb, ic_sb
from pyovn.schemas.ic_nb_settings import InterconnectOptions

DATAPATHS = range(0xFF0002, 0xFFFFFF + 1)
"""The tunnel keys reserved for transit switches and routers. Like upstream OVN, this skips the first key of the
reserved range.
"""
VXLAN_DATAPATHS = range(0x401, 0xFFF + 1)
"""The smaller range of keys used with VXLAN, whose header has fewer bits for them."""
PORTS = range(1, 0x7FFF + 1)


@query
def in_vxlan(db: Engine) -> bool:
    """Whether transit switches need tunnel keys that fit VXLAN: `vxlan_mode` is set, and a gateway has a VXLAN
    encapsulation.
    """
    rows = [db.get(ic_nb.ICNBGlobal, ref) for ref in db.every(ic_nb.ICNBGlobal)]
    asked = any(row is not None and InterconnectOptions.vxlan_mode(row.options) for row in rows)
    return asked and bool(db.find(ic_sb.Encap, "type", "vxlan"))


def fits(key: int, vxlan: bool) -> bool:
    """Whether a transit switch may keep its tunnel key, given whether VXLAN is in use."""
    return key not in (range(0x1000, 0x1000000) if vxlan else VXLAN_DATAPATHS)


def binding_of(db: Engine, origin: str) -> ic_sb.DatapathBinding | None:
    """The IC southbound Datapath_Binding of the transit switch or router with UUID `origin`."""
    found = db.find(ic_sb.DatapathBinding, "nb_ic_uuid", origin)
    return db.get(ic_sb.DatapathBinding, found[0]) if found else None


def switch_binding(db: Engine, switch: ic_nb.TransitSwitch) -> ic_sb.DatapathBinding | None:
    """The IC southbound Datapath_Binding of a transit switch. It is looked up by name, as older releases do."""
    rows = [db.get(ic_sb.DatapathBinding, ref) for ref in db.find(ic_sb.DatapathBinding, "transit_switch", switch.name)]
    return next((row for row in rows if row is not None and row.type != "transit-router"), None)


def _switch_wants(db: Engine, ref: str) -> Iterator[tuple[bool, str]]:
    switch = db.get(ic_nb.TransitSwitch, ref)
    binding = switch_binding(db, switch) if switch else None
    if switch is not None and (binding is None or not fits(binding.tunnel_key, in_vxlan(db))):
        yield in_vxlan(db), ref


def _router_wants(db: Engine, ref: str) -> Iterator[tuple[bool, str]]:
    if binding_of(db, ref) is None:
        yield False, ref


def _taken(db: Engine, ref: str) -> Iterator[tuple[str, int]]:
    row = db.get(ic_sb.DatapathBinding, ref)
    if row is not None:
        yield "", row.tunnel_key


WANTING = index((ic_nb.TransitSwitch, _switch_wants), (ic_nb.TransitRouter, _router_wants))
"""The transit switches and routers that need a tunnel key, indexed by whether it must fit VXLAN."""
TAKEN = index((ic_sb.DatapathBinding, _taken))
"""All datapath tunnel keys in use, under the index key ""."""


@query
def datapath_keys(db: Engine) -> tuple[tuple[str, int], ...]:
    """Assigns the lowest free key to each transit switch and router without one."""
    taken = set(TAKEN(db, ""))
    found = []
    for vxlan, keys in ((False, DATAPATHS), (True, VXLAN_DATAPATHS)):
        free = (key for key in keys if key not in taken)
        found += list(zip(WANTING(db, vxlan), free))
    return tuple(found)


def datapath_key(db: Engine, origin: str) -> int | None:
    """The tunnel key to assign to a transit switch or router; None if it needs no new key or none is free."""
    return dict(datapath_keys(db)).get(origin)


def _taken_port(db: Engine, ref: str) -> Iterator[tuple[str, int]]:
    row = db.get(ic_sb.PortBinding, ref)
    if row is not None:
        yield row.transit_switch, row.tunnel_key


TAKEN_BY_PORTS = index((ic_sb.PortBinding, _taken_port))
"""The port tunnel keys that any zone uses, by the name of the transit switch or router."""


@query
def port_keys(db: Engine, wanting: Index[str, str], place: str) -> tuple[tuple[str, int], ...]:
    """Assigns a tunnel key to each port that `wanting` lists for the transit switch or router named `place`.

    Keys above the highest in use are assigned first, because packets in flight may still carry a freed key.
    """
    taken = TAKEN_BY_PORTS(db, place)
    last = max(taken, default=0)
    free = (key for key in chain(range(last + 1, PORTS.stop), range(PORTS.start, last)) if key not in taken)
    return tuple(zip(wanting(db, place), free))


def port_key(db: Engine, wanting: Index[str, str], place: str, port: str) -> int | None:
    """The tunnel key to assign to a port of the transit switch or router named `place`, or None if no key is free."""
    return dict(port_keys(db, wanting, place)).get(port)
