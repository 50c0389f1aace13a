"""Parses the options of tunnel interfaces."""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import IPv4Address, IPv6Address, ip_address

from pyovn.schemas.vswitch_settings import InterfaceOptions
from pyovn.vswitch.model.port import Kind, TunnelConfig
from pyovn.vswitch.tunnel.encap import GENEVE_PORT, VXLAN_PORT
from pyovn.vswitch.tunnel.gre import GreConfig, gre_config

IPSEC_OPTIONS = frozenset((InterfaceOptions.psk, InterfaceOptions.remote_cert, InterfaceOptions.remote_name))
"""The options by which a tunnel asks for IPsec."""

_IPV6_ONLY = (Kind.IP6GRE, Kind.IP6ERSPAN)


def parse_tunnel(kind: Kind, options: Mapping[str, str]) -> TunnelConfig:
    """Parse a tunnel's options. Raises `ValueError` for an invalid option."""
    remote = _address(kind, options, InterfaceOptions.remote_ip)
    local = _address(kind, options, InterfaceOptions.local_ip)
    if remote is not None and not int(remote):
        raise ValueError(f"{kind.value} type requires valid 'remote_ip' argument")
    if remote is not None and local is None:
        raise ValueError("local_ip=flow needs remote_ip=flow")
    asks_for_ipsec = not IPSEC_OPTIONS.isdisjoint(options)
    if remote is None and asks_for_ipsec:
        raise ValueError("IPsec needs a fixed remote_ip")
    versions = {each.version for each in (remote, local) if each is not None and int(each)} or {
        6 if kind in _IPV6_ONLY else 4
    }
    if len(versions) > 1:
        raise ValueError(f"remote_ip={remote} and local_ip={local} are not of the same address family")
    csum = options[InterfaceOptions.csum] == "true" if InterfaceOptions.csum in options else None
    return TunnelConfig(
        _number(remote),
        _number(local),
        versions.pop(),
        _key(kind, options, InterfaceOptions.out_key),
        _key(kind, options, InterfaceOptions.in_key),
        0 if kind.is_gre else _udp_port(kind, options),
        _inherited(InterfaceOptions.tos(options), 0),
        _inherited(InterfaceOptions.ttl(options), 64),
        csum,
        options.get(InterfaceOptions.df_default) == "false",
        gre_config(kind.value, options) if kind.is_gre else GreConfig(),
        asks_for_ipsec,
        InterfaceOptions.key in options or InterfaceOptions.out_key in options,
    )


def _address(kind: Kind, options: Mapping[str, str], name: str) -> IPv4Address | IPv6Address | None:
    """Parse an endpoint option. 0.0.0.0 means any address, and None stands for `flow`."""
    text = options.get(name, "0.0.0.0")
    if text == "flow":
        return None
    try:
        address = ip_address(text)
    except ValueError:
        raise ValueError(f"{kind.value} type requires valid '{name}' argument") from None
    if address.is_multicast:
        raise ValueError(f"multicast {name}={text} not allowed")
    return address


def _number(address: IPv4Address | IPv6Address | None) -> int | None:
    return None if address is None else int(address)


def _key(kind: Kind, options: Mapping[str, str], name: str) -> int | None:
    """Parse `in_key` or `out_key`, falling back to `key`. None stands for `flow`."""
    name = name if name in options else "key"
    text = options.get(name, "0")
    if text == "flow":
        return None
    bits = 32 if kind.is_gre else 24
    return _whole(name, text, 1 << bits, f"is neither flow nor a number of at most {bits} bits")


def _udp_port(kind: Kind, options: Mapping[str, str]) -> int:
    standard = GENEVE_PORT if kind is Kind.GENEVE else VXLAN_PORT
    return (
        _whole(InterfaceOptions.dst_port, options.get(InterfaceOptions.dst_port, "0"), 1 << 16, "is no UDP port")
        or standard
    )


def _whole(name: str, text: str, limit: int, problem: str) -> int:
    try:
        number = int(text, 0)
    except ValueError:
        number = -1
    if not 0 <= number < limit:
        raise ValueError(f"{name}={text} {problem}")
    return number


def _inherited(text: str, default: int) -> int | None:
    """Parse a numeric option; None if the value is inherited from the inner packet."""
    if text == "inherit":
        return None
    try:
        return int(text, 0) or default
    except ValueError:
        return default
