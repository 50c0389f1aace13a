"""Retries postponed claims of virtual ports.

A VM may have given up the address again while its claim waited, without sending any packet. So the claim is not simply
repeated: the VM gets an ARP request or neighbor solicitation for the address, and its reply counts as a new claim.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.addresses import ip_number
from pyovn.controller.binding.ports import has_port, is_here
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.network import network_option
from pyovn.controller.pinctrl.learning import LIMIT, VportClaim, port_by_key
from pyovn.controller.pinctrl.neighbors import ask
from pyovn.controller.pinctrl.request import leave
from pyovn.core.machine import NEVER
from pyovn.openflow.message import PacketOut
from pyovn.packet.address import link_local, parse_mac
from pyovn.query import Engine
from pyovn.schemas.nb_settings import GlobalOptions, SwitchPortOptions

TRIES, INTERVAL_S = 3, 1.0
"""The number of requests without a reply after which a claim is dropped, and the time between them."""


class PostponedClaims:
    """The claims that wait for the end of their port's backoff."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._now = 0.0
        self._waiting: dict[VportClaim, tuple[float, int]] = {}
        """For each claim, the time of the next probe and the number of probes left."""

    def add(self, claim: VportClaim, wait_s: float) -> None:
        """Schedule a probe of the claiming VM, `wait_s` seconds after the latest tick."""
        if claim in self._waiting or len(self._waiting) < LIMIT:
            self._waiting[claim] = self._now + wait_s, TRIES

    def tick(self, now: float) -> Iterator[PacketOut]:
        """The requests that are due."""
        self._now = now
        for claim in [claim for claim, (at, _) in self._waiting.items() if at <= now]:
            _, left = self._waiting.pop(claim)
            if (request := _request(self._db, claim)) is not None:
                if left > 1:
                    self._waiting[claim] = now + INTERVAL_S, left - 1
                yield request

    def due(self) -> float:
        return min((at for at, _ in self._waiting.values()), default=NEVER)


def _request(db: Engine, claim: VportClaim) -> PacketOut | None:
    """An ARP or ND request for the virtual IP, sent only to the claiming VM.

    None if that VM already owns the virtual port, or has left this host.
    """
    port = port_by_key(db, claim.datapath, claim.port)
    parent = port_by_key(db, claim.datapath, claim.parent)
    if port is None or parent is None or not is_here(db, parent.uuid):
        return None
    # Send from the service monitor's MAC address, because ACLs always allow it.
    mac = parse_mac(network_option(db, GlobalOptions.svc_monitor_mac) or "")
    address = ip_number(SwitchPortOptions.virtual_ip(port.options))
    if (
        mac is None
        or address is None
        or (has_port(port, chassis_ref(db) or "") and port.virtual_parent == parent.logical_port)
    ):
        return None
    # Use 0.0.0.0 as the ARP sender address, so that the VM learns nothing from the probe (RFC 5227 2.1.1).
    source = (4, 0) if address[0] == 4 else (6, link_local(mac))
    return leave(ask(mac, source, address), claim.datapath, claim.parent)
