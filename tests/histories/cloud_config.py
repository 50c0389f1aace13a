"""Translates a plan (the desired state of the simulated cloud, see `cloud_plan.py`) into `ovn-nbctl` commands."""

from __future__ import annotations

from typing import NamedTuple

from tests.histories.cloud_plan import (
    PORT,
    TENANTS,
    VIP,
    VMS,
    address,
    address6,
    backends,
    exists,
    floating,
    has_ipv6,
    incarnation,
    mac,
    public,
)

DENY = 1
"""The priority of the ACL that denies traffic to the members of a port group. The exception has the next higher
priority.
"""

POLICIES = {
    "members": ("ip", "drop", "(ip4.src == $GROUP_ip4 || ip6.src == $GROUP_ip6)"),
    "tcp": ("ip", "drop", "tcp"),
    "udp": ("ip", "reject", "udp"),
    "strangers": ("ip4.src != $GROUP_ip4", "drop", "udp.dst == 9"),
}
"""For each policy: the match that is denied, the denying action, and the match that is allowed as an exception."""


class Piece(NamedTuple):
    """One unit of configuration: the `ovn-nbctl` command that creates it and the command that removes it.

    `rows` holds the generation numbers of the rows that it depends on, so that it is created again when one of them is.
    `BORN` in a command is replaced by the configuration's version.
    """

    rows: object
    make: str
    remove: str = ""


def changes(old, new):
    """The `ovn-nbctl` commands that turn the configuration `old` into `new`."""
    before = set(old)
    after = set(new)
    removed = [piece.remove for piece in reversed(old) if piece not in after and piece.remove]
    return removed + [piece.make for piece in new if piece not in before]


def pieces(plan):
    """The plan's whole configuration, in dependency order."""
    found = [Piece("", "ls-add public -- lsp-add-localnet-port public wire outside")]
    for tenant in TENANTS:
        for part in (_policy, _balancers, _router, _switches, _ports):
            found += part(plan, tenant)
    return found


def _policy(plan, t):
    yield Piece("", f"pg-add g{t}")
    if plan[f"policy {t}"]:
        denied, verdict, allowed = POLICIES[plan[f"policy {t}"]]
        for priority, match, action in ((DENY, denied, verdict), (DENY + 1, allowed, "allow-related")):
            acl = f"g{t} to-lport {priority} 'outport == @GROUP && {match}'".replace("GROUP", f"g{t}")
            yield Piece("", f"acl-add {acl} {action}", f"acl-del {acl}")


def _balancers(plan, t):
    ends = ",".join(f"{address(plan, vm)}:{PORT}" for vm in backends(plan, t))
    for name, vip in ((f"in{t}", VIP), (f"out{t}", public(t, 1))) if ends else ():
        yield Piece("", f"lb-add {name} {vip}:{PORT} 10.0.0.99:{PORT}", f"lb-del {name}")
        yield Piece("", f"--may-exist lb-add {name} {vip}:{PORT} {ends}")


def _router(plan, t):
    router = plan[f"router {t}"]
    gateways = plan[f"gateways {t}"].split()
    if not router:
        return
    yield Piece(
        router,
        f"lr-add r{t} -- lrp-add r{t} r{t}x 02:00:00:00:ee:{router}{t} {public(t)}/24",
        f"lrp-del r{t}x -- lr-del r{t}",
    )
    yield Piece(router, f"lsp-add-router-port public x{t} r{t}x", f"lsp-del x{t}")
    yield Piece(router, f"set logical_switch_port x{t} options:nat-addresses=router")
    if gateways[0] == "only":
        yield Piece(
            router,
            f"set logical_router r{t} options:chassis={gateways[1]}",
            f"remove logical_router r{t} options chassis",
        )
    for rank, host in enumerate(gateways) if gateways[0] != "only" else ():
        yield Piece(router, f"lrp-set-gateway-chassis r{t}x {host} {9 - rank}", f"lrp-del-gateway-chassis r{t}x {host}")
    if plan[f"snat {t}"]:
        yield Piece(router, f"lr-nat-add r{t} snat {public(t)} 10.0.0.0/16", f"lr-nat-del r{t} snat")
    if backends(plan, t):
        yield Piece(router, f"lr-lb-add r{t} out{t}", f"lr-lb-del r{t} out{t}")


def _switches(plan, t):
    router = plan[f"router {t}"]
    for s in (s for s in "01" if plan[f"switch{s} {t}"]):
        switch = plan[f"switch{s} {t}"]
        pool = f"other_config:subnet=10.0.{s}.0/24 other_config:exclude_ips=10.0.{s}.1..10.0.{s}.99"
        yield Piece(switch, f"ls-add s{t}{s} -- set logical_switch s{t}{s} {pool}", f"ls-del s{t}{s}")
        if backends(plan, t):
            yield Piece(switch, f"ls-lb-add s{t}{s} in{t}", f"ls-lb-del s{t}{s} in{t}")
        if router:
            network6 = f"logical_router_port r{t}{s} networks '\"fd00:a{s}::1/64\"'"
            yield Piece(router, f"lrp-add r{t} r{t}{s} 02:00:00:00:ff:0{s} 10.0.{s}.1/24", f"lrp-del r{t}{s}")
            yield Piece(switch, f"lsp-add-router-port s{t}{s} s{t}{s}r r{t}{s}", f"lsp-del s{t}{s}r")
            yield from [Piece(router, f"add {network6}", f"remove {network6}")] if plan[f"ipv6 {t}"] else ()


def _ports(plan, t):
    vms = [vm for vm in VMS if vm[0] == t and exists(plan, vm)]
    for vm in vms:
        yield from _port(plan, vm)
    members = tuple((vm, incarnation(plan, vm)) for vm in vms if plan[f"member {vm}"])
    if members:
        yield Piece(members, f"pg-set-ports g{t} {' '.join(vm for vm, _ in members)}", f"clear port_group g{t} ports")


def _port(plan, vm):
    t = vm[0]
    port = incarnation(plan, vm)
    is_dynamic = plan[f"dynamic {vm}"]
    own = " ".join(
        [mac(plan, vm), "dynamic" if is_dynamic else address(plan, vm), *[address6(plan, vm)] * has_ipv6(plan, vm)]
    )
    yield Piece(
        port, f"lsp-add s{t}{port[0]} {vm} -- set logical_switch_port {vm} external_ids:born=BORN", f"lsp-del {vm}"
    )
    yield Piece(port, f"lsp-set-addresses {vm} '{own}'")
    if plan[f"secure {vm}"]:
        yield Piece(
            port, f"lsp-set-port-security {vm} '{mac(plan, vm) if is_dynamic else own}'", f"lsp-set-port-security {vm}"
        )
    if plan[f"disabled {vm}"]:
        yield Piece(port, f"lsp-set-enabled {vm} disabled", f"lsp-set-enabled {vm} enabled")
    if plan[f"pinned {vm}"] and plan[f"host {vm}"]:
        yield Piece(port, f"lsp-set-options {vm} requested-chassis={plan[f'host {vm}']}", f"lsp-set-options {vm}")
    if plan[f"router {t}"] and floating(plan, vm):
        is_distributed = "distributed" in plan[f"floating {vm[1]}"] and "only" not in plan[f"gateways {t}"]
        nat = f"r{t} dnat_and_snat {floating(plan, vm)}"
        where = f"{vm} 02:00:00:00:dd:{vm}" * is_distributed
        yield Piece(plan[f"router {t}"], f"lr-nat-add {nat} {address(plan, vm)} {where}", f"lr-nat-del {nat}")
