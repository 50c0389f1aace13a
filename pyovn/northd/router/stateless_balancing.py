"""Load balancers without conntrack (`use_stateless_nat`): a hash chooses the backend, the same on each gateway port.

A connection's packets and replies may use different gateway ports, whose chassis do not share conntrack.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import NEXT, Flow, quoted
from pyovn.northd.load_balancers import Balancer
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import BACKEND_INDEX
from pyovn.northd.router.gateway import resident
from pyovn.northd.vips import Vip
from pyovn.schemas.nb_settings import LoadBalancerOptions


def from_backends(lb: Balancer, vip: Vip) -> str:
    """Matches replies of a VIP's backends."""
    sources = []
    for backend in vip.backends:
        from_port = f" && {lb.protocol}.src == {backend.port}" if backend.port else ""
        sources.append(f"({vip.ip}.src == {backend.address}{from_port})")
    return f"{vip.ip} && ({' || '.join(sources)})"


def select_action(lb: Balancer, vip: Vip) -> str:
    """The action that chooses a backend."""
    if len(vip.backends) < 2:
        return NEXT
    numbers = ",".join(str(number) for number in range(len(vip.backends)))
    arguments = f'values=({numbers}); hash_fields="{lb.hash_fields}"' if lb.hash_fields else numbers
    return f"{BACKEND_INDEX} = select({arguments});"


def without_conntrack(lb: Balancer, vip: Vip, port: str, redirect: str, meter: str | None) -> Iterator[Flow]:
    """Flows for a VIP and its replies on a router with several gateway ports."""
    residency = resident(redirect) if vip.backends or not lb.has(LoadBalancerOptions.reject) else ""
    to_vip = f"{residency} && {vip.ip} && {vip.ip}.dst == {vip.seen.address}"
    if vip.seen.port:
        to_vip += f" && {lb.protocol} && {lb.protocol}.dst == {vip.seen.port}"
    priority = 120 if vip.seen.port else 110
    for number, backend in enumerate(vip.backends):
        is_selected = f" && {BACKEND_INDEX} == {number}" if len(vip.backends) > 1 else ""
        to_port = f"{lb.protocol}.dst = {backend.port}; " if vip.seen.port else ""
        actions = f"{vip.ip}.dst = {backend.address}; {to_port}{NEXT}"
        yield Flow(Stage.LR_IN_DNAT, priority, to_vip + is_selected, actions, hint=lb.uuid, meter=meter)
    if vip.backends:
        yield from _reply_flows(lb, vip, quoted(port), redirect)


def _reply_flows(lb: Balancer, vip: Vip, port: str, redirect: str) -> Iterator[Flow]:
    match = from_backends(lb, vip)
    to_gateway = f"outport = {quoted(redirect)}; {NEXT}"
    yield Flow(Stage.LR_IN_GW_REDIRECT, 200, f"{match} && outport == {port}", to_gateway, hint=lb.uuid)
    at_gateway = f"{match} && (inport == {port} || outport == {port}) && {resident(redirect)} && {lb.protocol}"
    yield Flow(Stage.LR_OUT_UNDNAT, 120, at_gateway, NEXT, hint=lb.uuid)
    from_port = f"{lb.protocol}.src = {vip.seen.port}; " if vip.seen.port else ""
    yield Flow(
        Stage.LR_OUT_SNAT, 160, at_gateway, f"{vip.ip}.src = {vip.seen.address}; {from_port}{NEXT}", hint=lb.uuid
    )
