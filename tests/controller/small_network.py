"""Southbound rows of one logical switch, as ovn-northd would write them, and a host that runs with them."""

from __future__ import annotations

from pyovn.openflow.text.match_text import parse_match
from pyovn.ovsdb.operation import Insert, Named
from pyovn.schemas import sb
from tests.controller.host import Host

KEY = 0xABCDE
WANTED = parse_match(f"metadata={KEY:#x},dl_type=0x1234")
SHAPED = {"qdisc_queue_id": "2", "qos_physical_network": "phys", "qos_min_rate": "200000", "qos_max_rate": "300000"}


def running() -> Host:
    """A host with one port."""
    host = Host()
    host.run()
    host.network(
        Insert(
            sb.DatapathBinding, {"tunnel_key": 7, "external_ids": {"name": "ls", "logical-switch": "x"}}, uuid_name="d"
        ),
        Insert(sb.PortBinding, {"logical_port": "p1", "datapath": Named("d"), "tunnel_key": 1}),
    )
    host.plug("tap1", "p1", 5)
    host.run()
    return host


def network(host: Host, ports: int = 1) -> list[str]:
    """Create a switch with `ports` ports p1, p2, …, as ovn-northd would. Returns the ports' UUIDs."""
    done = host.network(
        Insert(
            sb.DatapathBinding, {"tunnel_key": 7, "external_ids": {"name": "ls", "logical-switch": "x"}}, uuid_name="d"
        ),
        *(
            Insert(sb.PortBinding, {"logical_port": f"p{n}", "datapath": Named("d"), "tunnel_key": n})
            for n in range(1, ports + 1)
        ),
    )
    return [str(result.uuid) for result in done.results[1:]]


def port(host: Host, name: str = "p1") -> sb.PortBinding:
    return next(iter(host.sb.find(sb.PortBinding, "logical_port", name)))


def sane_network(host: Host) -> None:
    """Add a valid port on this host, on its own datapath with one logical flow."""
    host.plug("sane0", "sane", 99)
    flow = {
        "pipeline": "ingress",
        "priority": 7,
        "match": "eth.type == 0x1234",
        "actions": "next;",
        "logical_datapath": Named("d"),
    }
    host.network(
        Insert(sb.DatapathBinding, {"tunnel_key": KEY}, "d"),
        Insert(sb.PortBinding, {"logical_port": "sane", "tunnel_key": 1, "datapath": Named("d")}),
        Insert(sb.LogicalFlow, flow),
    )


def serves(host: Host) -> bool:
    """Whether the valid port is claimed and its logical flow is installed."""
    (binding,) = host.sb.find(sb.PortBinding, "logical_port", "sane")
    return binding.chassis is not None and WANTED in {rule.match for rule in host.switch.rules.values()}
