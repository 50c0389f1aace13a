"""A resting controller answers packets without a whole round, unless they change the state of a service."""

import pytest

from pyovn.controller.pinctrl.dispatch import PACKETS_A_TURN
from pyovn.logical.actions.userdata import Opcode
from pyovn.openflow.match import Match
from pyovn.openflow.message import PacketIn, Resume
from pyovn.schemas import sb
from tests.controller.small_network import running

DHCP_OPTIONS = bytes.fromhex("0001de10000000630a00000b")
REQUEST = PacketIn(b"no DHCP", userdata=Opcode.PUT_DHCP_OPTS.to_bytes(4) + bytes(4) + DHCP_OPTIONS, continuation=b"x")
NEIGHBOR = PacketIn(
    bytes(6) + b"\x02\0\0\0\0\x02",
    metadata=Match.of({"metadata": 7, "reg14": 1, "reg0": 0x0A000002}),
    userdata=Opcode.PUT_ARP.to_bytes(4) + bytes(4),
)


@pytest.fixture
def host():
    made = running()
    made.agent.tick(made.now)
    assert made.agent.is_resting
    return made


def replies(host):
    host.switch.run()
    return sum(isinstance(message, Resume) for message in host.switch.heard)


def test_replies_run_no_service_and_those_beyond_one_turn_are_due_at_once(host):
    ran = []
    host.agent.pinctrl.tick = ran.append
    for _ in range(PACKETS_A_TURN + 1):
        host.switch.channel.send(REQUEST)

    host.agent.tick(host.now)
    assert (replies(host), host.agent.due()) == (PACKETS_A_TURN, host.now)
    host.agent.tick(host.now)
    assert (replies(host), ran) == (PACKETS_A_TURN + 1, [])
    assert host.agent.due() > host.now


def test_packet_that_teaches_an_address_ends_the_rest(host):
    host.switch.channel.send(REQUEST)
    host.switch.channel.send(NEIGHBOR)
    host.agent.tick(host.now)
    assert replies(host) == 1
    assert [row.ip for row in host.sb.rows(sb.MACBinding).values()] == ["10.0.0.2"]


def test_rest_goes_on_after_a_packet_that_turns_out_to_change_nothing(host):
    for _ in range(2):
        host.run()
        host.switch.channel.send(NEIGHBOR)
        host.agent.tick(host.now)
    assert host.agent.is_resting
