"""The readable names of Neutron's rows. Neutron and Octavia name their rows after ids."""

from __future__ import annotations

from pyovn.diagnostics.model.clouds.naming import NamedRow, Surroundings
from pyovn.diagnostics.model.network.addresses import addresses_in
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.schemas import nb

VIP_PORT, MONITOR_PORT = "ovn-lb-vip-", "ovn-lb-hm-"
"""The beginnings of the names that Octavia gives to its ports."""
METADATA_OWNER = "network:distributed"
METADATA = "metadata-service"
"""The name of a metadata port whose network has no name."""
_FORWARDING = "pf-floatingip-"
_ID_LENGTH = 36


def name_of(row: NamedRow, around: Surroundings) -> str:
    """The readable name of one of Neutron's rows; empty if it has none."""
    ids = row.external_ids
    match row:
        case nb.LogicalSwitch():
            return ids.get("neutron:network_name", "")
        case nb.LogicalRouter():
            return ids.get("neutron:router_name", "")
        case nb.LogicalRouterPort():
            return _joined(
                around.label(ids.get("neutron:router_name", "")), around.label(ids.get("neutron:network_name", ""))
            )
        case nb.LoadBalancer():
            return _balancer_name(row)
    return _port_name(row, around)


def is_composed(name: str) -> bool:
    """Whether a word has the form of the names that `name_of` makes for the ports of services, or for load
    balancers.
    """
    return name.startswith(("metadata/", "octavia/", "octavia-monitor/", "forwarding/"))


def _joined(*parts: str | None) -> str:
    """A name of several parts; empty if one of them is missing."""
    return "/".join(filter(None, parts)) if all(parts) else ""


def _port_name(row: nb.LogicalSwitchPort, around: Surroundings) -> str:
    ids = row.external_ids
    given = ids.get("neutron:port_name", "")
    owner = ids.get("neutron:device_owner", "")
    device = ids.get("neutron:device_id", "")
    if given.startswith(VIP_PORT):
        return _joined("octavia", next(map(str, addresses_in(row.addresses)), ""))
    if given.startswith(MONITOR_PORT):
        return _joined("octavia-monitor", around.network)
    if given or around.dns_name:
        return given or around.dns_name
    if row.type == "localnet":
        return _joined("provnet", around.network)
    if row.type == "router":
        return _joined(around.network, around.label(f"neutron-{device}"))
    if owner == METADATA_OWNER:
        return _joined("metadata", around.network) or METADATA
    if owner.startswith("compute:"):
        return _joined("instance", device)
    return ""


def _balancer_name(row: nb.LoadBalancer) -> str:
    """Octavia writes a row for each protocol, and Neutron one for each protocol or port of a floating IP's port
    forwardings.
    """
    if not row.name.startswith(_FORWARDING):
        return _joined("octavia", row.external_ids.get("neutron:vip"), row.protocol)
    traffic = row.name.removeprefix(_FORWARDING)[_ID_LENGTH + 1 :]
    return _joined("forwarding", address_of(row), *traffic.split("-"))


def address_of(row: nb.LoadBalancer) -> str:
    """The private address of one of Octavia's load balancers, or the floating IP of a port forwarding."""
    return row.external_ids.get("neutron:vip") or min(map(without_port, row.vips), default="")
