"""Finds the cards that lead to a Linux bridge whose NICs have all lost their carrier.

Incus and LXD connect OVN's bridge to a Linux bridge by a veth. That veth keeps its carrier when the cable is pulled:

    provider bridge ── veth ── Linux bridge ── NIC
                                     └──────── veths and taps of guests, which do not count
"""

from __future__ import annotations

import os
from collections.abc import Collection, Sequence

from pyovn.controller.gateway.uplinks import DeadBridge
from pyovn.runtime.linux import links
from pyovn.runtime.linux.links import Link
from pyovn.runtime.linux.netlink import DUMP, LINKS, Netlink, Watch

GUEST_KINDS = (b"veth", b"tun")


def _name(link: Link) -> str:
    return os.fsdecode(link.attributes[links.IFLA_IFNAME].rstrip(b"\0"))


def _kind(link: Link) -> bytes:
    return link.info.get(links.IFLA_INFO_KIND, b"").rstrip(b"\0")


def _master(link: Link) -> int | None:
    return link.number(links.IFLA_MASTER) if links.IFLA_MASTER in link.attributes else None


def _bridge_behind(card: Link, by_index: dict[int, Link]) -> Link | None:
    """The Linux bridge that a card is, or that the other end of its veth is plugged into."""
    device: Link | None = card
    if _kind(card) == b"veth" and links.IFLA_LINK_NETNSID not in card.attributes:
        peer = by_index.get(card.number(links.IFLA_LINK))
        device = by_index.get(_master(peer) or 0) if peer else None
    return device if device is not None and _kind(device) == b"bridge" else None


def dead_bridges(devices: Sequence[Link], cards: Collection[str]) -> dict[str, DeadBridge]:
    """A Linux bridge without any NIC is not dead, because the host may route for it."""
    by_index = {link.ifindex: link for link in devices}
    found = {}
    for card in devices:
        bridge = _bridge_behind(card, by_index) if _name(card) in cards else None
        if bridge is None:
            continue
        nics = [link for link in devices if _master(link) == bridge.ifindex and _kind(link) not in GUEST_KINDS]
        if nics and not any(nic.flags & links.IFF_RUNNING for nic in nics):
            found[_name(card)] = DeadBridge(min(map(_name, nics)))
    return found


class LinuxBridges:
    """Reads the devices again when a card or a NIC changes. Guests that come and go cost no dump."""

    def __init__(self) -> None:
        self._watch = Watch(LINKS)
        self._netlink = Netlink()
        self._cards: set[str] = set()
        self._involved: set[int] = set()
        """The indexes of the cards, and of the other ends of their veths."""
        self._dead: dict[str, DeadBridge] = {}

    def fileno(self) -> int:
        return self._watch.fileno()

    def follow(self, wanted: Collection[str]) -> dict[str, DeadBridge | None] | None:
        has_news = self._has_news()
        if not has_news and set(wanted) == self._cards:
            return None
        self._cards = set(wanted)
        devices = [
            links.parse(reply.body) for reply in self._netlink.request(links.RTM_GETLINK, links.by_index(), DUMP)
        ]
        veths = [link for link in devices if _name(link) in self._cards and _kind(link) == b"veth"]
        self._involved = {index for link in veths for index in (link.ifindex, link.number(links.IFLA_LINK))}

        earlier = self._dead
        self._dead = dead_bridges(devices, self._cards)
        cards = earlier.keys() | self._dead.keys()
        return {card: self._dead.get(card) for card in cards if earlier.get(card) != self._dead.get(card)}

    def _has_news(self) -> bool:
        news = self._watch.news()
        if news is None:
            return True
        # A bridge repeats the news about its ports in messages of its own family, which lack the kind.
        changed = [link for link in (links.parse(reply.body) for reply in news) if link.family == 0]
        return any(self._matters(link) for link in changed)

    def _matters(self, link: Link) -> bool:
        return _kind(link) not in GUEST_KINDS or link.ifindex in self._involved or _name(link) in self._cards

    def close(self) -> None:
        self._watch.close()
        self._netlink.close()
