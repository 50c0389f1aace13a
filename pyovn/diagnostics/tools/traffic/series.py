"""The things that are counted, and their counters."""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum
from typing import NamedTuple

Labels = dict[str, str]


class Kind(StrEnum):
    PORT = "port"
    GATEWAY_PORT = "gateway_port"
    FLOATING_IP = "floating_ip"
    VIP = "vip"
    BACKEND = "backend"
    ACL = "acl"
    QOS_RULE = "qos_rule"


class Count(StrEnum):
    """The events that a counter counts. `IN` is the direction towards the VMs."""

    IN = "in"
    OUT = "out"
    DROPPED_IN = "dropped_in"
    DROPPED_OUT = "dropped_out"
    PACKETS = "packets"
    NEW_PACKETS = "new_packets"
    """The packets that conntrack calls new: those of a connection until its first reply."""
    DROPPED = "dropped"
    POLICED = "policed"
    """The packets from a port that the ingress policing of its interface has dropped."""


class Port(NamedTuple):
    name: str


class FloatingIp(NamedTuple):
    router: str
    """The router's name."""
    address: str


class Vip(NamedTuple):
    balancer: str
    """The load balancer's northbound UUID."""
    vip: str
    backend: str = ""


class Acl(NamedTuple):
    ident: str
    """The first eight digits of the ACL's UUID. The southbound database has no more."""
    action: str


class QosRule(NamedTuple):
    ident: str
    """The first eight digits of the rule's UUID."""


Owner = Port | FloatingIp | Vip | Acl | QosRule
"""The identity of a row, or of a part of one. It is the same on all hosts, and outlasts the row's flows."""


class Subject(NamedTuple):
    """The owner of some counters, or several owners whose packets the flows cannot tell apart."""

    kind: Kind
    owners: tuple[Owner, ...]


def subject_of(kind: Kind, owners: Iterable[Owner]) -> Subject:
    return Subject(kind, tuple(sorted(set(owners))))


class Series(NamedTuple):
    subject: Subject
    events: Count


class Amount(NamedTuple):
    packets: int = 0
    bytes: int = 0


class Entry(NamedTuple):
    """A subject with its labels and the values of its counters."""

    kind: Kind
    labels: Labels
    amounts: dict[Count, Amount]

    @property
    def is_idle(self) -> bool:
        return not any(amount.packets for amount in self.amounts.values())
