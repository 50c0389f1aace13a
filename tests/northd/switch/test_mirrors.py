"""Tests of mirrors to logical ports."""

from __future__ import annotations

from pyovn.northd.pipeline import Stage
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, sb
from tests.northd.compiled import check, check_among, port, switch
from tests.northd.stores import Pair


def rows(sink: str = "tap", filter_: str = "both") -> list[Table]:
    return [
        nb.MirrorRule("rule", priority=7, match="ip4", action="skip"),
        nb.Mirror("mirror", name="m", type="lport", filter=filter_, sink=sink, mirror_rules=("rule",)),
        *switch(port("vm", mirror_rules=("mirror",)), port("tap")),
    ]


def test_mirror_copies_both_directions_except_packets_that_match_a_skip_rule() -> None:
    copy = 'mirror("mp-sw-tap"); next;'
    for stage, field in ((Stage.LS_IN_MIRROR, "inport"), (Stage.LS_OUT_MIRROR, "outport")):
        check(rows(), stage, f'100 {field} == "vm" -> {copy}', f'107 {field} == "vm" && (ip4) -> next;')
    leave = f"next(pipeline=egress, table={Stage.LS_OUT_APPLY_PORT_SEC.number});"
    check_among(rows(), Stage.LS_OUT_PRE_ACL, f'65535 outport == "mp-sw-tap" -> {leave}')


def test_mirror_can_copy_one_direction() -> None:
    check(rows(filter_="to-lport"), Stage.LS_IN_MIRROR)


def test_mirror_with_a_missing_sink_port_gets_no_flows() -> None:
    check(rows(sink="missing"), Stage.LS_IN_MIRROR)


def test_lport_mirror_gets_a_port_binding_of_type_mirror() -> None:
    pair = Pair()
    pair.load([nb.NBGlobal("global"), *rows()])
    bindings = {row.logical_port: row for row in pair.southbound(sb.PortBinding)}
    assert (bindings["mp-sw-tap"].type, bindings["mp-sw-tap"].mirror_port) == ("mirror", "tap")
    assert [row.name for row in pair.southbound(sb.Mirror)] == ["m"]
    assert len(bindings["vm"].mirror_rules) == 1


def test_only_the_first_of_two_switches_with_the_same_name_gets_the_mirror_port() -> None:
    twin = nb.LogicalSwitch("sw2", name="sw", ports=("other",))
    other = port("other", mirror_rules=("mirror",))
    pair = Pair()
    pair.load([nb.NBGlobal("global"), *rows(), twin, other])
    first, second = (
        row.uuid for name in ("sw", "sw2") for row in pair.southbound(sb.DatapathBinding) if row.nb_uuid == name
    )
    copies = [row for row in pair.southbound(sb.PortBinding) if row.type == "mirror"]
    assert [row.datapath for row in copies] == [first] and first != second
