"""Control-plane protection (CoPP): meters for packets that flows send to `ovn-controller`."""

from __future__ import annotations

from pyovn.northd import topology
from pyovn.query import Engine, query
from pyovn.schemas.nb import Copp, Meter

PROTOCOLS = (
    "arp", "arp-resolve", "bfd", "dhcpv4-opts", "dhcpv4-relay", "dhcpv6-opts", "dns", "event-elb", "icmp4-error",
    "icmp6-error", "igmp", "nd-na", "nd-ns", "nd-ns-resolve", "nd-ra-opts", "reject", "svc-monitor", "tcp-reset",
)  # fmt: skip
"""The kinds of packets that can have a meter: keys of Copp.meters."""


@query
def meters(db: Engine, datapath: str) -> dict[str, str]:
    """The meter names in a switch's or router's Copp row, by kind of packet. Meters that do not exist are left out."""
    holder = topology.switch(db, datapath) or topology.router(db, datapath)
    row = db.get(Copp, holder.copp) if holder and holder.copp else None
    return {protocol: name for protocol, name in row.meters.items() if db.find(Meter, "name", name)} if row else {}


def controller_meter(db: Engine, datapath: str, protocol: str) -> str | None:
    """The name of the CoPP meter of a switch or router for one of `PROTOCOLS`; None if it has no such meter."""
    return meters(db, datapath).get(protocol)
