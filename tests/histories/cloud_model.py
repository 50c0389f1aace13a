"""Predicts the answer to each test packet (`Probe`) in a healthy cloud.

The model reads only the plan (see `cloud_plan.py`), and shares no code with the product.
"""

from __future__ import annotations

from typing import NamedTuple

from tests.histories.cloud_plan import (
    OUTSIDE,
    TENANTS,
    VIP,
    VMS,
    address,
    address6,
    backends,
    exists,
    floating,
    has_ipv6,
    public,
)


class Probe(NamedTuple):
    """A test request from a VM to an address.

    `kind` is `tcp`, `udp`, `udp6` or `old`. `old` is UDP from a source port that never changes, so that it meets
    conntrack entries from earlier steps.
    """

    source: str
    to: str
    kind: str


def expected(plan):
    """The set of acceptable answers to each probe: the server's name, followed for UDP by the source address that the
    server saw. "" means no answer.
    """
    found = {}
    for vm in (vm for vm in VMS if plan[f"host {vm}"]):
        found.update(_between_vms(plan, vm))
        found.update(_with_translation(plan, vm))
    for tenant in TENANTS:
        # Skip a load balancer if a backend has its own floating IP, because the model does not cover that backend's
        # replies.
        if not any(floating(plan, vm) for vm in backends(plan, tenant)):
            found[Probe("outside", public(tenant, 1), "tcp")] = _balanced(plan, "outside", tenant)
    return found


def _is_distributed(plan, vm):
    """Whether the VM's tenant has a distributed router.

    A gateway router also applies NAT between its own subnets, and the model does not cover that.
    """
    return "only" not in plan[f"gateways {vm[0]}"]


def _between_vms(plan, vm):
    for other in (other for other in VMS if other[0] == vm[0] and other != vm):
        if not (_is_distributed(plan, vm) or plan[f"subnet {vm}"] == plan[f"subnet {other}"]):
            continue
        # Skip a deleted port's dynamic address, which may have been reassigned. Also skip the sender's own address,
        # which it would answer itself.
        if (exists(plan, other) or not plan[f"dynamic {other}"]) and address(plan, other) != address(plan, vm):
            for kind in ("tcp", "old"):
                yield Probe(vm, address(plan, other), kind), {_answer(plan, vm, other, kind, address(plan, vm))}
        if has_ipv6(plan, vm) and has_ipv6(plan, other):
            yield Probe(vm, address6(plan, other), "udp6"), {_answer(plan, vm, other, "udp6", address6(plan, vm))}


def _with_translation(plan, vm):
    tenant = vm[0]
    is_backend = vm in backends(plan, vm[0])
    seen = floating(plan, vm) or (plan[f"snat {tenant}"] and public(tenant))
    yield Probe(vm, OUTSIDE, "udp"), {seen and _answer(plan, vm, "outside", "udp", seen)}
    if floating(plan, vm) and not is_backend:
        yield Probe("outside", floating(plan, vm), "tcp"), {_answer(plan, "outside", vm, "tcp")}
    if _is_distributed(plan, vm) and not is_backend and plan[f"router {tenant}"]:
        yield Probe(vm, VIP, "tcp"), _balanced(plan, vm, tenant)


def _balanced(plan, source, tenant):
    return {_answer(plan, source, vm, "tcp") for vm in backends(plan, tenant)} or {""}


def _answer(plan, source, target, kind, seen=""):
    ends = [vm for vm in (source, target) if vm in VMS]
    is_alive = all(exists(plan, vm) and plan[f"host {vm}"] and not plan[f"disabled {vm}"] for vm in ends)
    is_joined = plan[f"router {ends[0][0]}"] or plan.get(f"subnet {source}") == plan.get(f"subnet {target}")
    if not (is_alive and is_joined and _admits(plan, source, target, kind)):
        return ""
    return target if kind == "tcp" else f"{target} {seen}"


def _admits(plan, source, target, kind):
    policy = plan[f"policy {target[0]}"] if plan.get(f"member {target}") else ""
    is_member = plan.get(f"member {source}")
    return {
        "": True,
        "members": is_member,
        "tcp": kind == "tcp",
        "udp": kind != "tcp",
        "strangers": is_member or kind == "udp6",
    }[policy]
