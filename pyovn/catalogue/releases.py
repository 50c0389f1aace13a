"""Tells which releases of ovn-northd, ovn-controller and the southbound schema work together.

An ovn-controller understands the logical flows of older releases, but not those of newer ones, whose pipelines are
longer. So an upgrade replaces the hosts first, then the schemas, and then ovn-northd.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping
from enum import Enum
from typing import NamedTuple

from pyovn.catalogue.fix import Fix, command
from pyovn.catalogue.hosts import Host, has_dead_canary, runs_controller, title_of
from pyovn.core.listing import some_of
from pyovn.core.printable import printable
from pyovn.logical.version import INTERNAL_VERSION
from pyovn.ovsdb.operation import Mutate, Mutation, Operation, by_uuid
from pyovn.ovsdb.store import Store
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig, GlobalOptions
from pyovn.schemas.vswitch_settings import HostIds

_VERSION = re.compile(r"(\d{1,9})\.(\d{1,9})\.", re.ASCII)


class Release(NamedTuple):
    """A release of OVN, such as 24.03."""

    year: int
    month: int

    def __str__(self) -> str:
        return f"{self.year}.{self.month:02}"


OWN_RELEASE = Release._make(map(int, INTERNAL_VERSION.split(".")[:2]))
FILTERED_FLUSH = "3.3"
"""The first release of Open vSwitch that flushes connections by their marks and labels."""


class ReleaseRange(NamedTuple):
    """The releases of an upstream program with which a part of pyovn has been tested."""

    part: str
    peer: str
    oldest: str
    newest: str
    with_older: str = ""
    """The known consequence of an older release."""

    def problem_with(self, version: str) -> str:
        """The sentence for a version that is outside the range or unknown; otherwise empty."""
        tested = f"{self.part} is tested with {self.peer} {self.releases}"
        if _first_two_numbers(f"{version}.") is None:
            return f"{tested}, but the version here is unknown"
        problem = f"{tested}, but not with {version}"
        if is_older_version(version, self.oldest):
            return f"{problem}; {self.with_older}" if self.with_older else problem
        return problem if is_older_version(self.newest, version) else ""

    @property
    def releases(self) -> str:
        return self.oldest if self.oldest == self.newest else f"{self.oldest} to {self.newest}"


_OWN = str(OWN_RELEASE)
CONTROLLER_NORTHD = ReleaseRange(
    "pyovn's ovn-controller", "ovn-northd", "24.03", _OWN, "it logs a warning, and `pyovn doctor` reports a fault"
)
CONTROLLER_SWITCH = ReleaseRange(
    "pyovn's ovn-controller",
    "Open vSwitch",
    FILTERED_FLUSH,
    "3.7",
    "the connections of a removed UDP backend, ECMP next hop or persistent ACL are not flushed",
)
CONVERTED_DATABASES = ReleaseRange("the conversion", "databases of OVN", "23.03", _OWN)
REPLACED_OVN = ReleaseRange("`pyovn replace`", "installations of OVN", "23.03", _OWN)
REPLACED_SWITCH = ReleaseRange("`pyovn replace`", "installations of Open vSwitch", "3.1", "3.7")
TESTED = (
    ReleaseRange("the diagnosis", "databases of OVN", "22.03", _OWN),
    CONTROLLER_NORTHD,
    CONTROLLER_SWITCH,
    ReleaseRange("pyovn's ovn-northd", "ovn-controller", _OWN, _OWN, "it waits for hosts of 25.03 and earlier"),
    ReleaseRange("pyovn's ovn-northd", "southbound schemas of OVN", _OWN, _OWN, "it waits for the conversion"),
    ReleaseRange("pyovn's ovn-northd", "northbound schemas of OVN", "22.03", _OWN),
    ReleaseRange("pyovn's ovn-ic", "interconnection schemas of OVN", _OWN, _OWN, "it logs that its rows are refused"),
    REPLACED_OVN,
    REPLACED_SWITCH,
    CONVERTED_DATABASES,
)
"""The one table of tested releases. The checks of `pyovn replace` and the manual take their ranges from it."""

OLDEST_NORTHD = Release._make(map(int, CONTROLLER_NORTHD.oldest.split(".")))
"""The oldest ovn-northd under which pyovn's ovn-controller works. Upstream also supports an upgrade from one long-term
release to the next.
"""


def _first_two_numbers(version: str) -> tuple[int, int] | None:
    found = _VERSION.match(version)
    return (int(found[1]), int(found[2])) if found else None


def is_older_version(version: str, other: str) -> bool:
    """Compare the first two numbers of two versions. A text that is no version is neither older nor newer."""
    first, second = _first_two_numbers(f"{version}."), _first_two_numbers(f"{other}.")
    return first is not None and second is not None and first < second


def release_of(version: str) -> Release | None:
    """The release of a version such as `24.03.6-20.33.0-76.8`; None if the text is no version."""
    numbers = _first_two_numbers(version)
    return Release(*numbers) if numbers else None


def northd_release(roots: Iterable[sb.SBGlobal]) -> Release | None:
    """The release that has compiled the logical flows, from the rows of SB_Global. None for a new database."""
    return next((release_of(GlobalOptions.northd_internal_version(root.options)) for root in roots), None)


def unsupported_northd(northd: Release | None) -> str:
    """The sentence for an ovn-northd that is too old for pyovn's ovn-controller; otherwise empty."""
    if northd is None or northd >= OLDEST_NORTHD:
        return ""
    return (
        f"ovn-northd {northd} has compiled the logical flows, "
        f"but pyovn's ovn-controller supports only {OLDEST_NORTHD} and later"
    )


NORTHD_UPGRADE_FIX = command(
    "pyovn", "replace", "--check", advice="on the central node, to upgrade it; or put upstream's ovn-controller back"
)


def outdated_schema(version: str) -> str:
    """The sentence for a southbound schema that cannot hold the rows of pyovn's ovn-northd; otherwise empty."""
    if not is_older_version(version, sb.VERSION):
        return ""
    return f"the southbound database has the schema {version}, but the logical flows of {OWN_RELEASE} need {sb.VERSION}"


class ControllerAge(Enum):
    """The release of a chassis's ovn-controller, as far as its row shows it."""

    NONE = "no ovn-controller of this availability zone has written the row"
    TOO_OLD = "25.03 or earlier"
    UNKNOWN = "25.09, which is too old, or 26.03"
    CURRENT = "26.03 or later"


def controller_age(chassis: Host | sb.Chassis) -> ControllerAge:
    """Judge by the keys of `other_config`, because the row has no version.

    The keys of most features say nothing: they depend on the switch, or were backported to older releases. But an
    ovn-controller copies each setting that it knows to the row, even one that is not set, and removes other keys.
    Those before 23.06 keep other keys, but they overwrite pyovn's canary.
    """
    keys = chassis.other_config
    if not runs_controller(chassis) or HostIds.ovn_enable_lflow_cache not in keys:
        return ControllerAge.NONE
    if HostIds.ovn_evpn_local_ip not in keys or has_dead_canary(keys):
        return ControllerAge.TOO_OLD
    # The releases after 26.03 no longer announce `port-up-notif`.
    if ChassisConfig.is_pyovn(keys) or ChassisConfig.port_up_notif not in keys:
        return ControllerAge.CURRENT
    return ControllerAge.UNKNOWN


def hosts_of_age(age: ControllerAge, all_chassis: Iterable[Host | sb.Chassis]) -> list[str]:
    """The sorted titles of those hosts: the host name if that is unique, or else the chassis name."""
    hosts = list(all_chassis)
    uses = Counter(host.hostname for host in hosts)
    chosen = (host for host in hosts if controller_age(host) is age)
    return sorted(title_of(host) if uses[host.hostname] == 1 else host.name for host in chosen)


def pin_of(settings: Mapping[str, str]) -> str:
    """The key of a host's `external_ids` that pins it to its own version of ovn-northd; empty if there is none."""
    flag = HostIds.ovn_match_northd_version
    own = f"{flag}-{HostIds.system_id(settings)}"
    key = own if own in settings else flag
    return key if flag({flag: settings.get(key, "")}) else ""


def frozen_by_takeover(roots: Iterable[sb.SBGlobal], all_chassis: Iterable[Host | sb.Chassis]) -> str:
    """The sentence for pinned hosts, if pyovn's ovn-northd would change the version within its own release; else empty.

    Upstream's ovn-controller compares the whole version. No row shows whether a host is pinned.
    """
    version = next((GlobalOptions.northd_internal_version(root.options) for root in roots), "")
    if version == INTERNAL_VERSION or release_of(version) != OWN_RELEASE:
        return ""
    hosts = hosts_of_age(ControllerAge.UNKNOWN, all_chassis)
    if not hosts:
        return ""
    return printable(
        f"when pyovn's ovn-northd is active, it changes the version from {version} to {INTERNAL_VERSION}, so "
        f"upstream's ovn-controller on {some_of(hosts)} applies no more changes if "
        f"{HostIds.ovn_match_northd_version} is set there"
    )


UNPIN_ADVICE = (
    f"run `ovs-vsctl remove Open_vSwitch . external_ids {HostIds.ovn_match_northd_version}` on those hosts, "
    "or replace their ovn-controller"
)


def upgrade_in_copy(southbound: Store) -> list[Operation]:
    """The operations for a tool's copy of an older cloud, before pyovn's ovn-northd compiles it.

    The hosts suit the cloud's real flows, and must not seem too old for those of the copy.
    """
    if needs_current_controllers(northd_release(southbound.rows(sb.SBGlobal).values())):
        return []
    newer_keys = [
        Mutation("other_config", "insert", {str(HostIds.ovn_evpn_local_ip): ""}),
        Mutation("other_config", "delete", (str(ChassisConfig.has_canary),)),
    ]
    old = (row for row in southbound.rows(sb.Chassis).values() if controller_age(row) is ControllerAge.TOO_OLD)
    return [Mutate(sb.Chassis, by_uuid(row.uuid), newer_keys) for row in old]


def needs_current_controllers(northd: Release | None) -> bool:
    """Whether a controller that is `TOO_OLD` misreads the logical flows of this release."""
    return northd is not None and northd >= OWN_RELEASE


def outdated_controllers(hosts: str) -> str:
    """The sentence for hosts that are `TOO_OLD`."""
    return (
        f"ovn-controller on {hosts} is of OVN {ControllerAge.TOO_OLD.value}, "
        f"which is too old for the logical flows of {OWN_RELEASE}"
    )


def upgrade_fix(hosts: str) -> Fix:
    return command("pyovn", "replace", "ovn-controller", host=hosts, advice=f"or upgrade to upstream's {OWN_RELEASE}")
