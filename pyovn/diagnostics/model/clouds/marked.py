"""A cloud that has no adapter, but marks its rows in `external_ids`. It gets advice, and no commands."""

from __future__ import annotations

import re

from pyovn.diagnostics.model.clouds.cloud import Cloud, Ids

_NAMING_KEYS = ("vendor", "managed-by", "managed_by")
"""The keys whose value names the software that has made a row."""
_TITLES = {"kube-ovn": "Kube-OVN", "ovirt": "oVirt", "cloudstack": "CloudStack"}
_PREFIX = re.compile(r"(ovirt|cloudstack)_|([a-z][\w.-]*)[:/].")
"""Matches a key that begins with the name or the domain of some software."""
_NO_CLOUDS = ("neutron", "ovn", "pyovn")
"""Any software may set Neutron's keys for names, because OVN's tools display them."""


class Marked(Cloud):
    names_rules = False

    def __init__(self, mark: str) -> None:
        self.title = _TITLES.get(mark, mark)

    def owns(self, name: str, ids: Ids) -> bool:
        other = marked_by(ids)
        return other is not None and other.title == self.title

    def reaction(self) -> str:
        return "a change made only in OVN may be reverted or overlooked"


def marked_by(ids: Ids) -> Marked | None:
    """The software that has marked a row."""
    for key in _NAMING_KEYS:
        if ids.get(key):
            return Marked(ids[key])
    for key in ids:
        if (found := _PREFIX.match(key)) and (mark := found[1] or found[2]) not in _NO_CLOUDS:
            return Marked(mark)
    return None
