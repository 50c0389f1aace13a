"""Fuzzes every column that ovn-controller reads, and its packet-ins.

A bad value may affect only its own row; other ports must keep working.
"""

from __future__ import annotations

import os
import re
from contextlib import suppress
from functools import cache
from pathlib import Path
from random import Random

import pytest

from pyovn import controller
from pyovn.controller.ofctrl.installed import Phase
from pyovn.controller.pinctrl.dhcp4 import COOKIE
from pyovn.controller.pinctrl.frame import ipv4, ipv6
from pyovn.logical.actions.userdata import Opcode
from pyovn.northd.chassis_features import FEATURES
from pyovn.openflow.action import Controller
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.match import Match
from pyovn.openflow.message import OF15, PacketIn
from pyovn.openflow.message_codec import encode
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.row import table_schema, tables_of
from pyovn.schemas import nb_settings, sb, sb_settings, vswitch, vswitch_settings
from pyovn.schemas.setting import settings_of
from tests.controller.host import Host, database
from tests.controller.small_network import SHAPED, sane_network, serves
from tests.northd.cells import cell, shared
from tests.northd.stores import Pair
from tests.ovsdb.nonsense import NUMBERS, WORDS

pytestmark = pytest.mark.long

NOBODY = "00000000-0000-4000-8000-00000000dead"
TIMES = 40 * int(os.environ.get("PYOVN_SEEDS", "1"))
PLUGGED = ("vm-0", "afar-0", "nf-in-0", "nf-out-0", "side-0")


def southbound():
    """The southbound database that ovn-northd compiles from a network with every kind of row, with the UUIDs rewritten
    to a server's format.
    """
    pair = Pair()
    pair.load([*shared(range(2)), *(row for number in range(2) for row in cell(number))])
    rows = [row for table in tables_of(sb).values() for row in pair.southbound(table)]
    uuids = {row.uuid: f"{number:08x}-0000-4000-8000-000000000003" for number, row in enumerate(rows, 1)}
    made = database(sb, 1)
    outcome = Local(made).transact([Insert(type(row), dict(renamed(row, uuids)), uuid=uuids[row.uuid]) for row in rows])
    assert outcome.error is None, outcome.error
    return made


def renamed(row, uuids):
    """The columns of a row, with its references translated through `uuids`."""
    for column_name, column in table_schema(type(row)).columns.items():
        value = getattr(row, column_name)
        if column.type.key.kind == "uuid" and value is not None:
            value = uuids.get(value, NOBODY) if isinstance(value, str) else tuple(sorted(uuids[ref] for ref in value))
        yield column_name, value


def network():
    """A running host in the network of `southbound`, with ports plugged in and one known-good port."""
    host = Host("hv0", southbound())
    host.run()
    features = dict.fromkeys(FEATURES.values(), "true")
    encap = Insert(sb.Encap, {"type": "geneve", "ip": "192.0.2.2", "chassis_name": "hv1"}, "e")
    host.network(encap, Insert(sb.Chassis, {"name": "hv1", "encaps": (Named("e"),), "other_config": features}))
    for number, name in enumerate(PLUGGED, 1):
        host.plug(f"if{number}", name, number)
    sane_network(host)
    host.run()
    add_rows_of_hosts(host)
    host.run(5.0)
    assert serves(host)
    return host


def add_rows_of_hosts(host):
    """Add the rows that ovn-northd does not create: learned entries, a mirror, a queue, zone limits and a sample
    collector.
    """
    (port,) = host.sb.find(sb.PortBinding, "logical_port", "vm-0")
    gateway = next(
        row
        for row in host.sb.rows(sb.PortBinding).values()
        if row.type == "l3gateway" and row.chassis and "/" in str(row.mac)
    )
    router = {"datapath": gateway.datapath}
    mac = {"mac": "02:00:00:00:00:09"}
    host.network(
        Insert(sb.MACBinding, {"logical_port": gateway.logical_port, "ip": "10.0.0.9", **router, **mac}),
        Insert(sb.ECMPNexthop, {"port": gateway.uuid, "nexthop": "10.0.0.9", **router, **mac}),
        Insert(
            sb.FDB,
            {"dp_key": host.sb.rows(sb.DatapathBinding)[port.datapath].tunnel_key, "port_key": port.tunnel_key, **mac},
        ),
        Insert(
            sb.LearnedRoute, {"logical_port": gateway.uuid, "ip_prefix": "10.9.0.0/16", "nexthop": "10.0.0.9", **router}
        ),
        Insert(sb.IGMPGroup, {"address": "225.0.0.1", "datapath": port.datapath, "ports": (port.uuid,)}),
        Insert(sb.ControllerEvent, {"event_type": "empty_lb_backends"}),
        Insert(sb.ACLID, {"id": 7}),
        Insert(sb.Mirror, {"name": "probe", "type": "gre", "sink": "192.0.2.99", "filter": "both"}, "m"),
        Update(sb.PortBinding, by_uuid(port.uuid), {"mirror_rules": (Named("m"), *port.mirror_rules)}),
        Mutate(sb.PortBinding, by_uuid(port.uuid), [Mutation("options", "insert", {**SHAPED, "ct-zone-limit": "9"})]),
    )
    (bridge,) = host.ovs.rows(vswitch.Bridge)
    host.configure(
        Insert(vswitch.FlowSampleCollectorSet, {"id": 1, "bridge": bridge}),
        Insert(vswitch.Interface, {"name": "eth0", "external_ids": {"ovn-egress-iface": "true"}}, "i"),
        Insert(vswitch.Port, {"name": "eth0", "interfaces": (Named("i"),)}, "p"),
        Insert(vswitch.Bridge, {"name": "br-ex", "ports": (Named("p"),)}, "b"),
        Insert(vswitch.SSL, {}, "s"),
        Update(vswitch.OpenvSwitch, [], {"bridges": (bridge, Named("b")), "ssl": Named("s")}),
        Mutate(vswitch.OpenvSwitch, [], [Mutation("external_ids", "insert", {"ovn-bridge-mappings": "phys:br-ex"})]),
    )


SOURCE = "".join(path.read_text() for path in Path(controller.__path__[0]).rglob("*.py"))


@cache
def option_names():
    """The keys of all settings classes that ovn-controller's source names, plus the `ipv6_ra_` keys that ovn-northd
    derives.
    """
    declared = (
        settings for module in (nb_settings, sb_settings, vswitch_settings) for settings in settings_of(module).values()
    )
    keys = {str(key) for settings in declared if settings.__name__ in SOURCE for key in settings.every}
    return sorted(
        keys
        | {
            f"ipv6_ra_{key}"
            for key in (*nb_settings.RouterAdvertisements.every, "prefixes", "prf", "src_addr", "src_eth")
        }
    )


PART = re.compile(r'"[^"]*"|[\w.:/-]+')


def spoilt(text, random):
    """`text` with one of its tokens replaced by a hostile string."""
    part = random.choice(list(PART.finditer(text)) or [re.match("", text)])
    word = random.choice(WORDS)
    return text[: part.start()] + (f'"{word}"' if part[0].startswith('"') else word) + text[part.end() :]


def hostile_atom(base, was, random):
    """An unexpected value that is valid for the base type, sometimes derived from the old value `was`."""
    if base.kind == "string":
        return spoilt(was, random) if was and random.random() < 0.6 else random.choice(WORDS)
    return random.random() < 0.5 if base.kind == "boolean" else random.choice(NUMBERS)


def hostile_value(type_, was, random):
    """A hostile value for a column.

    For a map, either one existing key gets a bad value, or many known keys are added with one.
    """
    if type_.value and was and random.random() < 0.6:
        key = random.choice(list(was))
        return [
            "map",
            [*([k, v] for k, v in was.items() if k != key), [key, hostile_atom(type_.value, was[key], random)]],
        ]
    if type_.value:
        word = hostile_atom(type_.value, None, random)
        # Usually keep the existing values: if all keys were invalid, the first one that is read would hide the others.
        added = dict.fromkeys(option_names(), word)
        return ["map", [list(pair) for pair in (added | was if random.random() < 0.7 else added).items()]]
    if not type_.min and random.random() < 0.1:
        return ["set", []]
    atoms = was if isinstance(was, tuple) else (was,)
    return ["set", [hostile_atom(type_.key, random.choice(atoms or (None,)), random)]]


def hostility(host, module, table, random):
    """Put a hostile value into one column of one row, up to `TIMES` times.

    Yields after each change, and then restores the row.
    """
    store, base = (host.sb, host.southbound) if module is sb else (host.ovs, host.switchdb)
    columns = [
        column for column in table_schema(table).columns.values() if column.mutable and column.type.key.kind != "uuid"
    ]
    assert store.rows(table), "the network has no such row"
    for _ in range(TIMES):
        rows = sorted(store.rows(table).values(), key=lambda row: row.uuid)
        if table is sb.LogicalFlow:
            rows = [row for row in rows if "(" in row.actions]
        if table is vswitch.Port:
            # Leave these ports alone: ovn-controller deletes ports that get marked as its own, and other tests need
            # them.
            rows = [row for row in rows if row.name not in ("sane0", "if1", "eth0")]
        if not rows or not columns:
            return
        row, column = random.choice(rows), random.choice(columns)
        was = getattr(row, column.name)
        value = hostile_value(column.type, was, random)
        update = {
            "op": "update",
            "table": table.__table__,
            "where": [["_uuid", "==", ["uuid", row.uuid]]],
            "row": {column.name: value},
        }
        if "error" not in transact_json(base, [update], elapsed_ms=0)[-1]:
            yield column.name, value
            if row.uuid in store.rows(table):
                store.transact([Update(table, by_uuid(row.uuid), {column.name: was})])


@pytest.fixture(scope="module")
def host():
    return network()


TABLES = [
    (module, table)
    for name, module in (("sb", sb), ("vswitch", vswitch))
    for table in tables_of(module).values()
    if re.search(rf"\b{name}\.{table.__name__}\b", SOURCE)
]


@pytest.mark.essential(step=12)
@pytest.mark.parametrize(("module", "table"), TABLES, ids=lambda value: getattr(value, "__table__", ""))
def test_invalid_column_value_affects_only_its_own_row(module, table, host):
    """`PYOVN_SEEDS` multiplies the number of attempts.

    The test also fails if any exception is logged; the `failure_log` fixture checks that.
    """
    for _ in hostility(host, module, table, Random(table.__table__)):
        host.run(0.5)
        for message in host.switch.heard:
            with suppress(OpenFlowError):
                encode(message, OF15, 1)
        host.switch.heard.clear()
        if host.agent.switch.phase is Phase.DOWN:
            # The integration bridge was changed, so ovn-controller has closed the OpenFlow connection. Reconnect it.
            host.channel.join(host.switch.channel)
    host.run(30.0)
    assert serves(host)


DATAGRAMS = {
    67: bytes.fromhex("0101060012345678") + bytes(228) + COOKIE + b"\x35\1\1\xff",
    547: bytes.fromhex("0112345600010004000300010003000c") + bytes(12),
    53: bytes.fromhex("1234010000010000000000000376306d0000010001"),
    3784: bytes.fromhex("20400318") + bytes(20),
    9: b"hello",
}
MESSAGES = {
    1: "0800000000000000",
    2: "16000000e1000001",
    6: "03e8005000000064000000005002040000000000",
    58: "8700000000000000" + "fd" * 16,
    132: "03e80050000000000000000001000014" + "07" * 16,
}
MACS = bytes.fromhex("00000000000200000000004c")


def sane_frames():
    """A valid frame of every kind that ovn-controller's packet-in handlers parse, over IPv4 and IPv6."""
    heads = {
        port: b"\x03\xe8" + port.to_bytes(2, "big") + (8 + len(data)).to_bytes(2, "big")
        for port, data in DATAGRAMS.items()
    }
    udp = [(17, heads[port] + b"\0\0" + data) for port, data in DATAGRAMS.items()]
    for protocol, data in [*udp, *((protocol, bytes.fromhex(text)) for protocol, text in MESSAGES.items())]:
        yield MACS + b"\x08\0" + ipv4(0x0A000002, 0x0A000001, protocol, data)
        yield MACS + b"\x86\xdd" + ipv6(0xFD << 120 | 2, 0xFD << 120 | 1, protocol, data)
    yield MACS + b"\x08\x06" + bytes.fromhex("0001080006040001") + MACS[6:] + bytes(4) + bytes(6) + bytes(4)


def spoilt_frame(frame, random):
    """The frame with some bytes changed, and sometimes cut."""
    changed = bytearray(frame)
    for _ in range(random.choice((0, 1, 1, 2, 5))):
        changed[random.randrange(12, len(frame))] = random.choice((0, 1, 0x7F, 0x80, 0xFF, random.randrange(256)))
    return bytes(changed[: random.choice((len(frame), len(frame), random.randrange(len(frame) + 1)))])


def asked_of_the_desk(host):
    """For each opcode, the payloads that the installed flows send to ovn-controller."""
    payloads_by_opcode = {opcode: {b""} for opcode in Opcode}
    for rule in host.switch.rules.values():
        for action in rule.actions:
            if isinstance(action, Controller) and action.userdata:
                payloads_by_opcode[Opcode(int.from_bytes(action.userdata[:4], "big"))].add(action.userdata[8:])
    return {opcode: sorted(payloads) for opcode, payloads in payloads_by_opcode.items()}


@pytest.mark.parametrize("opcode", Opcode, ids=lambda opcode: opcode.name)
def test_malformed_packet_ins_do_not_disrupt_the_controller(opcode, host):
    random = Random(opcode.name)
    payloads = asked_of_the_desk(host)[opcode]
    frames = list(sane_frames())
    keys = [row.tunnel_key for row in host.sb.rows(sb.DatapathBinding).values()]
    for _ in range(5 * TIMES):
        payload = random.choice((random.choice(payloads), random.randbytes(random.randrange(40))))
        ports = {"reg14": random.randrange(5), "reg15": random.randrange(5)}
        known = {"metadata": random.choice(keys), "reg0": random.getrandbits(32), **ports}
        userdata = opcode.to_bytes(4, "big") + bytes(4) + payload
        frame = spoilt_frame(random.choice(frames), random)
        held = random.choice((b"", b"later"))
        host.switch.channel.send(PacketIn(frame, metadata=Match.of(known), userdata=userdata, continuation=held))
        host.run(random.choice((0.0, 0.1)))
        for message in host.switch.heard:
            encode(message, OF15, 1)
        host.switch.heard.clear()
    assert serves(host)
