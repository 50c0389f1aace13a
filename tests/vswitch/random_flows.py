"""Random flows on two bridges, and frames near the boundaries of their prefixes."""

from __future__ import annotations

from ipaddress import ip_address, ip_network
from itertools import product
from random import Random

from pyovn.openflow.message import FlowMod
from tests.vswitch.board import Board, bridge_operations, ipv4, ipv6, make_board, parse_rule

LAST_TABLE = 5
ADDRESSES = {
    4: ("10.0.0.1", "10.0.0.130", "10.0.64.7", "192.0.2.9"),
    6: ("2001:db8::1", "2001:db8:0:1::8000", "fe80::5"),
}
LENGTHS = {4: (1, 8, 17, 24, 25, 31, 32, 32), 6: (3, 32, 63, 64, 112, 127, 128, 128)}
PORTS = ("p1", "p2", "p3", "q1")
L4_PORTS = (53, 80, 81, 8080)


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
