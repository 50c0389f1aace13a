"""Tests gratuitous ARP and RARP: which addresses this host announces, and when."""

from __future__ import annotations

import pytest

from pyovn.controller.pinctrl.garp import (
    ANNOUNCED,
    BATCH,
    Garp,
    GarpSender,
    announcement,
    longest_wait,
    parse_addresses,
)
from pyovn.controller.pinctrl.learning import Neighbor, learning_operations
from pyovn.core.machine import NEVER
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from tests.controller.rows import BRIDGE, OURS, chassis, configure, feed, host, tunnel, uuid
from tests.work import calls_of

SWITCH, PATCH, MACHINE, GATEWAY, WIRE = (uuid(number) for number in (0x51, 0x52, 0x53, 0x54, 0x55))
MAC = 0x000020201213
IP = 0xAC180401


def physical(**settings: str) -> Engine:
    """A switch with a localnet port, and a router port whose gateway is this host."""
    db = host(**settings)
    feed(db, sb.DatapathBinding, SWITCH, tunnel_key=1)
    feed(db, sb.PortBinding, WIRE, logical_port="ln", type="localnet", datapath=SWITCH, tunnel_key=9)
    nat = ('00:00:20:20:12:13 172.24.4.1 is_chassis_resident("cr")',)
    feed(db, sb.PortBinding, PATCH, logical_port="sw-r", type="patch", datapath=SWITCH, tunnel_key=2, nat_addresses=nat)
    feed(db, sb.HAChassis, uuid(0x61), chassis=OURS, priority=1)
    feed(db, sb.HAChassisGroup, uuid(0x60), name="cr", ha_chassis=(uuid(0x61),))
    feed(
        db,
        sb.PortBinding,
        GATEWAY,
        logical_port="cr",
        type="chassisredirect",
        datapath=SWITCH,
        tunnel_key=3,
        ha_chassis_group=uuid(0x60),
    )
    plug(db, 0x70, "patch-ln", 7, type="patch", port={"ovn-localnet-port": "ln"})
    return db


def plug(
    db: Engine,
    number: int,
    name: str,
    ofport: int,
    *,
    type: str = "",
    port: dict[str, str] | None = None,
    iface: str = "",
) -> None:
    """Add a port and its interface to the integration bridge."""
    ids = {"iface-id": iface} if iface else {}
    feed(db, vswitch.Interface, uuid(number), name=name, type=type, ofport=ofport, external_ids=ids)
    feed(db, vswitch.Port, uuid(number + 1), name=name, interfaces=(uuid(number),), external_ids=port or {})
    bridge = db.get(vswitch.Bridge, BRIDGE)
    assert bridge is not None
    ports = tuple(sorted({*bridge.ports, uuid(number + 1)}))
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", datapath_type="system", ports=ports)


def machine(db: Engine, *mac: str, **options: str) -> None:
    """Add a VM to the switch, and plug it in on this host."""
    feed(db, sb.PortBinding, MACHINE, logical_port="vm", datapath=SWITCH, tunnel_key=4, mac=mac, options=options)
    plug(db, 0x80, "tap", 8, iface="vm")


def check(db: Engine, expected: set[tuple[int, int, int | None]]) -> None:
    """Assert that GARPs or RARPs are sent for exactly these (port key, MAC, IP) tuples."""
    assert {tuple(of[1:4]) for of in db.items(ANNOUNCED)} == expected


def test_gateway_chassis_sends_garps_for_the_router_addresses() -> None:
    check(physical(), {(2, MAC, IP)})


@pytest.mark.parametrize(("disabled", "announced"), [("true", set()), ("false", {(2, MAC, IP)})])
def test_disable_garp_rarp_on_a_router_suppresses_its_garps(
    disabled: str, announced: set[tuple[int, int, int | None]]
) -> None:
    db = physical()
    patch = {"type": "patch", "tunnel_key": 2, "nat_addresses": db.get(sb.PortBinding, PATCH).nat_addresses}
    feed(db, sb.PortBinding, PATCH, logical_port="sw-r", datapath=SWITCH, options={"peer": "r-sw"}, **patch)
    feed(db, sb.DatapathBinding, uuid(0x90), tunnel_key=2, external_ids={"disable_garp_rarp": disabled})
    feed(db, sb.PortBinding, uuid(0x91), logical_port="r-sw", type="patch", datapath=uuid(0x90), tunnel_key=1)
    check(db, announced)


def test_router_without_an_ipv4_address_sends_rarps_and_neighbor_advertisements() -> None:
    db = physical()
    nat = ('00:00:20:20:12:13 fd00::1 is_chassis_resident("cr")',)
    feed(db, sb.PortBinding, PATCH, logical_port="sw-r", type="patch", datapath=SWITCH, tunnel_key=2, nat_addresses=nat)
    check(db, {(2, MAC, None), (2, MAC, 0xFD00 << 112 | 1)})


def test_gateway_port_with_a_quote_in_its_name_announces_its_addresses() -> None:
    db = physical()
    gateway = {"type": "chassisredirect", "datapath": SWITCH, "tunnel_key": 3, "ha_chassis_group": uuid(0x60)}
    feed(db, sb.PortBinding, GATEWAY, logical_port='cr-"a"', **gateway)
    nat = (r'00:00:20:20:12:13 172.24.4.1 is_chassis_resident("cr-\"a\"")',)
    feed(db, sb.PortBinding, PATCH, logical_port="sw-r", type="patch", datapath=SWITCH, tunnel_key=2, nat_addresses=nat)
    check(db, {(2, MAC, IP)})


def test_addresses_of_a_gateway_port_on_another_chassis_are_not_announced() -> None:
    db = physical()
    feed(db, sb.HAChassis, uuid(0x61), chassis=uuid(0x99), priority=1)
    check(db, set())


@pytest.mark.parametrize(
    ("requested", "announced"), [("hv1,hv2", {(2, MAC, IP)}), ("hv2,hv1", set())], ids=["source", "target"]
)
def test_only_the_main_chassis_announces_the_floating_ip_of_a_migrating_vm(
    requested: str, announced: set[tuple[int, int, int | None]]
) -> None:
    db = physical()
    nat = ('00:00:20:20:12:13 172.24.4.1 is_chassis_resident("vm")',)
    feed(db, sb.PortBinding, PATCH, logical_port="sw-r", type="patch", datapath=SWITCH, tunnel_key=2, nat_addresses=nat)
    machine(db, **{"requested-chassis": requested})
    check(db, announced)


def test_nothing_is_announced_without_a_localnet_port() -> None:
    db = physical()
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", datapath_type="system", ports=())
    check(db, set())


@pytest.mark.parametrize(
    ("mac", "options", "announced"),
    [
        (("00:00:00:00:00:0a 10.0.0.1 10.0.0.2 fd00::1",), {}, {(4, 0xA, 0x0A000001)}),
        (("unknown", "00:00:00:00:00:0b"), {}, {(4, 0xB, None)}),
        (("unknown",), {}, set()),
        (("00:00:00:00:00:0a 10.0.0.1",), {"disable_garp_rarp": "true"}, set()),
    ],
    ids=["its first address", "an address without IP", "no address", "disabled"],
)
def test_vm_port_is_announced_by_garp_or_by_rarp_if_it_has_no_ipv4_address(
    mac: tuple[str, ...], options: dict[str, str], announced: set[tuple[int, int, int | None]]
) -> None:
    db = physical()
    machine(db, *mac, **options)
    check(db, {(2, MAC, IP), *announced})


def moments(db: Engine, until: float) -> list[float]:
    """The times at which GARPs are sent, up to `until`."""
    announcer = GarpSender(db)
    now = 0.0
    found = []
    while now <= until:
        found += [now for _ in announcer.tick(now)]
        now = announcer.due()
    return found


def test_address_is_announced_five_times_with_backoff() -> None:
    assert moments(physical(), 1000) == [0, 1, 3, 7, 15]


def test_garp_max_timeout_sec_repeats_garps_at_that_interval() -> None:
    assert moments(physical(garp_max_timeout_sec="2"), 8) == [0, 1, 3, 5, 7]
    assert longest_wait(physical(garp_max_timeout_sec="soon")) == (16.0, False)


def test_garp_is_sent_again_when_the_gateway_port_returns_to_this_host() -> None:
    db = physical()
    announcer = GarpSender(db)
    assert len(list(announcer.tick(0))) == 1
    feed(db, sb.HAChassis, uuid(0x61), chassis=uuid(0x99), priority=1)
    assert list(announcer.tick(1)) == []
    assert announcer.due() == NEVER
    feed(db, sb.HAChassis, uuid(0x61), chassis=OURS, priority=1)
    assert len(list(announcer.tick(5))) == 1


def finished(db: Engine) -> GarpSender:
    """A `GarpSender` that has sent all five GARPs for the router's address."""
    announcer = GarpSender(db)
    assert sum(len(list(announcer.tick(now))) for now in range(20)) == 5
    return announcer


def test_finished_announcements_resume_when_a_maximum_interval_is_set() -> None:
    db = physical()
    announcer = finished(db)
    configure(db, garp_max_timeout_sec="2")
    assert [now for now in range(100, 108) if list(announcer.tick(now))] == [100, 101, 103, 105, 107]


def test_gateway_announces_again_when_it_claims_its_port_back() -> None:
    db = physical()
    announcer = finished(db)
    columns = {
        "logical_port": "cr",
        "type": "chassisredirect",
        "datapath": SWITCH,
        "tunnel_key": 3,
        "ha_chassis_group": uuid(0x60),
    }
    feed(db, sb.PortBinding, GATEWAY, chassis=uuid(0x99), **columns)
    assert not list(announcer.tick(30))
    feed(db, sb.PortBinding, GATEWAY, chassis=OURS, **columns)
    assert [now for now in range(31, 60) for _ in announcer.tick(now)] == [31, 32, 34, 38, 46]


def test_gateway_announces_again_when_bfd_to_its_backup_recovers() -> None:
    """The recovery is detected from the local BFD status, without any southbound change."""
    db = physical()
    backup = chassis(db, 0x10, "hv2", "192.0.2.2")
    compute = chassis(db, 0x20, "hv3", "192.0.2.3")
    tunnel(db, 0x110, "hv2", "192.0.2.2", 20, state="down")
    tunnel(db, 0x120, "hv3", "192.0.2.3", 21, state="up")
    feed(db, sb.HAChassis, uuid(0x62), chassis=backup, priority=0)
    feed(db, sb.HAChassisGroup, uuid(0x60), name="cr", ha_chassis=(uuid(0x61), uuid(0x62)), ref_chassis=(compute,))
    announcer = finished(db)
    tunnel(db, 0x110, "hv2", "192.0.2.2", 20, state="up")
    assert len(list(announcer.tick(30))) == 1


def test_garp_and_rarp_frames_have_the_expected_bytes() -> None:
    arp = announcement(Garp(1, 2, MAC, IP))
    assert (
        arp.data.hex()
        == "ffffffffffff000020201213080600010800060400010000202012 13ac180401000000000000ac180401".replace(" ", "")
    )
    rarp = announcement(Garp(1, 2, 0xB, None))
    assert rarp.data.hex() == "ffffffffffff00000000000b80350001080006040003" + "00000000000b00000000" * 2


@pytest.mark.parametrize(
    ("text", "parsed"),
    [
        ("00:00:00:00:00:01", (1, (), ())),
        ("0:0:0:0:0:2 1.2.3.4 ::5 x", (2, (0x01020304,), (5,))),
        ("router", None),
        ("", None),
    ],
)
def test_addresses_to_announce_are_parsed(text: str, parsed: tuple[object, ...] | None) -> None:
    assert parse_addresses(text) == parsed


def test_routers_on_the_same_host_get_mac_bindings_for_announced_addresses() -> None:
    """The routers do not receive the GARP itself, so their MAC bindings are written directly."""
    db = physical()
    for number, name, options in ((0x91, "r2", {}), (0x94, "r3", {"always_learn_from_arp_request": "false"})):
        feed(
            db, sb.DatapathBinding, uuid(number), tunnel_key=number, external_ids={"logical-router": uuid(1), **options}
        )
        near = {"type": "patch", "options": {"peer": f"{name}-sw"}}
        far = {"type": "patch", "options": {"peer": f"sw-{name}"}}
        feed(
            db, sb.PortBinding, uuid(number + 1), logical_port=f"sw-{name}", datapath=SWITCH, tunnel_key=number, **near
        )
        feed(
            db, sb.PortBinding, uuid(number + 2), logical_port=f"{name}-sw", datapath=uuid(number), tunnel_key=1, **far
        )
    add_outdated_binding(db, 0x99, "r3-sw")
    announcer = GarpSender(db)
    mac = "00:00:20:20:12:13"
    assert announcer.learned() == (Neighbor(0x91, 1, "172.24.4.1", mac), Neighbor(0x94, 1, "172.24.4.1", mac, False))
    assert announcer.learned() == ()


def add_outdated_binding(db: Engine, number: int, port: str) -> None:
    feed(db, sb.MACBinding, uuid(number), logical_port=port, ip="172.24.4.1", mac="02:00:00:00:00:01")


def add_router(db: Engine, number: int) -> None:
    """Connect a router to the switch. This host announces the router's address."""
    base = 0x1000 + 4 * number
    name = f"r{number}"
    ids = {"logical-router": uuid(base), "always_learn_from_arp_request": "false"}
    nat = (f'00:00:20:20:00:{number:02x} 172.24.5.{number} is_chassis_resident("cr")',)
    feed(db, sb.DatapathBinding, uuid(base), tunnel_key=base, external_ids=ids)
    near = {"type": "patch", "options": {"peer": f"{name}-sw"}}
    far = {"type": "patch", "options": {"peer": f"sw-{name}"}}
    feed(
        db,
        sb.PortBinding,
        uuid(base + 1),
        logical_port=f"sw-{name}",
        datapath=SWITCH,
        tunnel_key=base,
        nat_addresses=nat,
        **near,
    )
    feed(db, sb.PortBinding, uuid(base + 2), logical_port=f"{name}-sw", datapath=uuid(base), tunnel_key=1, **far)


def test_work_for_the_mac_bindings_grows_only_with_the_number_of_routers() -> None:
    def calls_with(routers: int) -> int:
        db = physical()
        announcer = GarpSender(db)
        for number in range(routers):
            add_router(db, number)
        return calls_of(lambda: list(learning_operations(db, announcer.learned(), 0, lambda claim, wait_s: None)))

    assert calls_with(80) < 4.5 * calls_with(20)


def test_each_mac_address_is_announced_at_once_and_the_rest_is_paced() -> None:
    db = physical()
    for number in range(2 * BATCH):
        add_router(db, number)
    announcer = GarpSender(db)
    sent: dict[float, list[bytes]] = {}
    now = 0.0
    while now < NEVER:
        batch = [packet.data for packet in announcer.tick(now)]
        assert len(batch) <= BATCH
        sent.setdefault(now, []).extend(batch)
        now = max(now, announcer.due())
    assert len({frame[6:12] for frame in sent.pop(0)}) == 2 * BATCH + 1
    assert sum(map(len, sent.values())) == 4 * (2 * BATCH + 1)
    assert max(map(len, sent.values())) == BATCH


def test_mac_bindings_of_a_lost_transaction_are_repeated_unless_their_router_is_gone() -> None:
    db = physical()
    announcer = GarpSender(db)
    for number in (1, 2):
        add_router(db, number)
        add_outdated_binding(db, 0x2000 + number, f"r{number}-sw")
    assert len(announcer.learned()) == 2
    announcer.repeat()
    feed(db, sb.PortBinding, uuid(0x1009), logical_port="sw-r2", datapath=SWITCH, tunnel_key=0x1008)
    assert announcer.learned() == (Neighbor(0x1004, 1, "172.24.4.1", "00:00:20:20:12:13", False),)
