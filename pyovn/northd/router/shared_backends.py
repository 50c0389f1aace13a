"""Handles a VM that has a distributed NAT address and is also a backend of the router's load balancer.

Only conntrack can distinguish its two kinds of connections. Connections to the NAT address were translated on the VM's
chassis, and connections to the VIP on the gateway chassis. So replies first pass UnDNAT on the VM's chassis, and only
untranslated replies go on to the gateway chassis. Upstream sends all replies to the gateway chassis, which breaks
connections to the NAT address.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import Flow, quoted
from pyovn.northd.load_balancers import balancer, is_on
from pyovn.northd.pipeline import Stage
from pyovn.northd.router.gateway import resident
from pyovn.northd.router.nat import Nat
from pyovn.northd.router.nat_flows import distributed_egress_actions
from pyovn.query import Engine, index
from pyovn.schemas.nb import LoadBalancer
from pyovn.schemas.nb_settings import LoadBalancerOptions


def _backends(db: Engine, ref: str) -> Iterator[tuple[str, tuple[str, str]]]:
    lb = balancer(db, ref)
    if lb is not None and not lb.has(LoadBalancerOptions.distributed):
        for backend in {backend for vip in lb.vips for backend in vip.backends}:
            from_port = f" && {lb.protocol}.src == {backend.port}" if backend.port else ""
            yield backend.address, (ref, from_port)


_BACKENDS = index((LoadBalancer, _backends))
"""For each backend address: (load balancer UUID, a match suffix for the source port of the backend's replies)."""


def replies(db: Engine, nat: Nat) -> Iterator[Flow]:
    """Flows for replies from the VM's backend L4 ports, when the VM is not on the gateway chassis."""
    if nat.port is None or nat.port.redirect is None or not nat.mac or nat.stateless:
        return
    on_vm_chassis = f"outport == {nat.port.json} && {resident(nat.resident_port)} && !{resident(nat.port.redirect)}"
    reenter = f"next(pipeline=ingress, table={Stage.LR_IN_NETWORK_ID.number});"
    to_gateway = f"ct_clear; eth.src = {nat.port.mac}; outport = {quoted(nat.port.redirect)}; {reenter}"
    suffixes = {suffix for ref, suffix in _BACKENDS(db, nat.internal.address) if is_on(db, ref, nat.router)}
    for from_port in sorted(suffixes):
        match = f"{nat.ip}.src == {nat.internal.address}{from_port} && {on_vm_chassis}"
        yield Flow(Stage.LR_IN_GW_REDIRECT, 210, match, distributed_egress_actions(nat), hint=nat.uuid)
        yield Flow(Stage.LR_OUT_POST_UNDNAT, 210, match, to_gateway, hint=nat.uuid)
