"""A host that reaches its southbound server through a simulated connection, and changes to what it needs."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count
from unittest import mock
from unittest.mock import patch

from pyovn.controller.binding.hot_standby import Bit, Cold, HotStandby
from pyovn.controller.binding.standby_bits import Layout
from pyovn.controller.controller import Controller
from pyovn.controller.facts import ALLOCATORS, PROCESS, Allocators, CtZone, Fact, Process
from pyovn.controller.rules import take_rules
from pyovn.controller.subscription import Subscription
from pyovn.controller.tables import OFTable
from pyovn.daemons.ovn_controller import southbound_interests
from pyovn.openflow.connection import channel_pair
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.operation import Insert, Named, Update
from pyovn.ovsdb.serving import request
from pyovn.query import Engine
from pyovn.schemas import sb
from tests.controller.host import STARTUP_MS, FakeSwitch, Host, database, initialize
from tests.ovsdb.wires import Wire, new_server

PROCESS_FACT = Process("", "host.example", STARTUP_MS, "0e:00:00:00:00:01")


class Remote:
    """A host that reaches its southbound database through a simulated connection."""

    def __init__(self, southbound) -> None:
        self.near = Host(ip="192.0.2.77")
        initialize(southbound)
        self.sb = Local(southbound)
        self.server = new_server(southbound)
        self.start()

    def start(self) -> None:
        """Start a new ovn-controller with a new replica and an empty bridge."""
        self.replica = Replica(sb, ["tcp:central"], tables=southbound_interests())
        self.wire = Wire(self.replica, {"tcp:central": self.server}, port=1000 * (len(self.server.sessions) + 1))
        ours, theirs = channel_pair()
        self.switch = FakeSwitch(theirs)
        self.agent = Controller(self.replica, Local(self.near.switchdb), ours, PROCESS_FACT, lambda: STARTUP_MS)

    def replace_database(self, southbound) -> None:
        """Let the host reconnect to a server of another database."""
        self.wire.cut()
        self.sb = Local(southbound)
        self.server = self.wire.servers["tcp:central"] = new_server(southbound)

    def turns(self, count: int = 25) -> Iterator[None]:
        """Run `count` round trips, yielding in each one before its messages are delivered."""
        for _ in range(count):
            self.agent.tick(self.wire.now)
            self.switch.run()
            yield
            self.wire.run(0.1)

    def run(self, count: int = 25) -> None:
        """Run `count` round trips, by default enough to settle."""
        for _ in self.turns(count):
            pass


class Far(Remote):
    """A remote host in a network with two switches, which have the ports vm-a and vm-b."""

    def __init__(self) -> None:
        super().__init__(database(sb, 1))
        self.numbers = count(10)
        for key, name in ((1, "a"), (2, "b")):
            flow = {
                "logical_datapath": Named("dp"),
                "pipeline": "ingress",
                "match": "1",
                "actions": "next;",
                "priority": key,
            }
            self.sb.transact(
                [
                    Insert(sb.DatapathBinding, {"tunnel_key": key, "type": "logical-switch"}, uuid_name="dp"),
                    Insert(sb.PortBinding, {"logical_port": f"vm-{name}", "datapath": Named("dp"), "tunnel_key": 1}),
                    Insert(sb.LogicalFlow, flow),
                ]
            )
        self.sb.transact([Update(sb.SBGlobal, [], {"nb_cfg": 7})])

    @property
    def copied(self) -> set[int]:
        """The priorities of the logical flows in the host's replica."""
        return {row.priority for row in self.replica.rows(sb.LogicalFlow).values()}

    @property
    def acknowledged(self) -> int:
        """The `nb_cfg` that the host has reported in Chassis_Private."""
        return max((row.nb_cfg for row in self.sb.rows(sb.ChassisPrivate).values()), default=0)


def guard(far, port, name, addresses):
    """The operations that put a flow with an address set on a port's switch."""
    (row,) = far.sb.find(sb.PortBinding, "logical_port", port)
    flow = {
        "logical_datapath": row.datapath,
        "pipeline": "ingress",
        "match": f"ip4.src == ${name}",
        "actions": "drop;",
        "priority": 77,
    }
    return [Insert(sb.AddressSet, {"name": name, "addresses": addresses}), Insert(sb.LogicalFlow, flow)]


def guarded(far):
    return sum(place[1] == 77 for place in far.switch.rules)


def flow(datapath, priority, match="1"):
    column = "logical_dp_group" if datapath == Named("g") else "logical_datapath"
    return Insert(
        sb.LogicalFlow,
        {column: datapath, "pipeline": "ingress", "match": match, "actions": "drop;", "priority": priority},
    )


def binding_of(far, name):
    (row,) = far.sb.find(sb.PortBinding, "logical_port", name)
    return row


def commit(far, *operations):
    assert far.sb.transact(operations).error is None


def has_flow(far, priority):
    return any(place[1] == priority and place[0] == OFTable.INGRESS for place in far.switch.rules)


def new_set(far, number):
    return guard(far, "vm-a", f"s{number}", (f"10.0.0.{number % 250}",))


def new_router(far, number, *, has_gateway=False):
    """The operations that add a router to the logical switch of vm-a.

    The router becomes local on that switch's hosts, unless `has_gateway` gives it a gateway port elsewhere.
    """
    own = {
        "type": "patch",
        "datapath": Named("r"),
        "tunnel_key": 1,
        "logical_port": f"r{number}",
        "options": {"peer": f"a{number}"},
    }
    theirs = {"datapath": binding_of(far, "vm-a").datapath, "tunnel_key": number, "logical_port": f"a{number}"}
    operations = [Insert(sb.DatapathBinding, {"tunnel_key": number}, uuid_name="r"), flow(Named("r"), 5)]
    if has_gateway:
        operations.append(
            Insert(sb.PortBinding, own | {"type": "chassisredirect", "logical_port": f"cr{number}", "tunnel_key": 2})
        )
        own = own | {"options": {"peer": f"a{number}", "chassis-redirect-port": f"cr{number}"}}
    return [
        *operations,
        Insert(sb.PortBinding, own),
        Insert(sb.PortBinding, own | theirs | {"options": {"peer": f"r{number}"}}),
    ]


def stall(far, *operations):
    """Commit a transaction, and let the host receive the update but not yet the reply to its resulting condition
    change.
    """
    commit(far, *operations)
    far.wire.run(0.1)
    far.agent.tick(far.wire.now)
    far.switch.run()


def unanswered():
    """A context manager in which the server sends updates, but the host sends no condition changes."""
    return mock.patch.object(Subscription, "ask", return_value=False)


def omniscient(host):
    """A query engine for the host that has all southbound rows, as with `ovn-monitor-all`."""
    db = Engine()
    agent = host.agent
    db.feed([Fact(Process, PROCESS, None, PROCESS_FACT), Fact(Allocators, ALLOCATORS, None, agent.allocators)])
    db.feed(Fact(CtZone, name, None, CtZone(name, number)) for name, number in agent.zones.of.items())
    for tables in (host.sb.database.tables, host.near.switchdb.tables):
        db.feed(Fact(data.table, uuid, None, row) for data in tables.values() for uuid, row in data.rows.items())
    for table in (Bit, Cold, Layout):
        db.feed(Fact(table, key, None, agent.db.get(table, key)) for key in agent.db.every(table))
    return db


def all_rules(db):
    """The flows of a new query engine."""
    return {*take_rules(db).gained, *HotStandby(db).take_load_rule().gained}


def without_extension():
    """During the block, servers lack `look_ahead`, as upstream's does."""
    return patch.dict(request.METHODS, look_ahead=None)
