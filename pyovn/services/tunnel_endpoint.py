"""`ovn-ctl join`: checks its remote and tunnel options, and chooses the host's tunnel endpoint."""

from __future__ import annotations

import socket

from pyovn.core.remote import RemoteError, parse_remote
from pyovn.packet.address_list import is_loopback, is_unicast, parse_ip
from pyovn.services.commands import ServiceError

LOOPBACK = "127.0.0.1"
ANY_OTHER_HOSTS = ("198.51.100.1", "2001:db8::1")
"""Addresses reserved for documentation. No specific route matches them, so a route look-up finds the default route of
each IP version.
"""


def check_options(remotes: str, addresses: str, types: str) -> None:
    """Refuse values with which the host could not join. Each is a list separated by commas, and may be empty."""
    for remote in _listed(remotes):
        if not _is_remote(remote):
            raise ServiceError(
                f"{remote} is not a remote such as tcp:IP:PORT, ssl:IP:PORT, ssl:[IPV6]:PORT or unix:FILE"
            )
    for address in _listed(addresses):
        if "/" in address or parse_ip(address) is None:
            raise ServiceError(f"--encap-ip: {address} is not an IP address")
        if not is_unicast(address):
            raise ServiceError(f"--encap-ip: {address} is not a unicast address")
    for kind in _listed(types):
        if kind not in ("geneve", "vxlan"):
            raise ServiceError(f"--encap-type: {kind} is neither geneve nor vxlan")


def _is_remote(text: str) -> bool:
    """Whether `text` is a remote to connect to, or the cluster id in a list of remotes."""
    try:
        return bool(text.removeprefix("cid:")) if text.startswith("cid:") else not parse_remote(text).passive
    except RemoteError:
        return False


def check_own(addresses: str) -> None:
    """Refuse tunnel endpoints that are not addresses of this host, because it could not send from them."""
    for address in _listed(addresses):
        if not is_own(address):
            raise ServiceError(f"this host is unusable: the tunnel endpoint {address} is not one of its addresses")


def is_own(address: str) -> bool:
    """Whether an IP address is one of this host's."""
    if is_loopback(address):
        return True
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.bind((address, 0))
    except OSError:
        return False
    return True


def _listed(text: str) -> list[str]:
    return text.replace(",", " ").split()


def source_address(host: str) -> str:
    """The source address that this host would use to send to `host`."""
    try:
        with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_DGRAM) as probe:
            # Connecting a UDP socket sends nothing.
            probe.connect((host, 9))
            return str(probe.getsockname()[0])
    except OSError as error:
        raise ServiceError(f"{host}: {error.strerror}") from None


def default_address() -> str:
    """This host's source address on its default route; empty without one."""
    for host in ANY_OTHER_HOSTS:
        try:
            address = source_address(host)
        except ServiceError:
            continue
        if not address.startswith("fe80:"):
            return address
    return ""


def choose_endpoint(remotes: str, stored_remotes: str = "", stored_endpoint: str = "") -> str:
    """Choose the tunnel endpoint.

    The stored endpoint stays, because tunnels may have a network of their own. It is replaced only if the host moves to
    other remotes, and the endpoint is the loopback address or no longer one of the host's. A new endpoint is the source
    address with which this host reaches the southbound database. If the database is on this machine, it is the source
    address of the default route or, without one, the loopback address.
    """
    is_usable = stored_endpoint != LOOPBACK and all(map(is_own, _listed(stored_endpoint)))
    if stored_endpoint and (is_usable or stored_remotes in ("", remotes)):
        return stored_endpoint
    for host in hosts_in(remotes, "tcp", "ssl"):
        if not is_loopback(address := source_address(host)):
            return address
    return default_address() or LOOPBACK


def hosts_in(remotes: str, *kinds: str) -> list[str]:
    """The addresses or host names in the remotes of these kinds."""
    targets = (target for kind, _, target in (remote.partition(":") for remote in _listed(remotes)) if kind in kinds)
    return [target[1:].partition("]")[0] if target.startswith("[") else target.partition(":")[0] for target in targets]
