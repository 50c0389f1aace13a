"""Finds a port by its name, and the ports that link one datapath to another."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.query import Engine, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions

PEERED = ("patch", "l3gateway")


def is_peered(row: sb.PortBinding) -> bool:
    """Whether the port is of a type that links two datapaths."""
    return row.type in PEERED


@query
def port_ref(db: Engine, logical_port: str) -> str | None:
    """The Port_Binding of a logical port."""
    return next(iter(db.find(sb.PortBinding, "logical_port", logical_port)), None)


@query
def peer_of(db: Engine, ref: str) -> str | None:
    """The Port_Binding at the other end of a patch or l3gateway port."""
    row = db.get(sb.PortBinding, ref)
    name = row.options.get(PortOptions.peer) if row and is_peered(row) else None
    return port_ref(db, name) if name else None


def gateway_of(db: Engine, row: sb.PortBinding) -> str | None:
    """The Port_Binding that says where a router port's gateway is bound: the port itself or its chassisredirect port.

    None without a gateway.
    """
    return row.uuid if row.type == "l3gateway" else port_ref(db, PortOptions.chassis_redirect_port(row.options))


def _link(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    if row := db.get(sb.PortBinding, ref):
        yield row.datapath, ref


LINKS = index((some(sb.PortBinding, is_peered), _link))
"""The ports that link datapaths, by datapath."""
