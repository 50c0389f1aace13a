"""The metrics of `pyovn metrics --traffic`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pyovn.diagnostics.tools.traffic.series import Count, Entry, Kind, Labels
from pyovn.diagnostics.tools.web.prometheus import Metric

MAX_SERIES = 20_000


class Family(NamedTuple):
    """A metric of one kind of subject."""

    name: str
    help: str
    directions: dict[Count, str]
    """The counters that it exports, each with its label `direction`, if it needs one."""
    is_of_bytes: bool = False


_BOTH_WAYS = {Count.IN: "in", Count.OUT: "out"}
_NEW_PACKETS = {Count.NEW_PACKETS: ""}
_UNTIL_REPLY = "before their connection had a reply."


def _packets_and_bytes(prefix: str, what: str) -> list[Family]:
    text = f"of {what}. The direction in leads towards the VMs."
    return [
        Family(f"{prefix}_packets_total", f"Packets {text}", _BOTH_WAYS),
        Family(f"{prefix}_bytes_total", f"Bytes {text}", _BOTH_WAYS, is_of_bytes=True),
    ]


FAMILIES = {
    Kind.PORT: [
        *_packets_and_bytes("ovn_port", "a logical port"),
        Family(
            "ovn_port_security_dropped_packets_total",
            "Packets from or for a logical port that its port security has dropped.",
            {Count.DROPPED_IN: "in", Count.DROPPED_OUT: "out"},
        ),
        Family(
            "ovn_port_policed_packets_total",
            "Packets from a logical port that the ingress policing of its interface has dropped.",
            {Count.POLICED: ""},
        ),
    ],
    Kind.GATEWAY_PORT: _packets_and_bytes("ovn_gateway_port", "a router's gateway port"),
    Kind.FLOATING_IP: _packets_and_bytes("ovn_floating_ip", "a floating IP"),
    Kind.VIP: [Family("ovn_vip_new_packets_total", f"Packets to a VIP {_UNTIL_REPLY}", _NEW_PACKETS)],
    Kind.BACKEND: [
        Family("ovn_backend_new_packets_total", f"Packets that a VIP gave to a backend {_UNTIL_REPLY}", _NEW_PACKETS)
    ],
    Kind.ACL: [
        Family(
            "ovn_acl_packets_total",
            "Packets that an ACL has decided, without the replies in tracked connections.",
            {Count.PACKETS: ""},
        ),
        Family("ovn_acl_new_packets_total", f"Packets that an ACL has allowed {_UNTIL_REPLY}", _NEW_PACKETS),
    ],
    Kind.QOS_RULE: [
        Family("ovn_qos_packets_total", "Packets that have matched a QoS rule with a rate limit.", {Count.PACKETS: ""}),
        Family(
            "ovn_qos_dropped_packets_total",
            "Packets that the rate limit of a QoS rule has dropped.",
            {Count.DROPPED: ""},
        ),
    ],
}


def traffic_metrics(entries: Iterable[Entry], limit: int = MAX_SERIES) -> Iterator[Metric]:
    """The metrics, with at most `limit` series. Subjects without traffic are the first to be left out."""
    samples: dict[str, list[tuple[Labels, int]]] = {each.name: [] for some in FAMILIES.values() for each in some}
    exported = omitted = 0
    for entry in sorted(entries, key=lambda entry: entry.is_idle):
        own = list(_samples(entry))
        if exported + len(own) > limit:
            omitted += len(own)
            continue
        exported += len(own)
        for name, labels, value in own:
            samples[name].append((labels, value))

    for families in FAMILIES.values():
        for family in families:
            yield Metric(family.name, "counter", family.help, samples[family.name])
    text = f"Traffic series that are left out, because this host has more than {limit}."
    yield Metric("ovn_traffic_omitted_series", "gauge", text, [({}, omitted)])


def _samples(entry: Entry) -> Iterator[tuple[str, Labels, int]]:
    """The metric's name, the labels and the value of each series of a subject."""
    for family in FAMILIES[entry.kind]:
        for events, direction in family.directions.items():
            if (amount := entry.amounts.get(events)) is not None:
                labels = entry.labels | {"direction": direction} if direction else entry.labels
                yield family.name, labels, amount.bytes if family.is_of_bytes else amount.packets
