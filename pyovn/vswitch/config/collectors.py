"""Applies `Flow_Sample_Collector_Set` and its `IPFIX` rows."""

from __future__ import annotations

from ipaddress import ip_address

from pyovn.core.remote import RemoteError, parse_remote
from pyovn.ovsdb.store import Store
from pyovn.schemas import vswitch as db
from pyovn.vswitch.model.changes import invalidate
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.sampling.ipfix import Exporter, Settings
from pyovn.vswitch.xlate.sampling import COLLECTORS

IPFIX_PORT = 4739


def target_of(text: str) -> tuple[str, int] | None:
    """Parse `IP`, `IP:PORT` or `[IPv6]:PORT`. Returns None for other text."""
    try:
        remote = parse_remote(f"tcp:{text}", default_port=IPFIX_PORT)
        return (str(ip_address(remote.host)), remote.port) if remote.port else None
    except (RemoteError, ValueError):
        return None


def configure(ofproto: Ofproto, store: Store, now: float) -> None:
    """Create and remove IPFIX exporters. An exporter sends its pending records before it is removed."""
    bridges, rows, wanted = store.rows(db.Bridge), store.rows(db.IPFIX), {}
    for collectors in store.rows(db.FlowSampleCollectorSet).values():
        row = None if collectors.ipfix is None else rows.get(collectors.ipfix)
        if row is not None and collectors.bridge in bridges and (targets := tuple(filter(None, map(target_of, row.targets)))):
            settings = Settings(targets, row.cache_active_timeout or 0, row.cache_max_flows or 0, row.template_interval or 600)
            wanted[bridges[collectors.bridge].name, collectors.id] = settings
    if wanted.keys() != ofproto.exporters.keys():
        invalidate(ofproto.changes, COLLECTORS)
    for key in [key for key, exporter in ofproto.exporters.items() if wanted.get(key) != exporter.settings]:
        ofproto.effects += ofproto.exporters.pop(key).expire(now, is_final=True)
    ofproto.exporters |= {key: Exporter(settings, ofproto.epoch_s) for key, settings in wanted.items() if key not in ofproto.exporters}
