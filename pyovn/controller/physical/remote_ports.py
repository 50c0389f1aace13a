"""Chooses the hosts and tunnels for packets to ports on other hosts.

If this host has several tunnel addresses, a packet leaves from the address that its input port requests; a register
carries the index of that address.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.ports import bound_encap
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.settings import encap_ips
from pyovn.controller.physical.tunnels import send_each, tunnel_to
from pyovn.openflow.action import Actions
from pyovn.query import Engine, query
from pyovn.schemas import sb


class RemoteBinding(NamedTuple):
    """A chassis of a port, and the tunnel endpoint requested there, if any."""

    chassis: str
    encap: str | None = None


@query
def bindings_of(db: Engine, ref: str) -> tuple[RemoteBinding, ...]:
    """The chassis to which a port is bound, with the main chassis first. There are several during a migration."""
    row = db.get(sb.PortBinding, ref)
    if row is None:
        return ()
    encaps = [encap for encap in (db.get(sb.Encap, ref) for ref in row.additional_encap) if encap]
    bindings = [RemoteBinding(row.chassis, row.encap)] if row.chassis else []
    for other in row.additional_chassis:
        chassis = db.get(sb.Chassis, other)
        if chassis is not None and other != row.chassis:
            endpoint = next((encap.uuid for encap in encaps if encap.chassis_name == chassis.name), None)
            bindings.append(RemoteBinding(other, endpoint))
    return tuple(bindings)


def remote_bindings(db: Engine, ref: str) -> tuple[RemoteBinding, ...]:
    """The chassis to which a port is bound, except this one."""
    return tuple(binding for binding in bindings_of(db, ref) if binding.chassis != chassis_ref(db))


@query
def encap_number(db: Engine, ref: str) -> int:
    """The index in `encap_ips` of the tunnel address from which a local port's packets leave."""
    encap_ref = bound_encap(db, ref)
    encap = db.get(sb.Encap, encap_ref) if encap_ref else None
    ips = encap_ips(db)
    return ips.index(encap.ip) if encap and encap.ip in ips else 0


def copies(db: Engine, bindings: tuple[RemoteBinding, ...], datapath: int, port: int) -> Iterator[tuple[int, Actions]]:
    """For each local tunnel address, its index in `encap_ips` and the actions that send to all `bindings` from it."""
    for number, ip in enumerate(encap_ips(db)):
        tunnels = [tunnel for binding in bindings if (tunnel := tunnel_to(db, binding.chassis, binding.encap, ip))]
        if tunnels:
            yield number, send_each(tunnels, datapath, port)
