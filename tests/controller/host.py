"""A test host: in-memory southbound and Open_vSwitch databases, and a fake ovs-vswitchd that stores flows but forwards
nothing.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import count

from pyovn.controller.controller import Controller
from pyovn.controller.facts import Process
from pyovn.openflow.connection import LocalChannel, channel_pair
from pyovn.openflow.message import (
    ALL_TABLES,
    BarrierReply,
    BarrierRequest,
    BundleAdd,
    DescReply,
    DescRequest,
    Error,
    FlowCommand,
    FlowMod,
    GroupMod,
    Message,
    TlvTableReply,
    TlvTableRequest,
)
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Operation, by_uuid
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.ovsdb.store import Pending
from pyovn.schemas import sb, vswitch

STARTUP_MS = 1_700_000_000_000


def uuids(prefix: int) -> Iterator[str]:
    """An endless sequence of predictable UUIDs that end in `prefix`."""
    return (f"{number:08x}-0000-4000-8000-{prefix:012x}" for number in count(1))


def database(module: object, prefix: int) -> Database:
    """An empty in-memory database with the schema of `module`."""
    draw = uuids(prefix)
    return Database(schema_of(module), tables_of(module), lambda: next(draw))  # type: ignore[arg-type]


def initialize(southbound: Database) -> None:
    """Add the row without which ovn-controller does not follow a database."""
    if not southbound.tables["SB_Global"].rows:
        southbound.transact([Insert(sb.SBGlobal, {})])


@dataclass
class FakeSwitch:
    """A fake ovs-vswitchd at the other end of the OpenFlow channel.

    It answers barriers and TLV table requests, stores flows and groups, and counts bundled messages.
    """

    channel: LocalChannel
    rules: dict[tuple[int, int, object], FlowMod] = field(default_factory=dict)
    groups: dict[int, GroupMod] = field(default_factory=dict)
    heard: list[Message] = field(default_factory=list)
    bundled: int = 0
    answers: bool = True
    unknown: tuple[Message, ...] = ()
    """The requests that the switch is too old for."""
    version: str = "3.7.0"

    def run(self) -> None:
        """Process the messages that ovn-controller has sent."""
        for xid, message in self.channel.take():
            self.heard.append(message)
            if message in self.unknown:
                self.channel.send(Error(2, 3), xid)
            elif isinstance(message, DescRequest):
                self.channel.send(DescReply(software=self.version), xid)
            elif isinstance(message, TlvTableRequest):
                self.channel.send(TlvTableReply(), xid)
            elif isinstance(message, BarrierRequest) and self.answers:
                self.channel.send(BarrierReply(), xid)
            elif isinstance(message, BundleAdd):
                self.bundled += 1
                self._apply(message.message)

    def _apply(self, message: object) -> None:
        if isinstance(message, FlowMod):
            place = (message.table, message.priority, message.match)
            if message.command is FlowCommand.DELETE:
                self.rules = {
                    at: rule for at, rule in self.rules.items() if message.table not in (ALL_TABLES, rule.table)
                }
            elif message.command is FlowCommand.DELETE_STRICT:
                del self.rules[place]
            else:
                self.rules[place] = message
        elif isinstance(message, GroupMod):
            self.groups[message.group_id] = message


class Host:
    """One host with its ovn-controller, in the attribute `agent`."""

    def __init__(self, name: str = "hv1", southbound: Database | None = None, ip: str = "192.0.2.1") -> None:
        self.southbound = southbound or database(sb, 1)
        initialize(self.southbound)
        self.switchdb = database(vswitch, 2)
        self.sb, self.ovs = Local(self.southbound), Local(self.switchdb)
        self.now = 0.0
        ours, theirs = channel_pair()
        self.channel = ours
        self.switch = FakeSwitch(theirs)
        settings = {"system-id": name, "ovn-encap-type": "geneve", "ovn-encap-ip": ip}
        self.configure(Insert(vswitch.OpenvSwitch, {"external_ids": settings}))
        self.start()

    def start(self, startup_ms: int = STARTUP_MS) -> None:
        """Start a new ovn-controller, as after a restart."""
        process = Process("", "host.example", startup_ms, "0e:00:00:00:00:01")
        self.agent = Controller(Local(self.southbound), Local(self.switchdb), self.channel, process, self.wall_ms)

    def wall_ms(self) -> int:
        """The simulated time of day, in milliseconds."""
        return STARTUP_MS + int(self.now * 1000)

    def run(self, seconds: float = 0.0) -> None:
        """Run ovn-controller and the fake ovs-vswitchd for `seconds` of simulated time."""
        end = self.now + seconds
        for _ in range(1000):
            for _ in range(6):
                self.agent.tick(self.now)
                self.switch.run()
            if self.agent.due() > end:
                break
            self.now = max(self.now, self.agent.due())
        self.now = end

    def configure(self, *operations: Operation) -> Pending:
        """Write to the host's own database."""
        pending = self.ovs.transact(operations)
        assert pending.error is None, pending.error
        return pending

    def network(self, *operations: Operation) -> Pending:
        """Write to the southbound database, as ovn-northd would."""
        pending = self.sb.transact(operations)
        assert pending.error is None, pending.error
        return pending

    def plug(self, name: str, iface_id: str, ofport: int) -> str:
        """Add an interface to the integration bridge, with the OpenFlow port number that ovs-vswitchd would assign."""
        bridge = next(iter(self.ovs.find(vswitch.Bridge, "name", "br-int")))
        columns = {"name": name, "external_ids": {"iface-id": iface_id}, "ofport": ofport}
        done = self.configure(
            Insert(vswitch.Interface, columns, uuid_name="i"),
            Insert(vswitch.Port, {"name": name, "interfaces": (Named("i"),)}, uuid_name="p"),
            Mutate(vswitch.Bridge, by_uuid(bridge.uuid), [Mutation("ports", "insert", (Named("p"),))]),
        )
        uuid = done.results[0].uuid
        assert uuid is not None
        return uuid

    def unplug(self, name: str) -> None:
        """Remove the named port from the integration bridge."""
        bridge = next(iter(self.ovs.find(vswitch.Bridge, "name", "br-int")))
        gone = next(iter(self.ovs.find(vswitch.Port, "name", name)))
        self.configure(Mutate(vswitch.Bridge, by_uuid(bridge.uuid), [Mutation("ports", "delete", (gone.uuid,))]))
