"""The features that chassis report in `other_config`.

During an upgrade, ovn-northd uses only features that every `ovn-controller` supports.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.logical.features import FLUSH_LABELS as FLUSH_LABELS
from pyovn.logical.features import SAMPLE_REGISTERS as SAMPLE_REGISTERS
from pyovn.northd.global_options import is_on
from pyovn.northd.settings import flag
from pyovn.query import Engine, index, query
from pyovn.schemas.nb_settings import GlobalOptions
from pyovn.schemas.sb import Chassis
from pyovn.schemas.sb_settings import ChassisConfig

GROUP_OF_SWITCHES = "ls-dpg-column"
"""The chassis reads a load balancer's switches from `ls_datapath_group`."""

STATE_SAVED = "ct-state-save"
"""The chassis supports `ct_state_save()`."""

COMMIT_NAT_V2 = "ct-commit-nat-v2"
"""The chassis supports `ct_commit_nat` with a conntrack zone (`snat` or `dnat`)."""

COMMIT_TO_ZONE = "ct-commit-to-zone"
"""The chassis supports `ct_commit_to_zone`."""

NEXT_ZONE = "ct-next-zone"
"""The chassis supports `ct_next` with a conntrack zone."""

MAC_STAMPED = "mac-binding-timestamp"
"""The chassis maintains time stamps of MAC_Binding rows."""

FDB_STAMPED = "fdb-timestamp"
"""The chassis maintains time stamps of FDB rows."""

INNER_SOURCE = "icmp4-inner-ip4-src"
"""The chassis supports `icmp4.inner_ip4.src`. Upstream OVN 26.03 lacks this feature."""

FEATURES = {
    "mac_binding_timestamp": MAC_STAMPED,
    "fdb_timestamp": FDB_STAMPED,
    "ls_dpg_column": GROUP_OF_SWITCHES,
    "ct_commit_nat_v2": COMMIT_NAT_V2,
    "ct_commit_to_zone": COMMIT_TO_ZONE,
    "sample_with_reg": SAMPLE_REGISTERS,
    "ct_next_zone": NEXT_ZONE,
    "ct_label_flush": FLUSH_LABELS,
    "ct_state_save": STATE_SAVED,
}
"""The `other_config` key of each feature of OVN 26.03, by the name that `debug/chassis-features-list` prints."""


def _announced(db: Engine, ref: str) -> Iterator[tuple[tuple[str, bool], bool]]:
    row = db.get(Chassis, ref)
    if row is None or ChassisConfig.is_remote(row.other_config):
        return
    for feature in (*FEATURES.values(), INNER_SOURCE):
        yield (feature, flag(row.other_config, feature)), True


_ANNOUNCED = index((Chassis, _announced))
"""Chassis by (feature, whether the chassis has it)."""


@query
def everywhere(db: Engine, feature: str) -> bool:
    """Whether all chassis support a feature.

    Also true if there are no chassis, or if `ignore_chassis_features` is set.
    """
    return is_on(db, GlobalOptions.ignore_chassis_features) or not _ANNOUNCED(db, (feature, False))


@query
def announced_by_all(db: Engine, feature: str) -> bool:
    """Whether at least one chassis exists, and all have the feature."""
    return bool(_ANNOUNCED(db, (feature, True))) and not _ANNOUNCED(db, (feature, False))


def shown(db: Engine) -> str:
    """The output of `debug/chassis-features-list`: each feature, and whether it is in use."""
    return "".join(f"{name}: {str(everywhere(db, feature)).lower()}\n" for name, feature in FEATURES.items())
