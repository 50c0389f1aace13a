"""OpenFlow 1.0, the default of `ovs-ofctl`: actions that it cannot express, and the defaults that its
flow_mods imply.
"""

from __future__ import annotations

import pytest

from pyovn.core.machine import Opened
from pyovn.openflow.actions.codec import decode_actions, encode_actions
from pyovn.openflow.connection import Connection
from pyovn.openflow.error import Fault
from pyovn.openflow.message import (
    ALL_TABLES,
    Error,
    FlowCommand,
    FlowMod,
    FlowModTableId,
    FlowStats,
    FlowStatsReply,
    Hello,
    Message,
)
from pyovn.openflow.message_codec import decode, encode
from pyovn.openflow.text.action_text import format_actions, parse_actions
from pyovn.openflow.text.match_text import format_match, parse_match
from pyovn.openflow.wire.fixed_match import decode_fixed
from tests.vswitch.board import make_board, parse_rule

CONVERTED = [
    ("meter:1,push_vlan:0x8100,set_field:4103->vlan_vid,output:2", "mod_vlan_vid:7,output:2"),
    ("output:1,goto_table:3", "output:1,resubmit(,3)"),
    ("write_actions(output:1),output:2", "output:2"),
    ("set_field:3->tun_metadata0,output:1", "set_field:0x3->tun_metadata0,output:1"),
    ("set_field:80->tcp_dst", "mod_tp_dst:80"),
]


@pytest.mark.parametrize(("given", "expected"), CONVERTED)
def test_unsupported_actions_are_omitted_or_converted(given: str, expected: str) -> None:
    assert format_actions(decode_actions(encode_actions(parse_actions(given), 1), 1)) == expected


def test_set_tun_metadata_is_encoded_like_open_vswitch() -> None:
    data = encode_actions(parse_actions("set_field:3->tun_metadata0"), 1)
    assert data.hex() == "ffff001000002320002100015001" + "0300"


def received_by_switch(*messages: Message) -> list[Message]:
    """Send messages to the ovs-vswitchd end of an OpenFlow 1.0 session, and return them as that session
    delivers them.
    """
    session = Connection.accepted()
    session.receive(None, Opened("peer"), 0.0)
    for message in (Hello((1,)), *messages):
        session.receive(None, encode(message, 1, 5), 0.0)
    return [message for _, message in session.channel.take()]


def test_flow_mod_applies_to_all_tables_without_the_table_id_extension() -> None:
    delete = FlowMod(command=FlowCommand.DELETE, table=0)
    assert [message.table for message in received_by_switch(delete, FlowMod(table=0))] == [ALL_TABLES, 0]
    named = received_by_switch(
        FlowModTableId(True), delete, FlowMod(table=ALL_TABLES), FlowMod(command=FlowCommand.DELETE, table=ALL_TABLES)
    )
    assert [message.table for message in named] == [0, 0, ALL_TABLES]


def test_modify_command_adds_the_flow_only_if_no_table_has_a_matching_one() -> None:
    board = make_board("p1")
    (received,) = received_by_switch(FlowMod(parse_match("ip"), command=FlowCommand.MODIFY))
    board.ask(parse_rule("table=3,ip actions=output:1"), received)
    assert [len(table.subtables) for table in board.switch.ofproto.bridges["br0"].tables.values()] == [1]
    (received,) = received_by_switch(FlowMod(parse_match("arp"), command=FlowCommand.MODIFY))
    board.ask(received)
    assert 0 in board.switch.ofproto.bridges["br0"].tables


def test_flow_stats_reply_without_nicira_extensions_uses_the_fixed_match() -> None:
    flow = FlowStats(parse_match("tcp,tp_dst=80,reg0=5,nw_src=10.0.0.0/8"), parse_actions("output:1"), 3, packets=7)
    data = encode(FlowStatsReply((flow,), is_plain=True), 1, 9)
    assert data[8:10] == b"\0\1" and len(data) == 12 + 88 + 8
    assert format_match(decode_fixed(data, 16, 1)[0]) == "tcp,nw_src=10.0.0.0/8,tp_dst=80"


@pytest.mark.parametrize(
    "fault",
    [
        Fault.OFPBMC_BAD_PREREQ,
        Fault.OFPBAC_BAD_SET_ARGUMENT,
        Fault.OFPGMFC_UNKNOWN_GROUP,
        Fault.OFPFMFC_OVERLAP,
    ],
)
def test_error_codes_round_trip_in_openflow_1_0(fault: Fault) -> None:
    kind, code, experimenter = fault.value
    assert decode(encode(Error(kind, code, b"", experimenter), 1, 1))[2] == Error(kind, code, b"", experimenter)
