"""pyovn's switch blocks a tunnel that asks for IPsec and is not encrypted, whereas upstream's sends plain text."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import ip_address

from pyovn.core.listing import some_of
from pyovn.replacement.installation import Installation
from pyovn.replacement.results import Concern, StandingObstacle
from pyovn.schemas import vswitch
from pyovn.schemas.vswitch_settings import InterfaceOptions
from pyovn.vswitch.tunnel.options import IPSEC_OPTIONS


def unencrypted_tunnels(installation: Installation) -> Iterator[Concern]:
    """Find the tunnels that ask for IPsec, but carry plain text, because no policy covers their peer."""
    node = installation.host
    interfaces = node.rows(vswitch.Interface, "name options")
    tunnels = [row for row in interfaces if not IPSEC_OPTIONS.isdisjoint(row.options)]
    if not tunnels:
        return
    policies = node.output("ip", "xfrm", "policy", "list", "dir", "out")
    peers = {_canonical(text) for text in re.findall(r"^src \S+ dst ([^/]+)/", policies, re.MULTILINE)}
    plain = sorted(row.name for row in tunnels if _canonical(InterfaceOptions.remote_ip(row.options)) not in peers)
    if plain:
        problem = f"IPsec is configured but not in effect, so pyovn's switch would block {some_of(plain)}"
        advice = "make IPsec work on all hosts, or turn it off with `ovn-nbctl set NB_Global . ipsec=false`"
        yield StandingObstacle(problem, advice)


def _canonical(address: str) -> str:
    with suppress(ValueError):
        return str(ip_address(address))
    return address
