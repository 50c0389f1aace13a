"""After any history of flow changes, each packet that matches a cached megaflow gets the actions of a fresh
translation.

The tables resemble OVN's: networks by `metadata`, ports in registers, address sets, routes, conjunctions, rewriting and
a second bridge. The fresh translation is the one that traces use, without generated code or prepared actions. Each of
its lookups is checked against a scan of the whole table.
"""

from __future__ import annotations

import os
from ipaddress import ip_address, ip_network
from itertools import product
from random import Random

import pytest

from pyovn.core.value import replace
from pyovn.openflow.message import FlowCommand, FlowMod
from pyovn.packet import slot
from pyovn.vswitch.datapath.rounds import refresh
from pyovn.vswitch.model import classifier
from pyovn.vswitch.xlate import list_fields
from pyovn.vswitch.xlate.translate import translate
from tests.vswitch.board import Board, bridge_operations, ipv4, ipv6, make_board, parse_rule

SEEDS = range(int(os.environ.get("PYOVN_SEEDS", "6")))
LAST_TABLE = 5
ADDRESSES = {
    4: ("10.0.0.1", "10.0.0.130", "10.0.64.7", "192.0.2.9"),
    6: ("2001:db8::1", "2001:db8:0:1::8000", "fe80::5"),
}
LENGTHS = {4: (1, 8, 17, 24, 25, 31, 32, 32), 6: (3, 32, 63, 64, 112, 127, 128, 128)}
PORTS = ("p1", "p2", "p3", "q1")
L4_PORTS = (53, 80, 81, 8080)
VARIED = (slot.ETH_DST, slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST, slot.TP_SRC, slot.TP_DST)


def random_match(random: Random) -> str:
    terms = [f"metadata={random.randint(0, 2)}"] * (random.random() < 0.7)
    terms += random.sample(
        [
            f"in_port={random.randint(1, 4)}",
            f"reg14={random.randint(0, 2)}",
            f"reg15={random.randint(0, 2)}",
            "reg0=1/1",
            f"eth_dst=00:00:00:00:00:0{random.randint(4, 5)}",
            "ct_state=+trk",
        ],
        random.choice((0, 1, 1, 2)),
    )
    if random.random() < 0.6:
        family = random.choice((4, 6))
        has_port = random.random() < 0.3
        terms.append(("udp" if family == 4 else "udp6") if has_port else ("ip" if family == 4 else "ipv6"))
        terms += [f"udp_{random.choice(('src', 'dst'))}={random.choice(L4_PORTS)}"] * has_port
        for end in random.sample(("src", "dst"), random.choice((0, 1, 1, 2))):
            network = ip_network((random.choice(ADDRESSES[family]), random.choice(LENGTHS[family])), strict=False)
            terms.append(f"{'nw' if family == 4 else 'ipv6'}_{end}={network}")
    return ",".join(terms)


def random_actions(random: Random, table: int, match: str) -> str:
    later = random.randint(table + 1, LAST_TABLE + 1) if random.random() < 0.2 else table + 1
    choices = [
        f"load:{random.randint(0, 2)}->metadata",
        f"load:{random.randint(0, 2)}->reg14",
        f"load:{random.randint(0, 2)}->reg15[0..1]",
        f"load:{random.randint(0, 2)}->reg15",
        "load:1->reg0[0]",
        "move:reg14->reg15",
        f"mod_dl_dst:00:00:00:00:00:0{random.randint(4, 5)}",
        f"output:{random.randint(1, 4)}",
        f"resubmit({random.randint(1, 3)},{later})",
        f"clone(load:2->reg15,resubmit(,{later}))",
        "clone(mod_dl_dst:00:00:00:00:00:05,output:2)",
        "move:eth_dst[0..1]->reg14[0..1]",
    ]
    if {"ip", "udp"} & set(match.split(",")):
        choices += [
            f"mod_nw_dst:{random.choice(ADDRESSES[4])}",
            "move:ip_src->ip_dst",
            f"ct(zone={table},table={later})",
        ]
    actions = random.sample(choices, random.choice((0, 1, 1, 2)))
    return ",".join(
        [
            *actions,
            f"resubmit(,{later})" if table < LAST_TABLE and random.random() < 0.9 else f"output:{random.randint(1, 3)}",
        ]
    )


def random_flow(random: Random) -> FlowMod:
    """A random flow.

    Priorities are almost always distinct, except within a conjunction, because ties have no defined winner.
    """
    table = random.randint(0, LAST_TABLE)
    match = random_match(random)
    kind = random.random()
    if kind < 0.15:
        return parse_rule(f"table={table},priority=40000,{match} actions=conjunction(1,{random.randint(1, 2)}/2)")
    return parse_rule(
        f"table={table},priority={random.randrange(4, 65000)},{match} actions={random_actions(random, table, match)}"
    )


def near_a_boundary(random: Random, family: int) -> str:
    """An address that the flows use, possibly with one bit flipped near the end of one of their prefixes."""
    address = ip_address(random.choice(ADDRESSES[family]))
    width = 32 if family == 4 else 128
    bit = min(width - 1, max(0, width - random.choice(LENGTHS[family]) + random.randint(-1, 1)))
    return str(type(address)(int(address) ^ (random.random() < 0.6) << bit))


def random_frame(random: Random) -> bytes:
    family = random.choice((4, 6))
    datagram = b"".join(
        number.to_bytes(2) for number in (*(random.choice(L4_PORTS) ^ random.choice((0, 0, 16)) for _ in "sd"), 8, 0)
    )
    return (ipv4 if family == 4 else ipv6)(
        near_a_boundary(random, family), near_a_boundary(random, family), 17, datagram
    )


def two_bridges(random: Random) -> Board:
    board = make_board("p1", "p2", "p3", ("there", "patch", {"peer": "back"}))
    ports = [(name, "dummy", {}) for name in ("q1", "q2", "q3")]
    board.transact(*bridge_operations("br1", [*ports, ("back", "patch", {"peer": "there"})], fail_mode="secure"))
    for bridge, last in (("br0", f"1,2,{board.numbers()['there']}"), ("br1", "1,2")):
        for table in range(LAST_TABLE + 1):
            board.add(
                f"table={table},priority=1 actions={f'resubmit(,{table + 1})' if table < LAST_TABLE else last}",
                bridge=bridge,
            )
            board.add(f"table={table},priority=65500,conj_id=1 actions=3", bridge=bridge)
        for table, metadata in product(range(LAST_TABLE), range(3)):
            change = random.choice(
                ("", "load:0->reg0[0],", "move:in_port[0..1]->reg14[0..1],", "mod_dl_dst:00:00:00:00:00:05,")
            )
            flows = [f"priority=2 actions={change}", f"priority=3,reg14={random.randint(1, 2)} actions=load:1->reg15,"]
            board.add(
                *(f"table={table},metadata={metadata},{each}resubmit(,{table + 1})" for each in flows), bridge=bridge
            )
    return board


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
