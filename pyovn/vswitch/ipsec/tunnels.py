"""The tunnels that ask for IPsec, and how their ends authenticate (ovs-vswitchd.conf.db(5), Tunnel Options: IPsec)."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from ipaddress import ip_address
from typing import NamedTuple

from pyovn.schemas.vswitch import Interface
from pyovn.schemas.vswitch_settings import InterfaceOptions, SwitchSettings

UDP_PORTS = {"geneve": 6081, "vxlan": 4789}
GRE_TYPES = ("gre", "ip6gre", "erspan", "ip6erspan")
IN_UDP = (InterfaceOptions.ipsec_encapsulation, InterfaceOptions.ipsec_forceencaps)

_KEYS = (InterfaceOptions.psk, InterfaceOptions.remote_cert, InterfaceOptions.remote_name)
_HOST_NAME = re.compile(r"\w[\w.-]*", re.ASCII)


class Pem(NamedTuple):
    """The PEM text of a key or certificate and, for a certificate, its subject's name."""

    text: str
    name: str = ""


class Credentials(NamedTuple):
    """A pre-shared key; or this host's key and certificate, the peer's name, and its certificate or that of its
    authority.
    """

    psk: str = ""
    private_key: Pem | None = None
    certificate: Pem | None = None
    remote_name: str = ""
    remote_cert: Pem | None = None
    ca_cert: Pem | None = None


class Tunnel(NamedTuple):
    """A tunnel that asks for IPsec. An address is empty if it is not known."""

    row: Interface
    local_ip: str
    remote_ip: str
    udp_port: int
    """The tunnel's destination UDP port; 0 for GRE."""
    in_udp: bool
    credentials: Credentials | None = None
    problem: str = ""
    """The configuration error that explains why the tunnel has no credentials, or an empty string."""


def tunnel_of(row: Interface, other_config: Mapping[str, str], read: Callable[[str], Pem]) -> Tunnel | None:
    """Parse an interface's IPsec settings; None if it does not request IPsec.

    `read` loads a PEM file, or raises `ValueError`.
    """
    options = row.options
    if row.type not in (*UDP_PORTS, *GRE_TYPES) or options.keys().isdisjoint(_KEYS):
        return None
    port = 0 if row.type in GRE_TYPES else InterfaceOptions.dst_port(options) or UDP_PORTS[row.type]
    local = _address(InterfaceOptions.local_ip(options))
    remote = _address(InterfaceOptions.remote_ip(options))
    tunnel = Tunnel(
        row,
        local if (":" in local) == (":" in remote) else "",
        remote,
        port,
        any(options.get(key) == "yes" for key in IN_UDP),
    )
    if not remote:
        return tunnel._replace(problem="'remote_ip' is not an address")
    try:
        return tunnel._replace(credentials=_credentials(options, other_config, read))
    except ValueError as problem:
        return tunnel._replace(problem=str(problem))


def _address(text: str) -> str:
    try:
        address = ip_address(text.partition("%")[0])
    except ValueError:
        return ""
    return "" if address.is_unspecified else str(address)


def _credentials(
    options: Mapping[str, str], other_config: Mapping[str, str], read: Callable[[str], Pem]
) -> Credentials:
    psk, remote_cert, remote_name = (key(options) for key in _KEYS)
    if bool(psk) == bool(remote_cert or remote_name):
        raise ValueError("it needs either 'psk', or 'remote_cert' or 'remote_name'")
    if psk:
        return Credentials(psk)

    def own(key: str) -> Pem:
        if not other_config.get(key):
            raise ValueError(f"Open_vSwitch.other_config has no '{key}'")
        return read(other_config[key])

    certificate = own(SwitchSettings.certificate)
    theirs = read(remote_cert) if remote_cert else None
    remote_name = theirs.name if theirs else remote_name
    for what, name in (("the name in 'certificate'", certificate.name), ("the peer's name", remote_name)):
        # Accept only host names, because strongSwan treats some other strings as patterns that match every peer.
        if not _HOST_NAME.fullmatch(name):
            raise ValueError(f"{what}, {name!r}, is not a host name")
    return Credentials(
        "",
        own(SwitchSettings.private_key),
        certificate,
        remote_name,
        theirs,
        None if theirs else own(SwitchSettings.ca_cert),
    )
