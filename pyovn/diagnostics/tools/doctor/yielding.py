"""Checks of gateways that have yielded their ports, or cannot."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue import gateway_state, reports
from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import setting_fix
from pyovn.catalogue.gateway_state import GatewayState
from pyovn.catalogue.host_facts import fix_for, is_expected
from pyovn.catalogue.kinds import Kind
from pyovn.core.management import GATEWAY_STATUS
from pyovn.core.value import replace
from pyovn.diagnostics.tools.doctor.findings import host_fault
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck, System
from pyovn.schemas import sb
from pyovn.schemas.vswitch_settings import HostIds


class Unsupported(CannotCheck):
    """The host's ovn-controller cannot yield."""


def read_state(system: System) -> GatewayState:
    """Ask this host's ovn-controller."""
    try:
        reply = system.ask("ovn-controller", GATEWAY_STATUS)
    except CannotCheck:
        if GATEWAY_STATUS in system.ask("ovn-controller", "list-commands").split():
            raise
        raise Unsupported("this host's ovn-controller is upstream's, or older than 26.3.12, and cannot yield") from None
    state = gateway_state.decode(reply)
    if state is None:
        raise CannotCheck(f"ovn-controller's reply to {GATEWAY_STATUS} is not understood")
    return state


def settings_in_use(node: Node) -> list[str]:
    """Those of the host's settings that let it yield, without the defaults."""
    keys = (
        HostIds.ovn_uplink_failover,
        HostIds.ovn_uplink_probe,
        HostIds.ovn_gateway_drain,
        HostIds.ovn_copy_connections,
    )
    return [key for key in keys if key in node.settings and key(node.settings)]


def own_gateway(node: Node) -> Iterator[Fault]:
    """Check that this gateway has not yielded its ports because of an uplink, and that nothing keeps it from yielding
    when it should. A drain is only noted.
    """
    try:
        state = read_state(node.system)
    except Unsupported as error:
        for key in settings_in_use(node):
            yield host_fault(f"external_ids:{key} has no effect", str(error), setting_fix("", key, ""))
        return
    for finding in state.findings:
        fault = host_fault(finding.sentence, f"ovn-controller's reply to {GATEWAY_STATUS}", fix_for(finding.fact))
        yield replace(fault, is_warning=is_expected(finding.fact))


def other_gateways(node: Node) -> Iterator[Fault]:
    """The findings that the other gateways report."""
    own = HostIds.system_id(node.settings) if node.is_host else ""
    for row in node.rows(sb.ChassisPrivate, "name external_ids"):
        if row.name == own:
            continue
        for fault in reports.decode(row.external_ids):
            if fault.kind is not Kind.YIELDING_GATEWAY:
                continue
            host = node.titles([row.name])
            remedy = tuple(fix.but(host=host) for fix in fault.remedy)
            evidence = "its ovn-controller reports that in the southbound database"
            yield replace(fault, sentence=f"on {host}, {fault.sentence}", remedy=remedy, evidence=evidence)
