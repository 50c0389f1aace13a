"""Computes OpenFlow flows from recorded databases, in the text form of upstream's `ovs-ofctl dump-flows`."""

from __future__ import annotations

import gzip
import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

from msgspec.structs import replace

from pyovn.controller import rules
from pyovn.controller.binding.additional import WRONG_ADDITIONAL
from pyovn.controller.binding.ports import UNBOUND
from pyovn.controller.evpn.neighbors import Family, Neighbor
from pyovn.controller.evpn.vteps import PortKeys
from pyovn.controller.facts import ALLOCATORS, PROCESS, Allocators, CtZone, Fact, Process, allocators
from pyovn.controller.host import ct_zones
from pyovn.controller.host.encaps import tunnel_operations
from pyovn.controller.host.mirrors import mirror_operations
from pyovn.controller.host.qos import qos_operations
from pyovn.controller.lflow.groups import group_mod
from pyovn.controller.ofctrl.desired import Desired, content_of, update
from pyovn.controller.rule import RuleKey
from pyovn.logical.port_security import enforced_by_upstream
from pyovn.openflow.message import GroupMod
from pyovn.openflow.text.action_text import format_actions
from pyovn.openflow.text.match_text import format_match
from pyovn.ovsdb.data.value import from_json
from pyovn.ovsdb.row import default_of, make, table_schema, tables_of
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from tests.controller.reference import normal

RECORDED = Path(__file__).parent / "recorded"


def read(path: Path) -> dict[str, Any]:
    """Load a recording from a gzipped JSON file."""
    loaded: dict[str, Any] = json.loads(gzip.decompress(path.read_bytes()))
    return loaded


def write(path: Path, recording: dict[str, Any]) -> None:
    """Save a recording. The output is deterministic, so an unchanged recording gives the same bytes."""
    path.write_bytes(gzip.compress(json.dumps(recording, sort_keys=True).encode(), mtime=0))


def facts(module: ModuleType, dump: dict[str, dict[str, dict[str, Any]]]) -> Iterator[Fact]:
    """An insertion for every row of a database dump."""
    for name, table in tables_of(module).items():
        columns = table_schema(table).columns
        for uuid, row in dump.get(name, {}).items():
            values = [
                from_json(columns[column].type, row[column]) if column in row else default_of(columns[column].type)
                for column in table.__columns__
            ]
            yield Fact(table, uuid, None, make(table, uuid, values))


def _as_upstreams_gateway(fact: Fact) -> Fact:
    """Turn off what only pyovn's gateways do."""
    if fact.table is not vswitch.OpenvSwitch:
        return fact
    settings = {**fact.new.external_ids, "ovn-uplink-failover": "false", "ovn-copy-connections": "false"}
    return fact._replace(new=replace(fact.new, external_ids=settings))


def engine(recording: dict[str, Any]) -> Engine:
    """A query engine with the recorded host's rows, and the conntrack zones that are stored in its bridge."""
    db = Engine()
    db.feed([Fact(Process, PROCESS, None, Process("", "", 0, "")), Fact(Allocators, ALLOCATORS, None, Allocators())])
    db.feed(map(_as_upstream_reads, facts(sb, recording["sb"])))
    db.feed(map(_as_upstreams_gateway, facts(vswitch, recording["ovs"])))
    for ref in db.find(vswitch.Bridge, "name", "br-int"):
        bridge = db.get(vswitch.Bridge, ref)
        assert bridge is not None
        db.feed(
            Fact(CtZone, name, None, CtZone(name, number))
            for name, number in ct_zones.restore(bridge.external_ids).items()
        )
    neighbors = (Neighbor(Family(family), *rest) for family, *rest in recording.get("neighbors", ()))
    db.feed(Fact(Neighbor, repr(neighbor), None, neighbor) for neighbor in neighbors)
    PortKeys(db).follow()
    return db


def _as_upstream_reads(fact: Fact) -> Fact:
    """Upstream ignores an invalid entry of port security, whereas pyovn keeps its valid addresses."""
    row = fact.new
    if not isinstance(row, sb.PortBinding):
        return fact
    return Fact(fact.table, fact.uuid, None, replace(row, port_security=enforced_by_upstream(row.port_security)))


def our_rules(db: Engine) -> list[str]:
    """pyovn's OpenFlow flows as sorted text."""
    desired = Desired()
    update(desired, rules.take_rules(db).gained, ())
    texts = [_text(desired, place) for place in desired.rules]
    numbers = allocators(db)
    groups = {str(number): group_text(group_mod(numbers, number)) for number in numbers.groups.things}
    return sorted(normal(text, groups) for text in texts)


def pending_host_changes(db: Engine) -> list[object]:
    """The changes to ports, tunnels, mirrors and queues that pyovn's ovn-controller would make if it took over this
    host.
    """
    return [
        *db.items(UNBOUND),
        *db.items(WRONG_ADDITIONAL),
        *tunnel_operations(db),
        *mirror_operations(db),
        *qos_operations(db),
    ]


def group_text(group: GroupMod) -> str:
    """A select group as upstream's `dump-groups` prints it, without its id."""
    names = [field.name for field, _ in group.selection_fields]
    fields = f",fields({','.join(names)})" if names else ""
    buckets = (
        f",bucket=bucket_id:{bucket.bucket_id},weight:{bucket.weight},actions={format_actions(bucket.actions)}"
        for bucket in group.buckets
    )
    return f"type={group.type.name.lower()},selection_method={group.selection_method}{fields}{''.join(buckets)}"


def _text(desired: Desired, place: RuleKey) -> str:
    content = content_of(desired, place)
    assert content is not None
    cookie = f"cookie={content.cookie:#x}, " if content.cookie else ""
    table = f"table={place.table}, " if place.table else ""
    return f"{cookie}{table}{format_match(place.match, place.priority)} actions={format_actions(content.actions)}"


LONG_PACKETS = re.compile(r"^cookie=\w+, (?=table=4[23], priority=100,)")
COPIES = re.compile(r"(?:set_field:[^,]+->tun_dst,output:\d+,){2,}")
PHYSICAL_NETWORK_ONLY = "table=44, priority=160,reg10=0x8000000/0x8000000,"
"""Identifies the flow that sends GARPs and RARPs over the rate limit to the localnet port only. Upstream has no such
flow.
"""
TO_GROUP = re.compile(r"table=44, priority=100,.*reg15=0x8\w{3},")


def leeway(recording: dict[str, Any], flows: Iterable[str]) -> set[str]:
    """The flows, normalized so that harmless differences from upstream disappear.

    - Upstream sends a multicast through any of several tunnels to a chassis.
    - Upstream's flows for oversized packets of a multi-chassis port have the cookie of any peer port; pyovn uses the
      port's own.
    - Upstream's flows for EVPN VTEPs have random cookies, and list their copies in any order.
    - Upstream may attribute packets from a mirror's target to the mirror port; pyovn attributes them to the target.
    - After a flow-based tunnel, upstream skips the table for EVPN VTEPs, which has no flows for such a packet.
    """
    rows = {int(uuid[:8], 16) for table in recording["sb"].values() for uuid in table}
    tunnels = _tunnels(recording["ovs"])
    normalized = set()
    sinks = _sinks(recording)
    for flow in flows:
        if PHYSICAL_NETWORK_ONLY in flow or any(sink in flow for sink in sinks):
            continue
        text = re.sub(r"(->tun_dst,output:\d+),resubmit\(,46\)$", r"\1,resubmit(,45)", LONG_PACKETS.sub("", flow))
        if recording.get("neighbors"):
            text = re.sub(r"cookie=(\w+),", lambda said: said[0] if int(said[1], 16) in rows else "", text)
            text = COPIES.sub(lambda copies: "".join(sorted(re.findall(r"[^,]+,[^,]+,", copies[0]))), text)
        if TO_GROUP.search(flow):
            text = re.sub(r"output:\d+", lambda way: tunnels.get(way[0], way[0]), text)
        normalized.add(text)
    return normalized


def _tunnels(ovs: dict[str, dict[str, dict[str, Any]]]) -> dict[str, str]:
    """Maps the `output` action of each tunnel port to a form that names only the remote chassis."""
    interfaces = {row["name"]: row["ofport"] for row in ovs["Interface"].values()}
    ids = {row["name"]: dict(row["external_ids"][1]).get("ovn-chassis-id", "") for row in ovs["Port"].values()}
    return {
        f"output:{interfaces[name]}": f"output:{tunnel.partition('@')[0]}" for name, tunnel in ids.items() if tunnel
    }


def _sinks(recording: dict[str, Any]) -> list[str]:
    """Substrings of the flows by which packets enter from the target ports of mirrors, or return to them."""
    names = {row["mirror_port"] for row in recording["sb"]["Port_Binding"].values() if row["type"] == "mirror"}
    interfaces = [
        row for row in recording["ovs"]["Interface"].values() if dict(row["external_ids"][1]).get("iface-id") in names
    ]
    keys = [row["tunnel_key"] for row in recording["sb"]["Port_Binding"].values() if row["logical_port"] in names]
    entries = [f", priority=100,in_port={row['ofport']} " for row in interfaces]
    return entries + [f"table=64, priority=100,reg10=0x20/0x20,reg15={key:#x}," for key in keys]
