"""Generates Mirror rows, and bindings for the mirror ports through which copied packets leave a switch."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd import topology
from pyovn.northd.bindings import port_key
from pyovn.northd.southbound.datapaths import KeyRequest, datapath
from pyovn.northd.southbound.wanted import Key, Wanted, wanted
from pyovn.northd.switch.mirrors import targets
from pyovn.northd.topology import SwitchPort
from pyovn.query import Engine, some
from pyovn.schemas import nb, sb


def mirror(db: Engine, ref: str) -> Iterator[Wanted]:
    """The southbound copy of a Mirror row."""
    row = db.get(nb.Mirror, ref)
    if row is not None:
        yield wanted(sb.Mirror, ref, name=row.name, filter=row.filter, index=row.index, sink=row.sink, type=row.type)


MIRRORED = some(nb.LogicalSwitchPort, lambda row: bool(row.mirror_rules))
"""Switch ports with mirrors."""


def mirrors_of_port(db: Engine, port: SwitchPort) -> tuple[Key, ...]:
    """References to a switch port's mirrors."""
    return tuple(Key(sb.Mirror, ref) for ref in port.mirrors if db.get(nb.Mirror, ref))


def exit_key(db: Engine, ref: str) -> Iterator[KeyRequest]:
    """Requests tunnel keys for mirror ports."""
    port = topology.switch_port(db, ref)
    if port is None:
        return
    for target in targets(db, port):
        yield KeyRequest(port.switch, target.exit, 0, fleeting=True)


def exits(db: Engine, ref: str) -> Iterator[Wanted]:
    """The Port_Binding rows of a switch port's mirror ports."""
    port = topology.switch_port(db, ref)
    if port is None:
        return
    for target in targets(db, port):
        if key := port_key(db, port.switch, target.exit):
            yield wanted(
                sb.PortBinding,
                target.exit,
                {"up": False},
                logical_port=target.exit,
                type="mirror",
                mirror_port=target.sink,
                datapath=datapath(port.switch),
                tunnel_key=key,
            )
