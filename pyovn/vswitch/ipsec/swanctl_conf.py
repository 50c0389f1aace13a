"""The files for strongSwan's swanctl (swanctl.conf(5)).

Algorithms and selectors are those of Open vSwitch's monitor.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from hashlib import sha256

from pyovn.vswitch.ipsec.tunnels import UDP_PORTS, Credentials, Pem, Tunnel

PREFIX = "ovs-ipsec-"
"""The prefix of the generated file and connection names."""
IKE_PROPOSAL = "aes256gcm16-prfsha256-modp2048"
ESP_PROPOSAL = "aes256gcm16-modp2048"

type Section = dict[str, str | Section]

_MARK = re.compile(r"(0x[0-9a-f]{1,8}|\d{1,9})(/(0x[0-9a-f]{1,8}|\d{1,9}))?", re.ASCII | re.IGNORECASE)


@dataclass(slots=True)
class Configuration:
    """The files and connections that strongSwan should have."""

    files: dict[str, str] = field(default_factory=dict)
    """File contents by path, relative to swanctl's directory."""
    connections: dict[str, str] = field(default_factory=dict)
    """The name of each tunnel's connection, keyed by interface."""


def configuration(tunnels: Iterable[Tunnel], skb_mark: str = "") -> Configuration:
    """The strongSwan configuration for these tunnels. Tunnel packets with `skb_mark` are never sent unencrypted."""
    config = Configuration()
    connections = dict[str, "str | Section"]()
    secrets = dict[str, "str | Section"]()
    for tunnel in (tunnel for tunnel in tunnels if tunnel.remote_ip):
        # The name appears in logs, so hash the row's uuid into it: otherwise it could be used to test guesses of a
        # pre-shared key.
        name = config.connections[tunnel.row.name] = PREFIX + _digest(repr((tunnel.row.uuid, *tunnel[1:-1])))
        if tunnel.credentials is None:
            connections[name] = _blocked(name, tunnel)
            continue
        connections[name] = _encrypted(name, tunnel) | _authentication(
            tunnel.credentials, tunnel.remote_ip, config.files
        )
        if tunnel.credentials.psk:
            secrets[f"ike-{name}"] = {"id": tunnel.remote_ip, "secret": f"0x{tunnel.credentials.psk.encode().hex()}"}
    if is_mark(skb_mark):
        connections[f"{PREFIX}marked"] = _marked(skb_mark)
    lines = ("# Written by ovs-monitor-ipsec.", *_lines({"connections": connections, "secrets": secrets}))
    config.files[f"conf.d/{PREFIX}tunnels.conf"] = "".join(f"{line}\n" for line in lines)
    return config


def is_mark(text: str) -> bool:
    """Whether a text is VALUE[/MASK]."""
    return bool(_MARK.fullmatch(text))


def _selectors(udp_port: int) -> dict[str, tuple[str, str]]:
    """The local and remote traffic selectors (protocol and port) for incoming and outgoing tunnel packets."""
    return (
        {"in": (f"udp/{udp_port}", "udp"), "out": ("udp", f"udp/{udp_port}")} if udp_port else {"gre": ("gre", "gre")}
    )


def _encrypted(name: str, tunnel: Tunnel) -> Section:
    shared: Section = {"mode": "transport", "start_action": "trap", "esp_proposals": ESP_PROPOSAL}
    children: Section = {
        f"{name}-{way}": {"local_ts": f"dynamic[{near}]", "remote_ts": f"dynamic[{far}]", **shared}
        for way, (near, far) in _selectors(tunnel.udp_port).items()
    }
    return {
        "version": "2",
        "local_addrs": tunnel.local_ip or "%any",
        "remote_addrs": tunnel.remote_ip,
        "proposals": IKE_PROPOSAL,
        "keyingtries": "0",
        "encap": "yes" if tunnel.in_udp else "no",
        "children": children,
    }


def _blocked(name: str, tunnel: Tunnel) -> Section:
    here = tunnel.local_ip or ("::/0" if ":" in tunnel.remote_ip else "0.0.0.0/0")
    ways = _selectors(tunnel.udp_port).items()
    there = tunnel.remote_ip
    return _dropped(
        {f"{name}-{way}": {"local_ts": f"{here}[{near}]", "remote_ts": f"{there}[{far}]"} for way, (near, far) in ways}
    )


def _marked(mark: str) -> Section:
    """Policies that drop unencrypted tunnel packets with this mark.

    The policies of encrypted tunnels are narrower, and so take precedence.
    """
    kinds = {"gre": ("gre", "gre")} | {kind: _selectors(port)["out"] for kind, port in UDP_PORTS.items()}
    selectors: dict[str, Section] = {
        f"{PREFIX}marked-{kind}": {
            "local_ts": f"0.0.0.0/0[{near}],::/0[{near}]",
            "remote_ts": f"0.0.0.0/0[{far}],::/0[{far}]",
        }
        for kind, (near, far) in kinds.items()
    }
    return _dropped({name: child | {"mark_in": mark, "mark_out": mark} for name, child in selectors.items()})


def _dropped(children: Mapping[str, Section]) -> Section:
    """A connection that only installs drop policies.

    Its loopback remote address prevents it from being selected for a real peer.
    """
    drop: Section = {"mode": "drop", "start_action": "trap"}
    return {"remote_addrs": "127.0.0.1", "children": {name: child | drop for name, child in children.items()}}


def _authentication(credentials: Credentials, remote_ip: str, files: dict[str, str]) -> Section:
    def copy(directory: str, pem: Pem | None) -> str:
        """Copy a key or certificate into swanctl's directory, because AppArmor often confines strongSwan to it."""
        assert pem is not None
        name = f"{PREFIX}{_digest(pem.text)}.pem"
        files[f"{directory}/{name}"] = pem.text
        return name

    if credentials.certificate is None:
        return {"local": {"auth": "psk"}, "remote": {"auth": "psk", "id": remote_ip}}
    copy("private", credentials.private_key)
    local: Section = {
        "auth": "pubkey",
        "id": f"@{credentials.certificate.name}",
        "certs": copy("x509", credentials.certificate),
    }
    remote: Section = {"auth": "pubkey", "id": f"@{credentials.remote_name}"}
    if credentials.remote_cert is not None:
        remote["certs"] = copy("x509", credentials.remote_cert)
    else:
        remote["cacerts"] = copy("x509ca", credentials.ca_cert)
    return {"local": local, "remote": remote}


def _digest(text: str) -> str:
    return sha256(text.encode()).hexdigest()[:12]


def _lines(section: Section, indent: str = "") -> Iterator[str]:
    for key, value in section.items():
        if isinstance(value, str):
            yield f"{indent}{key} = {value}"
        else:
            yield from (f"{indent}{key} {{", *_lines(value, f"{indent}    "), f"{indent}}}")
