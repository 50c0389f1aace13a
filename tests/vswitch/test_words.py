"""Translation over words gives the same megaflows as the plain translation that traces use.

`PYOVN_SEEDS=500` runs more seeds. `make fuzz-compiled` runs this file on compiled code under AddressSanitizer.
"""

from __future__ import annotations

import os
import struct
from contextlib import suppress
from operator import attrgetter
from random import Random

import pytest

from pyovn.core.value import replace
from pyovn.lab import load
from pyovn.openflow.action import Output
from pyovn.openflow.match import from_slots
from pyovn.openflow.message import FlowCommand, FlowMod, TlvCommand, TlvMapping, TlvTableMod
from pyovn.openflow.text.action_text import parse_actions
from pyovn.packet import slot
from pyovn.packet.packet import Packet
from pyovn.runtime.linux.netlink import attribute
from pyovn.schemas import vswitch as db
from pyovn.vswitch.datapath.module.actions import Encoder, Kernel, Unsupported
from pyovn.vswitch.datapath.module.key_shapes import ParsedKey, kernel_mask
from pyovn.vswitch.datapath.module.uapi import PacketAttr
from pyovn.vswitch.datapath.module.upcalls import Upcall
from pyovn.vswitch.model.bits import WIDTHS
from pyovn.vswitch.xlate.translate import FALLBACKS, translate
from tests.vswitch.board import bridge_operations, make_board, parse_rule, udp
from tests.vswitch.module_keys import key_of
from tests.vswitch.random_fields import (
    CARRIED,
    GROUPS,
    LAST_TABLE,
    LONG_ENOUGH,
    arriving,
    is_of,
    neighbors,
    random_actions,
    random_match,
)
from tests.vswitch.random_flows import PORTS, random_flow, random_frame, two_bridges

SEEDS = range(int(os.environ.get("PYOVN_SEEDS", "4")))
RESULT = attrgetter(
    "actions", "mask", "rules", "partitions", "missed", "learning", "tallies", "patches", "is_slow", "drops"
)
MORE_ACTIONS = (
    "output:4", "output:5", "output:6", "mod_vlan_vid:7", "meter:1", "push:eth_src,pop:reg3[0..15]",
    "push:tun_id,pop:metadata", "move:tun_metadata0[0..15]->reg15[0..15]", "move:reg1[0..14]->tun_metadata0[16..30]",
    "set_field:0x10002->tun_metadata0", "move:xxreg0->xxreg1", "move:metadata->tun_id",
    "load:0xffffffffffffffff->metadata", "controller(pause)", "resubmit(2,3)",
)  # fmt: skip


def compare(ofproto, point, flow):
    """Translate a packet in both ways. Returns whether it fitted into words."""
    before, uses_words, ofproto.uses_words = FALLBACKS.count, ofproto.uses_words, True
    in_words = translate(ofproto, point, flow)[0]
    ofproto.uses_words = uses_words
    plain = translate(ofproto, point, flow, explain=True)[0]
    assert RESULT(in_words) == RESULT(plain)
    assert set(in_words.dependencies) == set(plain.dependencies)
    return FALLBACKS.count == before


def varied_board(random, flow):
    """A switch with a tunnel, an access port, a patch port, a bond and a meter, and with random flows for
    this packet.
    """
    tunnel = ("g1", "geneve", {"remote_ip": "192.0.2.1", "key": "flow"})
    board = make_board("p1", "p2", "p3", tunnel, ("there", "patch", {"peer": "back"}), "tagged")
    board.transact(
        *bridge_operations("br1", [("q1", "dummy", {}), ("q2", "dummy", {}), ("back", "patch", {"peer": "there"})])
    )
    for name in ("tagged", "q2"):
        board.set(db.Port, name, tag=7)
    board.ask(TlvTableMod(TlvCommand.ADD, (TlvMapping(0x102, 0x80, 4, 0),)), *GROUPS)
    packet = from_slots(is_of(flow))
    for number in range(24):
        table = number % (LAST_TABLE + 1)
        actions = ()
        for _ in range(random.randint(1, 4)):
            text = random.choice(MORE_ACTIONS)
            is_usable = random.random() < 0.4 and (table < 3 or "resubmit" not in text)
            actions += parse_actions(text) if is_usable else random_actions(random, table, packet)
        match = random_match(random, flow)
        if all(at < slot.TUN_METADATA0 for at, _, _ in match.terms):
            board.ask(FlowMod(match, actions, table=table, priority=random.randint(1, 9)))
    board.ask(FlowMod(actions=(Output(1),), priority=0))
    return board


@pytest.mark.sampled(step=2)
@pytest.mark.parametrize("seed", SEEDS)
def test_random_flows_and_frames_of_every_kind_give_the_same_megaflows(seed):
    random = Random(seed)
    fitted = []
    for frame in random.sample(LONG_ENOUGH, 10):
        carried = [random.getrandbits(128) & width if random.random() < 0.5 else 0 for width in WIDTHS]
        carried[slot.TUN_METADATA0] = random.getrandbits(32)
        flow = Packet(frame).flow
        for at in CARRIED:
            flow[at] = carried[at]
        ofproto = varied_board(random, flow).switch.ofproto
        variants = [(frame, carried), *random.sample(list(neighbors(random, frame, carried)), 4)]
        for _ in range(2):
            points = [ofproto.ingress_ports[name].point for name in ("p1", "g1", "q2")] + list(
                ofproto.recirc_points.values()
            )[:6]
            fitted += [compare(ofproto, point, arriving(point, *variant)) for point in points for variant in variants]
    assert sum(fitted) > 0.8 * len(fitted)


@pytest.mark.sampled(step=2)
@pytest.mark.parametrize("seed", SEEDS)
def test_index_follows_a_history_of_flow_changes(seed):
    random = Random(seed)
    board = two_bridges(random)
    ofproto = board.switch.ofproto
    added = []
    ofproto.uses_words = True
    for _ in range(120):
        if added and random.random() < 0.4:
            flow = replace(added.pop(random.randrange(len(added))), command=FlowCommand.DELETE_STRICT, actions=())
        else:
            added.append(flow := random_flow(random))
        board.ask(flow)
        point = ofproto.ingress_ports[random.choice(PORTS)].point
        assert compare(ofproto, point, Packet(random_frame(random)).flow)


@pytest.mark.parametrize(
    "rule", ["tun_metadata0=0x10000000000000001 actions=1", "actions=set_field:0x10000000000000001->tun_metadata0,1"]
)
def test_tunnel_option_of_more_than_eight_bytes_needs_the_other_translation(rule):
    board = make_board("p1", ("g1", "geneve", {"remote_ip": "192.0.2.1"}))
    assert board.ask(TlvTableMod(TlvCommand.ADD, (TlvMapping(0x102, 0x80, 16, 0),)), parse_rule(rule)) == []
    flow = Packet(udp("10.0.0.1", "10.0.0.2", 1, 2)).flow
    flow[slot.TUN_METADATA0] = 1
    assert not compare(board.switch.ofproto, board.switch.ofproto.ingress_ports["g1"].point, flow)


OVERWRITING = (
    "ct_clear",
    "set_field:10.9.9.9->ip_dst",
    "set_field:02:00:00:00:00:09->eth_dst",
    "set_field:7->pkt_mark",
    "mod_vlan_vid:7",
    "set_field:7->reg0",
    "set_field:9->udp_dst",
)


@pytest.mark.parametrize("action", OVERWRITING)
@pytest.mark.parametrize("scope", ["clone({},2)", "clone(clone({}),2)", "clone({},resubmit(,3))"])
def test_fields_that_a_clone_has_overwritten_are_matched_again_after_it(scope, action):
    board = make_board("p1", "p2", "p3")
    board.add("udp actions=ct(table=1)")
    board.add(f"table=1,udp actions={scope.format(action)},resubmit(,2)")
    unicast = "dl_dst=00:00:00:00:00:00/01:00:00:00:00:00"
    board.add(
        f"table=2,udp,ct_state=+trk+new,nw_dst=10.0.0.2,{unicast},vlan_tci=0,pkt_mark=0,reg0=0,tp_dst=2 actions=3"
    )
    assert "p3" in [name for name, _ in board.send("p1", udp("10.0.0.1", "10.0.0.2", 1, 2))]
    ofproto = board.switch.ofproto
    assert [compare(ofproto, megaflow.point, megaflow.key) for megaflow in list(ofproto.changes.every)] == [True, True]


def test_all_traffic_of_an_ovn_network_fits_into_words():
    net = load("hosts = 2")
    web = net.switch("web", "10.0.0.0/24")
    store = net.switch("store", "10.0.1.0/24")
    net.router("r1", web, store)
    client = net.vm("client", web, host="node1")
    server = net.vm("server", store, host="node2")
    net.acl(store, "icmp4", "allow-related")
    assert client.ping(server).received == 1
    fitted = []
    for host in net.nodes.values():
        ofproto = host.switch.ofproto
        fitted += [compare(ofproto, megaflow.point, megaflow.key) for megaflow in list(ofproto.changes.every)]
    assert len(fitted) >= 8 and all(fitted)


@pytest.mark.parametrize("seed", SEEDS)
def test_damaged_upcalls_raise_only_ordinary_exceptions(seed):
    """The datapath logs an exception, and goes on with the next upcall."""
    random = Random(seed)
    served = 0
    board = make_board("p1", "p2")
    board.add("ip actions=dec_ttl,mod_vlan_vid:5,ct(commit,zone=1),NORMAL")
    ofproto = board.switch.ofproto
    kernel = Kernel(lambda port: 1, lambda meter: 1, lambda zone, flow: None, 0)
    ofproto.uses_words = True
    for _ in range(300):
        key = key_of(tags=random.choice(((), (0x1005,), (0x1005, 0x1006))))
        message = bytearray(
            bytes(8) + attribute(PacketAttr.KEY, key) + attribute(PacketAttr.PACKET, udp("10.0.0.1", "10.0.0.2", 1, 2))
        )
        for _ in range(random.choice((0, 1, 1, 5))):
            message[random.randrange(len(message))] = random.choice((0, 4, 255, random.randrange(256)))
        with suppress(IndexError, KeyError, ValueError, OverflowError, struct.error, Unsupported):
            upcall = Upcall(bytes(message[: random.choice((len(message), random.randrange(len(message))))]))
            found = ParsedKey(upcall.key, 1)
            megaflow = translate(ofproto, ofproto.ingress_ports["p1"].point, found.flow)[0]
            Encoder(kernel, found.flow, 1, found.shape.tag_types).encode(megaflow.actions)
            mask = kernel_mask(found.shape, megaflow.mask, True)
            served += mask is not None and len(mask.digest(upcall.key)) == 12
    assert served > 100
