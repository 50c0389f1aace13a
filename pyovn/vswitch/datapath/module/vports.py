"""The ports of the kernel's datapath. Each has its own socket for upcalls, so that a flood on one port cannot crowd out
the others.

The module holds its own lock while it waits for the RTNL lock to create or delete a port, and changes to flows need the
module's lock. So these commands are sent only after the RTNL lock has been seen free.
"""

from __future__ import annotations

import errno
import os
from contextlib import closing, suppress
from dataclasses import dataclass

from pyovn.runtime.linux import links, netdev
from pyovn.runtime.linux.netdev import unless_missing
from pyovn.runtime.linux.netlink import CREATE, ECHO, EXCLUSIVE, Netlink, attribute
from pyovn.vswitch.datapath.module import uapi
from pyovn.vswitch.datapath.module.encoding import u32
from pyovn.vswitch.datapath.module.families import U32, Families, datapath_of, number_in, parsed
from pyovn.vswitch.datapath.module.uapi import Cmd, Vport
from pyovn.vswitch.datapath.module.upcalls import UpcallSocket
from pyovn.vswitch.model.port import Kind

_TUNNEL_MTU = 65000
_GENEVE_PORT = 5
_GENEVE_COLLECT_METADATA = 6
_GENEVE_UDP_ZERO_CSUM6_RX = 10
_VXLAN_LEARNING = 7
_VXLAN_PORT = 15
_VXLAN_UDP_ZERO_CSUM6_RX = 20
_VXLAN_COLLECT_METADATA = 25
_GRE_COLLECT_METADATA = 18


@dataclass(slots=True, eq=False)
class Port:
    """A port of the kernel's datapath (vport), with its upcall socket."""

    name: str
    number: int
    ifindex: int
    is_internal: bool
    upcalls: UpcallSocket
    awaits_guard: bool = False
    """Whether the device may have moved into a container unnoticed. Its frames then get no flows, so each is a miss,
    which the kernel finishes. That holds while an internal port is known as down, because a move sets it down.
    """


def _named(name: str) -> bytes:
    return attribute(Vport.NAME, os.fsencode(name) + b"\0")


def find(families: Families, name: str) -> dict[int, bytes] | None:
    """The attributes of the datapath's port with this name."""
    try:
        reply = families.request(families.vport, Cmd.GET, _named(name))
    except OSError:
        return None
    return parsed(reply) if datapath_of(reply) == families.ifindex else None


def attach(families: Families, name: str, pid: int, number: int, *, is_internal: bool) -> tuple[int, int]:
    """Take over an existing vport, or create one with this number.

    Returns the port number and ifindex, or raises `OSError`.
    """
    kind = uapi.VPORT_TYPE_INTERNAL if is_internal else uapi.VPORT_TYPE_NETDEV
    attrs = find(families, name)
    if attrs is not None and (number_in(attrs[Vport.TYPE]) != kind or not (is_internal or is_attached(families, name))):
        detach(families, number_in(attrs[Vport.PORT_NO]))
        attrs = None
    if attrs is None:
        netdev.wait_for_rtnl()
    body = _named(name) + u32(Vport.TYPE, kind) + u32(Vport.UPCALL_PID, pid)
    command, body = (Cmd.NEW, body + u32(Vport.PORT_NO, number)) if attrs is None else (Cmd.SET, body)
    attrs = parsed(families.request(families.vport, command, body, ECHO))
    return number_in(attrs[Vport.PORT_NO]), number_in(attrs[Vport.IFINDEX])


def is_attached(families: Families, name: str) -> bool:
    """Whether the device with this name belongs to the datapath.

    The vport alone does not show this, because it outlives a deleted or moved device for a moment.
    """
    with unless_missing(), closing(Netlink()) as netlink:
        return links.get(netlink, links.by_name(name)).attributes.get(links.IFLA_MASTER) == U32.pack(families.ifindex)
    return False


def detach(families: Families, number: int) -> None:
    """Delete a vport if it exists. For an internal port, this also deletes the device."""
    with suppress(OSError):
        netdev.wait_for_rtnl()
        families.request(families.vport, Cmd.DEL, u32(Vport.PORT_NO, number))


def make_tunnel_device(name: str, kind: Kind, udp_port: int) -> None:
    """Create a tunnel device in collect-metadata mode, as Open vSwitch does. Raises `OSError` if that fails."""
    port = udp_port.to_bytes(2, "big")
    kinds = {
        Kind.GENEVE: (b"geneve", {_GENEVE_PORT: port, _GENEVE_COLLECT_METADATA: b"", _GENEVE_UDP_ZERO_CSUM6_RX: b"\1"}),
        Kind.VXLAN: (
            b"vxlan",
            {
                _VXLAN_LEARNING: b"\0",
                _VXLAN_PORT: port,
                _VXLAN_COLLECT_METADATA: b"\1",
                _VXLAN_UDP_ZERO_CSUM6_RX: b"\1",
            },
        ),
        Kind.GRE: (b"gretap", {_GRE_COLLECT_METADATA: b""}),
        Kind.IP6GRE: (b"ip6gretap", {_GRE_COLLECT_METADATA: b""}),
    }
    if kind not in kinds:
        raise OSError(errno.EOPNOTSUPP, f"{kind.value} needs other_config:datapath-provider=python")
    driver, settings = kinds[kind]
    info = links.link_info(driver, b"".join(attribute(*each) for each in settings.items()))
    with closing(Netlink()) as netlink, suppress(FileExistsError):
        netlink.request(
            links.RTM_NEWLINK, links.by_name(name) + u32(links.IFLA_MTU, _TUNNEL_MTU) + info, CREATE | EXCLUSIVE
        )
    try:
        netdev.set_mtu(name, _TUNNEL_MTU)
        netdev.set_up(name)
    except netdev.NetdevError as error:
        raise OSError(errno.EIO, str(error)) from None


def delete_device(name: str) -> None:
    """Delete a tunnel or TAP device if it exists."""
    with closing(Netlink()) as netlink, suppress(OSError):
        netlink.request(links.RTM_DELLINK, links.by_name(name))
