"""Applies the rows that name collectors: `Flow_Sample_Collector_Set`, `IPFIX` and `sFlow`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from ipaddress import ip_address
from itertools import count

from pyovn.core.remote import RemoteError, parse_remote
from pyovn.ovsdb.store import Store
from pyovn.schemas import vswitch as db
from pyovn.schemas.vswitch_settings import IPFIXConfig
from pyovn.vswitch.effects import Export
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.sampling import ipfix, sflow

IPFIX_PORT = 4739
SFLOW_PORT = 6343
DEFAULT_SAMPLING = 400
DEFAULT_POLLING_S = 30
DEFAULT_HEADER = 128


def target_of(text: str, default_port: int = IPFIX_PORT) -> tuple[str, int] | None:
    """Parse `IP`, `IP:PORT` or `[IPv6]:PORT`. Returns None for other text."""
    try:
        remote = parse_remote(f"tcp:{text}", default_port=default_port)
        return (str(ip_address(remote.host)), remote.port) if remote.port else None
    except RemoteError, ValueError:
        return None


def _targets(texts: Iterable[str], default_port: int) -> tuple[tuple[str, int], ...]:
    return tuple(filter(None, (target_of(text, default_port) for text in texts)))


def configure(ofproto: Ofproto, store: Store, now: float) -> None:
    """Create and remove IPFIX exporters and sFlow agents. Each sends its pending records before it is removed."""
    exporters = dict(_wanted_exporters(store))
    agents = dict(_wanted_agents(store))
    before = (
        {key: each.settings for key, each in ofproto.exporters.items()},
        {name: each.settings for name, each in ofproto.agents.items()},
    )
    if (exporters, agents) == before:
        return
    invalidate_all(ofproto.changes)
    for key in [key for key, settings in before[0].items() if exporters.get(key) != settings]:
        exporter = ofproto.exporters[key]
        if key in exporters and exporters[key].targets == exporter.settings.targets:
            # The collectors expect the sequence numbers to continue.
            exporter.settings = exporters[key]
        else:
            ofproto.effects += ofproto.exporters.pop(key).expire(now, is_final=True)
    for name in [name for name, settings in before[1].items() if agents.get(name) != settings]:
        ofproto.effects += ofproto.agents.pop(name).flush(now)
    for key in exporters.keys() - ofproto.exporters.keys():
        ofproto.exporters[key] = ipfix.Exporter(exporters[key], ofproto.read_epoch_s)
    for name in sorted(agents.keys() - ofproto.agents.keys()):
        taken = {agent.number for agent in ofproto.agents.values()}
        number = next(each for each in count(sflow.FIRST_SUB_AGENT) if each not in taken)
        ofproto.agents[name] = sflow.Agent(agents[name], number, now, ofproto.lost)


def pending_exports(ofproto: Ofproto, now: float) -> Iterator[Export]:
    """The datagrams with all records that have not been sent yet."""
    for exporter in ofproto.exporters.values():
        yield from exporter.expire(now, is_final=True)
    for agent in ofproto.agents.values():
        yield from agent.flush(now)


def ipfix_rows(store: Store, bridge: db.Bridge) -> Iterator[tuple[int, db.IPFIX]]:
    """The `IPFIX` rows of a bridge, each with its collector set or `ipfix.WHOLE_BRIDGE`."""
    rows = store.rows(db.IPFIX)
    users = [
        (each.id, each.ipfix) for each in store.rows(db.FlowSampleCollectorSet).values() if each.bridge == bridge.uuid
    ]
    for number, uuid in (*users, (ipfix.WHOLE_BRIDGE, bridge.ipfix)):
        if uuid is not None and uuid in rows:
            yield number, rows[uuid]


def sflow_row(store: Store, bridge: db.Bridge) -> db.sFlow | None:
    return None if bridge.sflow is None else store.rows(db.sFlow).get(bridge.sflow)


def _wanted_exporters(store: Store) -> Iterator[tuple[tuple[str, int], ipfix.Settings]]:
    for bridge in store.rows(db.Bridge).values():
        for number, row in ipfix_rows(store, bridge):
            if targets := _targets(row.targets, IPFIX_PORT):
                cache = row.cache_active_timeout or 0, row.cache_max_flows or 0
                directions = (
                    IPFIXConfig.enable_input_sampling(row.other_config),
                    IPFIXConfig.enable_output_sampling(row.other_config),
                )
                whole = ipfix.BridgeSampling(
                    row.sampling or DEFAULT_SAMPLING, row.obs_domain_id or 0, row.obs_point_id or 0, *directions
                )
                yield (bridge.name, number), ipfix.Settings(targets, *cache, row.template_interval or 600, whole)


def _wanted_agents(store: Store) -> Iterator[tuple[str, sflow.Settings]]:
    for bridge in store.rows(db.Bridge).values():
        row = sflow_row(store, bridge)
        if row is None or not (targets := _targets(row.targets, SFLOW_PORT)):
            continue
        sampling = _within(row.sampling, DEFAULT_SAMPLING, 0xFFFFFFFF)
        polling_s = _within(row.polling, DEFAULT_POLLING_S, 0xFFFFFFFF)
        header = _within(row.header, DEFAULT_HEADER, sflow.MAX_HEADER)
        yield bridge.name, sflow.Settings(targets, row.agent or "", sampling, polling_s, header)


def _within(number: int | None, default: int, most: int) -> int:
    """Limit a column that the schema does not limit."""
    return default if number is None or number < 0 else min(number, most)
