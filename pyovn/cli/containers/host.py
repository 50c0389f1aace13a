"""The interface to the host that attaching a container needs: its databases, its daemons, and network namespaces."""

from __future__ import annotations

from _blake2 import blake2s

from pyovn.core.value import Value
from pyovn.packet.address import format_mac, parse_mac

MAX_NAME_BYTES = 15
"""The longest name that Linux allows for a network device."""
MIN_MTU = 68
ETHERNET_MTU = 1500
MAX_MTU = 65535
MIN_IPV6_MTU = 1280
EVERYWHERE = {4: "0.0.0.0/0", 6: "::/0"}
"""The destination of a default route, by IP version."""
_GROUP_BIT = 1 << 40


class Link(Value, frozen=True):
    mac: str
    mtu: int
    is_up: bool


class Route(Value, frozen=True):
    """A route to a network such as `0.0.0.0/0`. `gateway` is empty if the network is directly connected."""

    destination: str
    gateway: str


TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from contextlib import AbstractContextManager
    from typing import Protocol

    from pyovn.cli.client import Client, Target

    class Namespace(Protocol):
        """A network namespace. Addresses have a prefix length. A request that the kernel refuses raises `OSError`."""

        def link(self, name: str, /) -> Link | None:
            """The device with this name, or None."""

        def addresses(self, name: str, /) -> Sequence[str]:
            """The addresses of a device."""

        def routes(self, name: str, /) -> Sequence[Route]:
            """The unicast routes through this device, in any routing table."""

        def mtu_at(self, address: str, /) -> int | None:
            """The MTU of the device that has this address (given without prefix length); None if no device has it."""

        def add_veth(self, name: str, peer: str, there: str, mtu: int, mac: str = "", /) -> None:
            """Create a veth pair atomically. `name` is in this namespace and up. `peer` is down, in the namespace whose
            file is `there` (by default this one), and has the Ethernet address `mac` (by default a random one).
            """

        def delete(self, name: str, /) -> None:
            """Delete a device, if it exists, and its peer."""

        def silence(self, name: str, /) -> None:
            """Disable router solicitations and duplicate address detection on a device, if the kernel allows it."""

        def set_up(self, name: str, mac: str, /) -> None:
            """Give a device an Ethernet address, unless that is empty, and set it up."""

        def add_address(self, name: str, address: str, /) -> None:
            """Add an address that is usable immediately, without duplicate address detection."""

        def add_route(self, name: str, route: Route, /) -> None:
            """Add a route; raises `FileExistsError` if there is already a route to its destination."""

    class Host(Protocol):
        """The machine on which the container runs."""

        def connect(self, target: Target, /) -> Client:
            """A session with a database; raises `Unreachable`."""

        def namespace(self, file: str = "", /) -> Namespace:
            """The network namespace at path `file`, by default the host's. Raises `OSError` if `file` is given and is
            not a network namespace, or is the host's own namespace.
            """

        def ask(self, daemon: str, command: str, /) -> str | None:
            """The reply of a daemon to a unixctl command; None if the daemon is not running, hangs, or lacks the
            command.
            """

        def lock(self) -> AbstractContextManager[object]:
            """Hold a host-wide lock for the duration of the `with` block. The lock is released if this process dies."""

        def limit(self, seconds: float, /) -> None:
            """Set a deadline after which any wait raises `TimedOut`. It replaces an earlier deadline."""


def digest(*words: str) -> str:
    """A hash of these strings as twelve hexadecimal digits. Names derived from it can be recomputed, so they need not
    be stored.
    """
    return blake2s("\0".join(words).encode(errors="surrogateescape"), digest_size=6).hexdigest()


def derived_mac(*words: str) -> str:
    """A locally administered Ethernet address derived from a hash of these strings."""
    return format_mac(0x02 << 40 | int(digest(*words)[:10], 16))


def is_device_name(name: str) -> bool:
    """Whether Linux accepts this as a device name without altering it."""
    has_bad_character = any(
        character in "/:%" or character.isspace() or not character.isprintable() for character in name
    )
    return not has_bad_character and 0 < len(name.encode()) <= MAX_NAME_BYTES and name not in (".", "..")


def device_mac(text: str) -> str:
    """An Ethernet address as Linux and OVN print it; `ValueError` if a device cannot have it."""
    mac = parse_mac(text)
    if not mac or mac & _GROUP_BIT:
        raise ValueError(f"{text!r} is not a valid unicast Ethernet address")
    return format_mac(mac)
