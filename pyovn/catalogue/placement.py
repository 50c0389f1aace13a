"""Gateways and VMs that none of their hosts has bound."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from difflib import SequenceMatcher
from typing import NamedTuple

from pyovn.catalogue.fault import Fault, Row, fault_of
from pyovn.catalogue.fix import Blank, Fix, Guess, blanks_of, command, guesses_of, line_of, nbctl, setting_fix
from pyovn.catalogue.hosts import Host, runs_controller
from pyovn.catalogue.kinds import Kind
from pyovn.core.listing import counted, some_of
from pyovn.schemas.sb_settings import PortOptions
from pyovn.schemas.vswitch_settings import HostIds

GATEWAYS = ("chassisredirect", "l3gateway")
START_CONTROLLER = "ovn-ctl start_controller"


def is_registered(names: Sequence[str], hosts: Sequence[Host]) -> bool:
    """Whether a chassis has one of these names or hostnames."""
    return any(host.name in names or host.title in names for host in hosts)


def lacks_host(options: Mapping[str, str], hosts: Sequence[Host]) -> bool:
    """Whether a port with these options requests no registered host."""
    return not is_registered(PortOptions.requested_chassis(options).split(","), hosts)


def unclaimed(
    subject: str, wanted: Sequence[str], hosts: Sequence[Host], *, column: Row, fix: Fix, was_up: bool
) -> Fault:
    """The fault of a port that none of the `wanted` hosts has bound. `subject` is the sentence up to their names, and
    `fix` corrects them.

    A stopped ovn-controller removes its chassis. The only trace of it is that its ports stay `up`.
    """
    names = sorted(host.name for host in hosts if runs_controller(host))
    known = f"the hosts are {some_of(names)}" if names else "no host is registered"
    kind = Kind.UNCLAIMED_PORT
    if not wanted or is_registered(wanted, hosts):
        reason = f"but {known}" if set(names).isdisjoint(wanted) else "whose ovn-controller has not claimed it"
    else:
        kind = Kind.ABSENT_HOST
        reason = f"which does not exist, or whose ovn-controller has been stopped; {known}"
        if was_up:
            fix = command(
                *START_CONTROLLER.split(),
                host=" or ".join(wanted),
                advice=f"only if that host is gone: {line_of(fix)}",
                is_northbound=True,
            )
        else:
            fix = fix.but(advice=f"only if the name is wrong; otherwise run {START_CONTROLLER} there")
            if not guesses_of([fix]) and not blanks_of([fix]):
                fix = fix.but(guess="it is a guess that the name is wrong")
    if not wanted:
        return fault_of(kind, f"{subject.removesuffix(' host')} no chassis; {known}", column, fix)
    return fault_of(kind, f"{subject} {some_of(wanted)}, {reason}", column, fix)


class Gateway(NamedTuple):
    """A gateway router, or a distributed gateway port, that has no host."""

    column: Row
    """The column that assigns it to hosts."""
    record: str
    """The router, the router port or the HA chassis group, as ovn-nbctl accepts it."""
    was_up: bool


def without_host(gateways: Sequence[Gateway], wanted: Sequence[str], hosts: Sequence[Host]) -> Fault:
    """One fault for all gateways that are assigned to the `wanted` hosts. The fix is for the first one."""
    column, record, _ = gateways[0]
    others = sorted(host.name for host in hosts if runs_controller(host) and host.name not in wanted)
    other = _closest(others, wanted)
    subject = f"no host is the gateway of {column.name}: it is assigned to"
    if column.table == "Logical_Router":
        subject = f"gateway router {column.name} is assigned to host"
        fix = nbctl("set", "Logical_Router", record, "options:chassis=" + other)
    elif column.column == "ha_chassis_group":
        fix = nbctl("ha-chassis-group-add-chassis", record, other, "1")
    else:
        fix = nbctl("lrp-set-gateway-chassis", record, other)
    if len(gateways) > 1:
        subject = (
            f"no host is the gateway of {some_of([gateway.column.name for gateway in gateways])}: they are assigned to"
        )
    return unclaimed(subject, wanted, hosts, column=column, fix=fix, was_up=any(gateway.was_up for gateway in gateways))


def _closest(names: Sequence[str], wanted: Sequence[str]) -> str:
    """The host among `names` that may be meant by the `wanted` ones."""

    def likeness(name: str) -> float:
        return max((SequenceMatcher(None, name, each).ratio() for each in wanted), default=0)

    if not names:
        return Blank("HOST")
    return Guess(max(names, key=likeness), "HOST", "no row shows which host should be the gateway")


def half_claimed(router_port: str, unbound: str, host: Host) -> Fault:
    """The fault if a host has claimed the chassisredirect port of a router port, but not that of its peer on the
    switch.
    """
    sentence = (
        f"{host.title} is the gateway of {router_port}, but has not claimed {unbound}, so its switch cannot "
        "send to the router"
    )
    fix = command("pyovn", "doctor", host=host.title)
    return fault_of(Kind.UNCLAIMED_PORT, sentence, Row("Port_Binding", unbound, "chassis"), fix)


def not_claimed(router_port: str, unbound: str, hosts: Sequence[Host]) -> Fault:
    """The fault if none of a router port's registered gateway chassis, the preferred one first, has claimed its
    chassisredirect port.
    """
    names = some_of([host.title for host in hosts])
    sentence = (
        f"no host is the gateway of {router_port}: it is assigned to {names}, whose ovn-controller has not claimed it"
    )
    return fault_of(
        Kind.UNCLAIMED_PORT,
        sentence,
        Row("Port_Binding", unbound, "chassis"),
        command("pyovn", "doctor", host=hosts[0].title),
    )


def changed_hostname(wanted: str, hosts: Sequence[Host], requests: Mapping[str, int]) -> Fault | None:
    """The fault if exactly one host has the `wanted` name, but with or without a domain.

    `requests` counts the ports that request each name.
    """
    similar = [
        host for host in hosts if wanted.startswith(f"{host.hostname}.") or host.hostname.startswith(f"{wanted}.")
    ]
    if len(similar) != 1 or "," in wanted or is_registered([wanted], hosts):
        return None
    (host,) = similar
    if requests.get(host.hostname):
        # The fix would disconnect the ports that use the present name.
        return None
    sentence = (
        f"the hostname of {wanted} has changed to {host.hostname}, "
        f"which disconnects {counted(requests.get(wanted, 0), 'port')} with the old name in requested-chassis"
    )
    return fault_of(
        Kind.CHANGED_HOSTNAME, sentence, host.column("hostname"), setting_fix(host.machine, HostIds.hostname, wanted)
    )
