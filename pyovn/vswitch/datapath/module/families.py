"""The generic netlink families of the openvswitch module, for one datapath."""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct

from pyovn.runtime.linux.genetlink import Channel, Request
from pyovn.runtime.linux.netlink import attributes
from pyovn.vswitch.datapath.module.uapi import Cmd

_HEAD, U32 = Struct("=BBxxi"), Struct("=I")
"""The message header (struct genlmsghdr followed by struct ovs_header), and a 32-bit attribute value."""


def number_in(data: bytes) -> int:
    """Decode the value of a 32-bit netlink attribute."""
    return int(U32.unpack(data)[0])


def parsed(reply: bytes) -> dict[int, bytes]:
    """The attributes of a reply."""
    return dict(attributes(reply[_HEAD.size :]))


def datapath_of(reply: bytes) -> int:
    """The ifindex of the datapath that a reply is about."""
    return int(_HEAD.unpack_from(reply)[2])


class Families:
    """The generic netlink families of the openvswitch module. Raises `OSError` if the kernel lacks the module."""

    def __init__(self) -> None:
        self.channel = Channel()
        self.ifindex = 0
        try:
            self.datapath, self.vport, self.flow, self.packet, self.meter = (
                self.channel.family(f"ovs_{name}") for name in ("datapath", "vport", "flow", "packet", "meter")
            )
        except OSError:
            self.channel.close()
            raise

    def header(self, family: int, command: int) -> bytes:
        """The start of a request's body, which its attributes follow."""
        return _HEAD.pack(command, 2 if family == self.datapath else 1, self.ifindex)

    def message(self, family: int, command: int, body: bytes, flags: int = 0) -> Request:
        """Build a request for `channel.send`."""
        return family, flags, self.header(family, command) + body

    def request(self, family: int, command: int, body: bytes, flags: int = 0) -> bytes:
        """Send a request and return its reply. Raises `OSError` if the kernel refuses."""
        return self.channel.request(*self.message(family, command, body, flags))

    def dump(self, family: int, body: bytes = b"") -> Iterator[dict[int, bytes]]:
        """Dump the attributes of each of the datapath's vports or flows, depending on `family`."""
        return map(parsed, self.channel.dump(family, self.message(family, Cmd.GET, body)[2]))
