"""The columns that carry `nb_cfg` to a host, and the host's acknowledgment back.

Every `ovn-nbctl --wait` of any tenant changes them on all hosts, and no flow depends on them. So their changes are kept
from the query engines, whose rows have outdated values in these columns. The current values are in the stores.
"""

from __future__ import annotations

from pyovn.controller.host.chassis import acknowledge, private_ref, set_keys
from pyovn.controller.host.settings import integration_bridge
from pyovn.controller.network import is_enabled
from pyovn.ovsdb.change import Change, changed_columns
from pyovn.ovsdb.operation import Operation
from pyovn.ovsdb.row import Ref
from pyovn.ovsdb.store import Store
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import GlobalOptions
from pyovn.schemas.vswitch_settings import BridgeIds

TABLES = frozenset((sb.SBGlobal, sb.ChassisPrivate, vswitch.Bridge))
COLUMNS = frozenset(("nb_cfg", "nb_cfg_timestamp"))
BRIDGE_KEYS = frozenset((BridgeIds.ovn_nb_cfg, BridgeIds.ovn_nb_cfg_ts))


def without_sequence_numbers(changes: list[Change]) -> list[Change]:
    """The changes that alter more than sequence numbers and their time stamps."""
    return changes and [change for change in changes if change.table not in TABLES or not _is_only_counting(change)]


def _is_only_counting(change: Change) -> bool:
    old = change.old
    new = change.new
    columns = changed_columns(change)
    if isinstance(old, vswitch.Bridge) and isinstance(new, vswitch.Bridge) and columns == ("external_ids",):
        return BRIDGE_KEYS.issuperset(dict(old.external_ids.items() ^ new.external_ids.items()))
    return COLUMNS.issuperset(columns)


def southbound_report(db: Engine, store: Store, nb_cfg: int, at_ms: int) -> list[Operation]:
    """The update of `nb_cfg` in Chassis_Private; none if `enable_chassis_nb_cfg_update` is off, as in very large
    networks.
    """
    row = store.rows(sb.ChassisPrivate).get(Ref(private_ref(db) or ""))
    if (
        row is None
        or nb_cfg <= 0
        or row.nb_cfg == nb_cfg
        or not is_enabled(db, GlobalOptions.enable_chassis_nb_cfg_update)
    ):
        return []
    return [acknowledge(row, nb_cfg, at_ms)]


def bridge_report(db: Engine, store: Store, nb_cfg: int, at_ms: int) -> list[Operation]:
    """The update of `nb_cfg` in the integration bridge's `external_ids`."""
    bridge = store.rows(vswitch.Bridge).get(Ref(integration_bridge(db) or ""))
    if bridge is None or nb_cfg <= 0 or bridge.external_ids.get(BridgeIds.ovn_nb_cfg) == str(nb_cfg):
        return []
    keys: dict[str, str] = {BridgeIds.ovn_nb_cfg: str(nb_cfg), BridgeIds.ovn_nb_cfg_ts: str(at_ms)}
    return [set_keys(vswitch.Bridge, bridge.uuid, "external_ids", bridge.external_ids, keys)]
