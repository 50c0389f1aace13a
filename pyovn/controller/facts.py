"""Facts that only the agent knows, such as assigned numbers; queries read them like rows of a database."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pyovn.controller.lflow.numbers import Numbers
from pyovn.logical.actions.environment import GroupSpec
from pyovn.query import Engine


class Fact(NamedTuple):
    """A change of a fact, in the same form as a database's change."""

    table: type[Any]
    uuid: str
    old: Any
    new: Any


class Process(NamedTuple):
    """Settings from the command line and the system."""

    chassis_name: str
    """The name given on the command line; empty to use the database's."""
    hostname: str
    startup_ms: int
    """The time at which the agent started, in milliseconds."""
    bridge_mac: str
    """The MAC address for an integration bridge that the agent creates."""


PROCESS = "process"


class HostDatabase(NamedTuple):
    """Limits of the host's database, which an older release may have created."""

    max_prefixes: int
    """The maximum number of prefixes per flow table."""


HOST_DATABASE = "database"


class Conditional(NamedTuple):
    """The host copies only some datapaths of the southbound database: those with the fact `Copied`."""

    is_on: bool = True


CONDITIONAL = "conditional"


class Copied(NamedTuple):
    """The copy has a datapath's ports, its flows and their sets; the reference is the datapath's."""

    datapath: str


class Postponed(NamedTuple):
    """A VM's port has arrived on this host while its datapath's changes are held, which may include its ACLs; the reference is the
    port's."""

    datapath: str


class CtZone(NamedTuple):
    """The conntrack zone of a port or router; the reference is its name."""

    name: str
    number: int


@dataclass(frozen=True, slots=True, eq=False)
class Allocators:
    """The allocators of group and meter ids. An id never changes, so allocating one invalidates no query result."""

    groups: Numbers[GroupSpec] = field(default_factory=Numbers)
    meters: Numbers[str] = field(default_factory=Numbers)


ALLOCATORS = "allocators"


class Ready(NamedTuple):
    """The switch has the flows of a local interface or a nested port; the reference is the interface's or the Port_Binding's."""

    since_ms: int
    port: tuple[str, int]
    """The datapath and the tunnel key that the flows are for: a port that is created again has others."""


class SwitchAway(NamedTuple):
    """The switch has been disconnected for a while, so its last report about tunnels may be outdated."""

    since_s: float


SWITCH = "switch"


class Contested(NamedTuple):
    """A port that this host and another claim from each other; the reference is the Port_Binding's."""

    port: str
    chassis: str


class IpsecMonitor(NamedTuple):
    """Whether ovs-monitor-ipsec, which encrypts tunnels, runs on this host."""

    is_running: bool


IPSEC_MONITOR = "ipsec"


class Expiring(NamedTuple):
    """A sentence for each of this host's certificates that expires soon."""

    lines: tuple[str, ...]


CERTIFICATES = "certificates"


class Activated(NamedTuple):
    """The VM of a migrating port has sent packets here; the reference is the Port_Binding's."""

    port: str


def process(db: Engine) -> Process:
    """The `Process` fact, which always exists."""
    found = db.get(Process, PROCESS)
    assert found is not None
    return found


def is_copied(db: Engine, datapath: str) -> bool:
    """Whether the copy has the rows of the datapath, without which it must not be used."""
    return db.get(Copied, datapath) is not None or db.get(Conditional, CONDITIONAL) is None


def zone_number(db: Engine, name: str) -> int | None:
    """The conntrack zone assigned to `name`, or None."""
    zone = db.get(CtZone, name)
    return zone.number if zone else None


def allocators(db: Engine) -> Allocators:
    """The `Allocators` fact, which always exists."""
    found = db.get(Allocators, ALLOCATORS)
    assert found is not None
    return found
