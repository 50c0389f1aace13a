"""Forwarding groups: several ports share a virtual IP address; each connection uses one of them."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import Flow, quoted
from pyovn.northd.pipeline import Stage
from pyovn.northd.switch.arp_responder import arp_reply
from pyovn.northd.topology import switches_with
from pyovn.query import Engine
from pyovn.schemas.nb import ForwardingGroup


def group(db: Engine, ref: str) -> Iterator[tuple[str, Flow]]:
    """Flows of a forwarding group; yields the switch with each flow."""
    row = db.get(ForwardingGroup, ref)
    if row is None or not row.child_port:
        return
    for switch in switches_with(db, "forwarding_groups", ref):
        request = f"arp.tpa == {row.vip} && arp.op == 1"
        yield switch, Flow(Stage.LS_IN_ARP_RSP, 50, request, arp_reply(row.vmac, row.vip), hint=ref)
        liveness = 'liveness="true",' if row.liveness else ""
        actions = f"fwd_group({liveness}childports={','.join(map(quoted, row.child_port))});"
        yield switch, Flow(Stage.LS_IN_L2_LKUP, 50, f"eth.dst == {row.vmac}", actions, hint=ref)
