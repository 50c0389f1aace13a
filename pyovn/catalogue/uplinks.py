"""The faults that cut a router off from the physical network."""

from __future__ import annotations

from collections.abc import Collection

from pyovn.catalogue.evidence import Evidence, Row, evidence_of
from pyovn.catalogue.fault import Kind, northbound_fix


def missing_localnet(switch: Row, record: str, networks: Collection[str]) -> Evidence:
    """The fault of a switch that the rows show to be an uplink. The fix names a physical network only if the hosts map no other.
    `record` is the switch as ovn-nbctl accepts it.
    """
    network = min(networks) if len(networks) == 1 else ""
    fix = northbound_fix("lsp-add-localnet-port", record, f"{switch.name}-{network or 'physical'}", network or "NETWORK")
    return evidence_of(Kind.MISSING_LOCALNET, f"switch {switch.name} has no port to a physical network", switch, fix)
