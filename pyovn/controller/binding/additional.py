"""Ports bound to several hosts, as during a live migration.

A chassis that is not the main one adds itself to `additional_chassis` and `additional_encap` (ovn-sb(5), Port_Binding).
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.ports import bound_encap, has_port, is_here, is_owner, requested
from pyovn.controller.host.chassis import chassis_ref
from pyovn.ovsdb.operation import Mutate, Mutation, Operation, by_uuid
from pyovn.query import Engine, each, some
from pyovn.schemas import sb

log = logging.getLogger("binding")


def is_shared(row: sb.PortBinding) -> bool:
    """Whether the port may have additional chassis: it requests several, already lists one, or is nested and so follows
    its parent port.
    """
    nested = row.parent_port or row.virtual_parent
    return len(requested(row)) > 1 or bool(row.additional_chassis or row.additional_encap or nested)


class Companion(NamedTuple):
    """A Port_Binding that should name this host as an additional chassis but does not, or the reverse."""

    port: str
    joins: bool
    encap: str | None
    """The tunnel endpoint to use for the port on this host."""


def _held_encaps(db: Engine, row: sb.PortBinding) -> tuple[str, ...]:
    """The Encap rows of this chassis that are in the port's `additional_encap`."""
    ours = chassis_ref(db)
    chassis = db.get(sb.Chassis, ours) if ours else None
    return tuple(ref for ref in row.additional_encap if chassis is not None and ref in chassis.encaps)


def _wrong_additional(db: Engine, ref: str) -> Iterator[Companion]:
    row = db.get(sb.PortBinding, ref)
    ours = chassis_ref(db)
    if row is None or ours is None:
        return
    here = is_here(db, ref)
    # A chassis that is becoming the main one stays in `additional_chassis` until the `chassis` column names it, so that
    # other hosts always know where the port is.
    joins = here and (not is_owner(db, ref) or (row.chassis != ours and has_port(row, ours)))
    wanted = Companion(ref, joins, bound_encap(db, ref) if joins else None)
    if (ours in row.additional_chassis, _held_encaps(db, row)) != (joins, (wanted.encap,) if wanted.encap else ()):
        yield wanted


WRONG_ADDITIONAL = each((some(sb.PortBinding, is_shared), _wrong_additional))
"""The Port_Bindings whose `additional_chassis` wrongly includes or omits this host."""


def companion_operations(db: Engine) -> Iterator[Operation]:
    """The operations that add this chassis to, or remove it from, `additional_chassis` and `additional_encap`. Other
    chassis' entries stay.
    """
    for companion in sorted(db.items(WRONG_ADDITIONAL), key=lambda companion: companion.port):
        row = db.get(sb.PortBinding, companion.port)
        ours = chassis_ref(db)
        assert row is not None and ours is not None
        if companion.joins is not (ours in row.additional_chassis):
            if companion.joins:
                log.info("Claiming lport %s for this additional chassis", row.logical_port)
            else:
                log.info("Releasing lport %s from this additional chassis", row.logical_port)
        stale = tuple(ref for ref in _held_encaps(db, row) if ref != companion.encap)
        changes = [Mutation("additional_chassis", "insert" if companion.joins else "delete", (ours,))]
        if stale:
            changes.append(Mutation("additional_encap", "delete", stale))
        if companion.encap:
            changes.append(Mutation("additional_encap", "insert", (companion.encap,)))
        yield Mutate(sb.PortBinding, by_uuid(companion.port), changes)
