"""Tests that a Port_Binding is replaced when its port moves to another switch, or changes between VM, container and
virtual port.
"""

from __future__ import annotations

import pytest

from pyovn.northd.southbound.port_kinds import needs_release, port_kind
from pyovn.ovsdb.operation import Mutate, Mutation, Update, by_uuid
from pyovn.schemas import nb, sb
from tests.northd.compiled import port, switch
from tests.northd.stores import Pair

MACHINE = port_kind("", None)
CONTAINER = port_kind("", "vm")
VIRTUAL = port_kind("virtual", None)
OTHER = port_kind("localport", "vm")


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        (MACHINE, MACHINE, False),
        (MACHINE, CONTAINER, True),
        (CONTAINER, MACHINE, True),
        (MACHINE, OTHER, False),
        (OTHER, VIRTUAL, True),
        (VIRTUAL, MACHINE, True),
        (VIRTUAL, VIRTUAL, False),
    ],
)
def test_binding_is_released_only_for_changes_between_vm_container_and_virtual_ports(
    before: str, after: str, expected: bool
) -> None:
    assert needs_release(before, after) is expected


def claimed() -> Pair:
    """A network in which the port `vm` is up."""
    pair = Pair()
    pair.load([nb.NBGlobal("global"), nb.LogicalSwitch("other", name="other"), *switch(port("vm"), port("last"))])
    pair.commit_sb(Update(sb.PortBinding, by_uuid(binding(pair).uuid), {"up": True}))
    return pair


def binding(pair: Pair) -> sb.PortBinding:
    """The Port_Binding of the port `vm`."""
    (row,) = (row for row in pair.southbound(sb.PortBinding) if row.logical_port == "vm")
    return row


def test_port_binding_is_recreated_when_the_port_becomes_a_container_port() -> None:
    pair = claimed()
    pair.commit_nb(Update(nb.LogicalSwitchPort, by_uuid("vm"), {"parent_name": "last"}))
    assert (binding(pair).up, binding(pair).parent_port) == (False, "last")


def test_port_binding_is_recreated_when_the_port_moves_to_another_switch() -> None:
    pair = claimed()
    leaves = Mutation("ports", "delete", ("vm",))
    comes = Mutation("ports", "insert", ("vm",))
    pair.commit_nb(
        Mutate(nb.LogicalSwitch, by_uuid("sw"), [leaves]), Mutate(nb.LogicalSwitch, by_uuid("other"), [comes])
    )
    assert (binding(pair).up, binding(pair).tunnel_key) == (False, 1)
