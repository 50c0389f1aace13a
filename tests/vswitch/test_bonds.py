"""A bond acts as one port, without loops, duplicates or black holes, whichever member fails."""

from __future__ import annotations

from collections import Counter

import pytest

from pyovn.ovsdb.operation import Condition, Update
from pyovn.schemas import vswitch as db
from pyovn.vswitch.commands.command import CommandRefused
from pyovn.vswitch.effects import DeviceChanged, Transmit
from pyovn.vswitch.model import bonds
from pyovn.vswitch.model.mac_learning import MacTable
from pyovn.vswitch.model.port import BridgePort, Kind
from tests.vswitch.board import Board, ethernet
from tests.vswitch.bonded_bridge import BROADCAST, GUEST, MEMBERS, OUTSIDE, ask, bonded, frame


def link(board: Board, member: str, up: bool) -> list[tuple[str, bytes]]:
    """Set a member's link up or down, and return the frames that the bridge sends as a result."""
    board.switch.receive(member, DeviceChanged(5, 1500, 7, True, up), board.now)
    return transmitted(board)


def transmitted(board: Board) -> list[tuple[str, bytes]]:
    return [(effect.interface, effect.frame) for effect in board.settle() if isinstance(effect, Transmit)]


def ports(sent: list[tuple[str, bytes]]) -> set[str]:
    assert len({port for port, _ in sent}) == len(sent), "a port got the frame twice"
    return {port for port, _ in sent}


MODES = ["active-backup", "balance-slb", "balance-tcp"]


@pytest.mark.parametrize("mode", MODES)
def test_bond_sends_and_accepts_a_broadcast_on_only_one_member(mode: str) -> None:
    board = bonded(bond_mode=mode)
    sent = ports(board.send("p1", frame(GUEST)))
    assert len(sent & set(MEMBERS)) == 1 and "p2" in sent
    # A broadcast from outside is accepted on exactly one member, and is never sent back out of another.
    arrived = [ports(board.send(member, frame(OUTSIDE))) for member in MEMBERS]
    assert sorted(arrived, key=len) == [set(), set(), {"p1", "p2"}]
    assert len(ports(board.send("p2", frame(0x02000000F033, OUTSIDE)))) == 1
    assert ports(board.send("m1", frame(OUTSIDE, GUEST))) == {"p1"}


@pytest.mark.parametrize("mode", MODES)
def test_flooded_frames_that_return_on_another_bond_member_are_dropped(mode: str) -> None:
    """The physical switch floods a frame back to every member except the member that sent it."""
    board = bonded(bond_mode=mode)
    for guest in range(GUEST, GUEST + 20):
        sent = board.send("p1", frame(guest))
        (way,) = ports(sent) & set(MEMBERS)
        for member in set(MEMBERS) - {way}:
            assert board.send(member, frame(guest)) == []
    # The reflected frames must not have moved the VMs' MAC addresses to the bond.
    assert ports(board.send("p2", frame(OUTSIDE, GUEST))) == {"p1"}


def test_balance_slb_spreads_source_macs_over_members_and_moves_only_those_of_a_failed_member() -> None:
    board = bonded(bond_mode="balance-slb")
    ways = {guest: ports(board.send("p1", frame(guest, OUTSIDE))) - {"p2"} for guest in range(GUEST, GUEST + 60)}
    assert (
        all(count >= 8 for count in Counter(min(way) for way in ways.values()).values())
        and len(set(map(min, ways.values()))) == 3
    )
    link(board, "m2", False)
    after = {guest: ports(board.send("p1", frame(guest, OUTSIDE))) - {"p2"} for guest in ways}
    assert all(after[guest] == way for guest, way in ways.items() if way != {"m2"})
    assert {"m2"} not in after.values() and {"m1"} in after.values()


@pytest.mark.parametrize("mode", MODES)
def test_failover_sends_learning_packets_on_another_member(mode: str) -> None:
    board = bonded(bond_mode=mode)
    board.send("p1", frame(GUEST + 1)[:12] + b"\x81\0\0\5" + frame(GUEST + 1)[12:])
    (first_member,) = ports(board.send("p1", frame(GUEST))) & set(MEMBERS)
    rarps = link(board, first_member, False)
    assert {(out[5:14].hex()) for _, out in rarps} == {"ff0200000000118035", "ff0200000000128100"}
    (new_member,) = ports(board.send("p1", frame(GUEST))) & set(MEMBERS)
    assert new_member != first_member and (new_member, GUEST) in {
        (port, int.from_bytes(out[6:12], "big")) for port, out in rarps
    }
    for member in set(MEMBERS) - {first_member}:
        link(board, member, False)
    assert ports(board.send("p1", frame(GUEST))) == {"p2"}
    link(board, first_member, True)
    assert ports(board.send("p1", frame(GUEST))) == {"p2", first_member}


def test_updelay_and_downdelay_are_obeyed() -> None:
    board = bonded(bond_updelay=2000, bond_downdelay=500)
    link(board, "m1", False)
    assert "m1" in ports(board.send("p1", frame(GUEST)))
    assert "  downdelay expires in 500 ms" in ask(board, "bond/show").splitlines()
    board.now = 0.5
    assert board.switch.due() <= 0.5
    transmitted(board)
    assert "m2" in ports(board.send("p1", frame(GUEST)))
    link(board, "m1", True)
    board.now = 1.0
    link(board, "m1", False)
    board.now = 3.0
    transmitted(board)
    assert "\nmember m1: disabled\n  may_enable: false\n" in ask(board, "bond/show")


def test_updelay_ends_when_the_last_enabled_member_fails() -> None:
    board = bonded(bond_updelay=60_000)
    for member in ("m1", "m2"):
        link(board, member, False)
        link(board, member, True)
    assert ports(board.send("p1", frame(GUEST))) == {"p2", "m3"}
    assert {port for port, _ in link(board, "m3", False)} == {"m1"}
    assert ports(board.send("p1", frame(GUEST))) == {"p2", "m1"}
    assert "\nmember m2: disabled\n" in ask(board, "bond/show")


def test_moved_vm_is_relearned_and_reflected_garps_are_ignored() -> None:
    """A gratuitous ARP that arrives on the bond just after the VM sent it is a reflection.

    A later one means that the VM has moved.
    """

    def announce(guest: int) -> bytes:
        body = (
            bytes.fromhex("0001080006040002")
            + guest.to_bytes(6, "big")
            + bytes((10, 0, 0, 1))
            + bytes(6)
            + bytes((10, 0, 0, 1))
        )
        return ethernet(guest, BROADCAST, 0x0806, body)

    board = bonded(bond_mode="balance-slb")
    board.send("p1", announce(GUEST))
    active = ask(board, "bond/show").split("active member mac")[1].split("(")[1].split(")")[0]
    assert board.send(active, announce(GUEST)) == []
    assert ports(board.send("p2", frame(OUTSIDE, GUEST))) == {"p1"}
    board.now = 6.0
    board.settle()
    assert ports(board.send(active, announce(GUEST))) == {"p1", "p2"}
    assert ports(board.send("p2", frame(OUTSIDE, GUEST))) <= set(MEMBERS)


SHOWN = """---- bond0 ----
bond_mode: active-backup
bond may use recirculation: no, Recirc-ID : -1
bond-hash-basis: 0
lb_output action: disabled, bond-id: -1
updelay: 0 ms
downdelay: 0 ms
lacp_status: off
lacp_fallback_ab: false
active-backup primary: m2
active member mac: {mac}(m2)

member m1: enabled
  may_enable: true

member m2: enabled
  active member
  may_enable: true

member m3: enabled
  may_enable: true

"""


def test_bond_commands_show_and_change_member_states_and_refuse_bad_arguments() -> None:
    board = bonded(other_config={"bond-primary": "m2"})
    (row,) = (row for row in board.store.rows(db.Port).values() if row.name == "bond0")
    assert ask(board, "bond/show") == ask(board, "bond/show", "bond0") == SHOWN.format(mac=row.bond_active_slave)
    assert ask(board, "bond/list") == "bond\ttype\trecircID\tmembers\nbond0\tactive-backup\t0\tm1, m2, m3\n"
    assert ask(board, "bond/set-active-slave", "bond0", "m3") == "done"
    assert {port for port, _ in transmitted(board)} == {"m3"}
    assert ask(board, "bond/set-active-member", "bond0", "m3") == "no change"
    assert ask(board, "bond/disable-member", "bond0", "m3") == "disabled"
    transmitted(board)
    assert "m2" in ports(board.send("p1", frame(GUEST)))
    link(board, "m3", False)
    link(board, "m3", True)
    assert "member m3: enabled" in ask(board, "bond/show")
    for words, reason in (
        (("bond/show", "bond1"), "no such bond"),
        (("bond/enable-member", "bond0", "p1"), "no such member"),
        (("bond/migrate", "bond0", "1", "m1"), "not an SLB bond"),
        (("bond/hash", "x"), "invalid mac"),
    ):
        with pytest.raises(CommandRefused, match=reason):
            ask(board, *words)


def test_bond_migrate_moves_a_hash() -> None:
    board = bonded(bond_mode="balance-slb")
    number = ask(board, "bond/hash", GUEST.to_bytes(6, "big").hex(":"))
    for member in MEMBERS:
        assert ask(board, "bond/migrate", "bond0", number, member) == "migrated"
        transmitted(board)
        assert ports(board.send("p1", frame(GUEST, OUTSIDE))) == {"p2", member}


def test_bond_with_one_member_behaves_like_an_ordinary_port() -> None:
    board = bonded()
    interfaces = {row.name: row.uuid for row in board.store.rows(db.Interface).values()}
    board.transact(Update(db.Port, [Condition("name", "==", "bond0")], {"interfaces": (interfaces["m3"],)}))
    assert ports(board.send("p1", frame(GUEST))) == {"p2", "m3"}
    assert ports(board.send("m3", frame(OUTSIDE))) == {"p1", "p2"}
    (row,) = (row for row in board.store.rows(db.Port).values() if row.name == "bond0")
    assert row.bond_active_slave is None and ask(board, "bond/show") == ""


def test_primary_member_becomes_active_when_it_is_added_to_the_bond_again() -> None:
    ports = [BridgePort(number, name, Kind.DUMMY) for number, name in enumerate("abc", 1)]
    every = bonds.Bonds()
    config = bonds.BondConfig("bond0", "", primary="c")
    active = []
    for members in (ports, ports[:2], ports):
        bonds.configure(every, "br0", MacTable(), {config: members})
        bonds.tick(every, lambda bond: active.append(bond.active), lambda port, frame, oam: None, 0.0)
    assert active == [ports[2], ports[0], ports[2]]
