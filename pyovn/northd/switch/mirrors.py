"""Mirrors to logical ports. They copy all packets of a port, or the packets that mirror rules select.

Copies leave by a dedicated port on the mirrored port's switch, which is named after the switch and the target.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.flow import NEXT, Flow, quoted
from pyovn.northd.pipeline import Stage
from pyovn.northd.rule_matches import rule_match
from pyovn.northd.topology import SwitchPort, router_port, router_port_named, switch, switch_port
from pyovn.query import Engine, query
from pyovn.schemas.nb import LogicalSwitch, LogicalSwitchPort, Mirror, MirrorRule

ALL = 100
"""The priority of the flow that mirrors all packets. Mirror rules take precedence."""


class Direction(NamedTuple):
    """A value of a mirror's `filter`, with the field that holds the mirrored port and the stage that copies."""

    filter: str
    field: str
    stage: Stage


DIRECTIONS = (
    Direction("from-lport", "inport", Stage.LS_IN_MIRROR),
    Direction("to-lport", "outport", Stage.LS_OUT_MIRROR),
)


class Target(NamedTuple):
    """A mirror whose sink is a logical port."""

    mirror: str
    """The mirror's uuid."""
    exit: str
    """The name of the mirror port, through which copies leave the switch."""
    sink: str
    """The name of the port that receives the copies."""


@query
def is_port(db: Engine, name: str) -> bool:
    """Whether some switch or router has a port with this name."""
    router_ref = router_port_named(db, name)
    if any(switch_port(db, ref) for ref in db.find(LogicalSwitchPort, "name", name)):
        return True
    return router_ref is not None and router_port(db, router_ref) is not None


def targets(db: Engine, port: SwitchPort) -> Iterator[Target]:
    """The targets of a port's mirrors to logical ports."""
    own_switch = switch(db, port.switch) if port.mirrors else None
    if own_switch is None:
        return
    # The mirror port is named after its switch, so of two switches with the same name only the first gets one.
    if db.find(LogicalSwitch, "name", own_switch.name)[:1] != (port.switch,):
        return
    for ref in port.mirrors:
        row = db.get(Mirror, ref)
        if row is not None and row.type == "lport" and is_port(db, row.sink):
            yield Target(ref, f"mp-{own_switch.name}-{row.sink}", row.sink)


def copies(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Copies the packets that a port sends or receives."""
    for target in targets(db, port):
        row = db.get(Mirror, target.mirror)
        for direction in DIRECTIONS:
            if row is not None and row.filter in (direction.filter, "both"):
                yield from _direction_flows(db, port, row, target, direction)


def _direction_flows(db: Engine, port: SwitchPort, row: Mirror, target: Target, direction: Direction) -> Iterator[Flow]:
    _, field, stage = direction
    of_port = f"{field} == {port.json}"
    copy = f"mirror({quoted(target.exit)}); "
    yield Flow(stage, ALL, of_port, copy + NEXT)
    # Copies skip conntrack and ACLs, and go straight to the last egress stage.
    skip = f"next(pipeline=egress, table={Stage.LS_OUT_APPLY_PORT_SEC.number});"
    yield Flow(Stage.LS_OUT_PRE_ACL, 65535, f"outport == {quoted(target.exit)}", skip)
    for ref in row.mirror_rules:
        rule = db.get(MirrorRule, ref)
        if rule is not None:
            action = copy if rule.action == "mirror" else ""
            flow = Flow(stage, ALL + rule.priority, f"{of_port} && ({rule.match})", action + NEXT)
            yield rule_match(db, rule).applied_to(flow)
