"""After any history of flow changes, each packet that matches a cached megaflow gets the actions of a fresh
translation.

The tables resemble OVN's: networks by `metadata`, ports in registers, address sets, routes, conjunctions, rewriting and
a second bridge. The fresh translation is the one that traces use, without generated code or prepared actions. Each of
its lookups is checked against a scan of the whole table.
"""

from __future__ import annotations

import os
from ipaddress import ip_address
from random import Random

import pytest

from pyovn.core.value import replace
from pyovn.openflow.message import FlowCommand, FlowMod
from pyovn.packet import slot
from pyovn.vswitch.datapath.rounds import refresh
from pyovn.vswitch.model import classifier
from pyovn.vswitch.xlate import list_fields
from pyovn.vswitch.xlate.translate import translate
from tests.vswitch.board import Board, make_board, parse_rule
from tests.vswitch.random_flows import (
    PORTS,
    near_a_boundary,
    random_flow,
    random_frame,
    two_bridges,
)

SEEDS = range(int(os.environ.get("PYOVN_SEEDS", "6")))
VARIED = (slot.ETH_DST, slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST, slot.TP_SRC, slot.TP_DST)


def check_megaflows(board: Board, random: Random) -> None:
    ofproto = board.switch.ofproto
    for megaflow in list(ofproto.changes.every):
        matched = dict(megaflow.mask)
        flow = megaflow.key.copy()
        for at in VARIED:
            family = {slot.NW_SRC: 4, slot.NW_DST: 4, slot.IPV6_SRC: 6, slot.IPV6_DST: 6}.get(at)
            other = int(ip_address(near_a_boundary(random, family))) if family else random.choice((4, 5, 53, 80))
            flow[at] ^= (flow[at] ^ other) & ~matched.get(at, 0)
        fresh = translate(ofproto, megaflow.point, flow, explain=True)[0]
        assert (fresh.actions, fresh.rules) == (megaflow.actions, megaflow.rules)


class ScannedClassifier:
    """A stand-in for the `classifier` module that checks each lookup against a linear scan."""

    def __getattr__(self, name):
        return getattr(classifier, name)

    def lookup(self, partition, flow):
        found, bits = classifier.lookup(partition, flow)
        matching = [rule for rule in classifier.every_rule(partition.table) if rule.match.matches(flow)]
        best = max((rule for rule in matching if not rule.conjunctions), key=lambda rule: rule.priority, default=None)
        is_joint = len({part.clause for rule in matching for part in rule.conjunctions}) == 2 and best.priority < 40000
        assert (found and found.priority) == (65500 if is_joint else best and best.priority)
        return found, bits


@pytest.mark.long
@pytest.mark.essential
@pytest.mark.parametrize("seed", SEEDS)
def test_cached_megaflows_agree_with_the_tables(seed, monkeypatch):
    random = Random(seed)
    board = two_bridges(random)
    monkeypatch.setattr(list_fields, "classifier", ScannedClassifier())
    monkeypatch.setattr(classifier, "BUSY_SEARCHES", random.choice((1, 1, 20)))
    board.steps_per_share(random.choice((1, 10, 400)))
    added: list[tuple[str, FlowMod]] = []
    for step in range(60):
        for _ in range(10 if not step else random.choice((1, 1, 3))):
            if added and random.random() < 0.5:
                bridge, flow = added.pop(random.randrange(len(added)))
                flow = replace(flow, command=FlowCommand.DELETE_STRICT, actions=())
            else:
                added.append((random.choice(("br0", "br1")), random_flow(random)))
                bridge, flow = added[-1]
            # Send packets and further changes while the revalidator is still running.
            board.channel(bridge).send(flow)
            board.switch.tick(board.now)
            while board.switch.agent.is_behind:
                board.switch.tick(board.now)
            frame = random_frame(random)
            port = random.choice(PORTS)
            sent = board.send(port, frame)
            if random.random() < 0.3:
                board.settle()
            assert board.send(port, frame) == sent
        assert board.ask(bridge="br0") == board.ask(bridge="br1") == []
        check_megaflows(board, random)
        for _ in range(4):
            board.send(random.choice(PORTS), random_frame(random))
        refresh(board.switch.ofproto, board.now)


@pytest.mark.parametrize("seed", SEEDS)
def test_new_flows_apply_to_registers_that_change_several_times_along_a_path(seed):
    random = Random(seed)
    board = make_board("p1", "p2", "p3")
    tables = range(1, 9)
    board.add("priority=1 actions=load:1->metadata,resubmit(,1)", "table=9 actions=2")

    def register():
        return random.choice(("reg0", "reg1", "reg14"))

    def load():
        return f"load:{random.randint(0, 3)}->{register()}{random.choice(('', '', '[0..1]'))}"

    for table in tables:
        writes = random.choices(
            (load(), load(), load(), f"move:{register()}->{register()}"), k=random.choice((1, 1, 2))
        )
        board.add(f"table={table},priority=1,metadata=1 actions={','.join(writes)},resubmit(,{table + 1})")
    for _ in range(150):
        for _ in range(3):
            board.send("p1", random_frame(random))
        flow = parse_rule(
            f"table={random.choice(tables)},priority=9,metadata=1,{register()}={random.randint(0, 3)} actions=3"
        )
        for change in (flow, replace(flow, command=FlowCommand.DELETE_STRICT, actions=())):
            assert board.ask(change) == []
            check_megaflows(board, random)
