"""The handling of a new connection to a VIP, on switches and routers alike: it gets a backend, is rejected, or is
dropped.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.backend_health import available_backends
from pyovn.northd.flow import DROP
from pyovn.northd.load_balancers import PROTOCOL_NUMBERS, Balancer
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import HAS_BACKEND, TRACKED_PORT, TRACKED_PROTOCOL, VIP_IPV4, VIP_IPV6, VIP_PORT
from pyovn.northd.vips import PREFIX, Endpoint, Vip
from pyovn.query import Engine
from pyovn.schemas.nb_settings import LoadBalancerOptions


class Verdict(NamedTuple):
    """The actions for a new connection."""

    actions: str
    """The action list. With a backend, it lacks its closing parenthesis, so that `closed` can add a
    router's SNAT flag.
    """
    has_backend: bool
    rejects: bool

    def closed(self, manner: str = "") -> str:
        """The complete action list; `manner` is `skip_snat` or `force_snat` on a router."""
        if not self.has_backend:
            return self.actions
        return f"{self.actions}; {manner});" if manner else f"{self.actions});"


def verdict(db: Engine, balancer: Balancer, vip: Vip, *, on_switch: bool) -> Verdict:
    """The actions for a new connection to a VIP."""
    backends = available_backends(db, balancer, vip)
    if not backends:
        if not balancer.has(LoadBalancerOptions.reject):
            return Verdict(DROP, False, False)
        stage = Stage.LS_OUT_QOS if on_switch else Stage.LR_OUT_SNAT
        refusal = f"reg0 = 0; reject {{ outport <-> inport; next(pipeline=egress,table={stage.number});}};"
        return Verdict(refusal, False, True)
    # Store the VIP in registers if a later stage needs it: for hairpin traffic on a switch, and for session affinity.
    known = save_vip_actions(vip) if on_switch or balancer.affinity_s else ""
    action = "ct_lb_mark_local" if balancer.has(LoadBalancerOptions.distributed) else "ct_lb_mark"
    fields = f'; hash_fields="{balancer.hash_fields}"' if balancer.hash_fields else ""
    return Verdict(f"{known}{action}(backends={backends}{fields}", True, False)


def register_of(vip: Vip) -> str:
    """The register for an address of the VIP's family."""
    return VIP_IPV6 if vip.seen.is_ipv6 else VIP_IPV4


def save_vip_actions(vip: Vip) -> str:
    """The actions that store the VIP in registers."""
    port = f"{VIP_PORT} = {vip.seen.port}; " if vip.seen.port else ""
    return f"{register_of(vip)} = {vip.seen.address}; {port}"


def vip_match(balancer: Balancer, vip: Vip) -> str:
    """The match for packets to a VIP, with the L4 port taken from the packet header and not from conntrack."""
    port = f" && {balancer.protocol}.dst == {vip.seen.port}" if vip.seen.port else ""
    return f"{vip.ip}.dst == {vip.seen.address}{port}"


def ct_vip_match(balancer: Balancer, vip: Vip) -> str:
    """Matches packets to a VIP, with the L4 port taken from conntrack."""
    port = f" && {TRACKED_PROTOCOL} == {PROTOCOL_NUMBERS[balancer.protocol]} && {TRACKED_PORT} == {vip.seen.port}"
    return f"{vip.ip}.dst == {vip.seen.address}{port if vip.seen.port else ''}"


def event(balancer: Balancer, vip: Vip) -> tuple[str, str] | None:
    """The match and actions that create an `empty_lb_backends` controller event for a VIP without backends; None if no
    event is configured or needed.
    """
    if not balancer.has(LoadBalancerOptions.event) or vip.backends or balancer.has(LoadBalancerOptions.reject):
        return None
    match = f"{vip.ip}.dst == {vip.seen.address} && {balancer.protocol}"
    if vip.seen.port:
        match += f" && {balancer.protocol}.dst == {vip.seen.port}"
    facts = f'vip = "{vip.seen}", protocol = "{balancer.protocol}", load_balancer = "{balancer.uuid}"'
    return match, f'trigger_event(event = "empty_lb_backends", {facts});'


def is_backend(vip: Vip, backend: Endpoint) -> str:
    """The match that is true if the session affinity lookup has loaded this backend into the registers."""
    port = f" && {VIP_PORT} == {backend.port}" if backend.port else ""
    return f"{register_of(vip)} == {backend.address}{port}"


def affinity_backends(vip: Vip) -> Iterator[Endpoint]:
    """The backends as affinity flows write them.

    A template variable gets no port, because its value may contain one.
    """
    for backend in vip.backends:
        yield backend._replace(port=0) if backend.address.startswith(PREFIX) else backend


def learn_affinity(lb: Balancer, vip: Vip, backend: Endpoint) -> tuple[str, str]:
    """The match and actions that record the backend chosen for a client, for session affinity."""
    seen_port = f" && {VIP_PORT} == {vip.seen.port}" if vip.seen.port else ""
    backend_port = f" && {lb.protocol}.dst == {backend.port}" if backend.port else ""
    asked = f"{register_of(vip)} == {vip.seen.address}{seen_port}"
    match = f"{HAS_BACKEND} == 0 && ct.new && {vip.ip} && {asked} && {vip.ip}.dst == {backend.address}{backend_port}"
    protocol = f", proto = {lb.protocol}" if vip.seen.port else ""
    facts = f'vip = "{vip.seen}", backend = "{backend}"{protocol}, timeout = {lb.affinity_s}'
    return match, f"commit_lb_aff({facts}); next;"
