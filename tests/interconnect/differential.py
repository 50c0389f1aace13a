"""Runs the same commands on upstream's availability zones and on pyovn's, and compares the resulting databases.

`PYOVN_REFERENCE=DIR python -m tests.interconnect.differential SEED [COUNT]` runs random commands and prints the first
difference.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from random import Random
from typing import Any

from tests.interconnect.random_lines import START, ZONES, random_line
from tests.interconnect.zones import Zones
from tests.northd.differential import dump_of
from tests.northd.reference import Central, Dump, program, schema
from tests.waiting import PATIENCE_S, eventually

COMPARED: dict[str, dict[str, tuple[str, ...]]] = {
    "ic_sb": {
        "Availability_Zone": ("name",),
        "Gateway": ("name", "availability_zone", "hostname", "encaps"),
        "Datapath_Binding": ("transit_switch", "type", "nb_ic_uuid", "tunnel_key"),
        "Port_Binding": (
            "logical_port",
            "transit_switch",
            "availability_zone",
            "gateway",
            "address",
            "type",
            "nb_ic_uuid",
            "external_ids",
        ),
        "Route": (
            "transit_switch",
            "availability_zone",
            "route_table",
            "ip_prefix",
            "nexthop",
            "origin",
            "external_ids",
        ),
        "Service_Monitor": (
            "logical_port",
            "ip",
            "port",
            "source_availability_zone",
            "target_availability_zone",
            "options",
            "status",
        ),
    },
    "nb": {
        "Logical_Switch": ("name", "other_config", "ports"),
        "Logical_Switch_Port": ("name", "type", "addresses", "options"),
        "Logical_Router": ("name", "options", "ports"),
        "Logical_Router_Port": ("name", "mac", "networks", "options"),
        "Logical_Router_Static_Route": ("router", "ip_prefix", "nexthop", "route_table", "options", "external_ids"),
    },
    "sb": {
        "Chassis": ("name", "hostname", "other_config", "encaps"),
        "Port_Binding": ("logical_port", "chassis"),
        "Service_Monitor": ("logical_port", "ip", "port", "remote", "ic_learned", "options", "status"),
    },
}
"""The tables and columns that are compared, by database."""

NAMES: dict[str, tuple[str, ...]] = {
    "Encap": ("type", "ip", "options"),
    "Route": ("transit_switch", "route_table", "ip_prefix", "nexthop"),
    "Logical_Router_Static_Route": ("route_table", "ip_prefix", "nexthop"),
    "Port_Binding": ("logical_port",),
}
"""The columns that identify a row in each table that has no `name` column."""

MOVED = "set Transit_Router_Port"
"""Commands that contain this text are skipped. pyovn moves a transit router port to its new chassis's zone, while
upstream leaves it in neither zone.
"""
LEARNED = "ic-learned-route"
UUID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")
PORT_KEY = re.compile(r'(?<="requested-tnl-key",")\d+')
Dumps = dict[str, Dump]
"""The contents of all databases, keyed by `ic_nb`, `ic_sb`, and `ZONE nb` and `ZONE sb` for each zone."""


def names_of(dumps: Dumps) -> dict[str, str]:
    """A label for each row that does not depend on UUIDs, keyed by UUID."""
    found = {}
    for dump in dumps.values():
        for table, rows in dump.items():
            for uuid, row in rows.items():
                columns = NAMES.get(table, ("name",) if "name" in row else ())
                found[uuid] = f"{table}:" + "|".join(json.dumps(row[column]) for column in columns)
    return found


def normal(value: Any, names: dict[str, str]) -> Any:
    """Normalize a value for comparison: replace UUIDs by labels, and sort sets and maps."""
    if isinstance(value, str):
        return UUID.sub(lambda found: names.get(found[0], "missing"), value)
    if isinstance(value, list) and len(value) == 2 and value[0] in ("set", "map"):
        return [value[0], sorted((normal(item, names) for item in value[1]), key=json.dumps)]
    if isinstance(value, list) and len(value) == 2 and value[0] == "uuid":
        return ["set", [normal(value[1], names)]]
    return [normal(item, names) for item in value] if isinstance(value, list) else value


def routers_on(dumps: Dumps, transit: str | None = None) -> set[str]:
    """The UUIDs of the routers that zones advertise on a transit switch, or on any if `transit` is None."""
    bindings = [row for row in dumps["ic_sb"]["Port_Binding"].values() if row["address"] != "unknown"]
    return {
        dict(row["external_ids"][1]).get("router-id", "")
        for row in bindings
        if transit in (None, row["transit_switch"])
    }


def is_stale(row: dict[str, Any], dumps: Dumps) -> bool:
    """Whether upstream has failed to clean up a row: a deleted transit router port, or a route of a router that left
    the transit switch.
    """
    if row.get("type") == "transit-router-port":
        return all(row["logical_port"] != port["name"] for port in dumps["ic_nb"]["Transit_Router_Port"].values())
    ids = dict(row.get("external_ids", ["map", []])[1])
    if "nexthop" not in row or not ids.keys() & {LEARNED, "lr-id"}:
        return False
    if LEARNED not in ids:
        return ids["lr-id"] not in routers_on(dumps, row["transit_switch"])
    source = dumps["ic_sb"]["Route"].get(ids[LEARNED])
    return source is None or is_stale(source, dumps) or row["holder"] not in routers_on(dumps)


def with_routers(dump: Dump) -> Dump:
    """Add the name and UUID of its router to each static route in a northbound dump."""
    routes = dump.get("Logical_Router_Static_Route", {})
    for holder, router in dump.get("Logical_Router", {}).items():
        for uuid in UUID.findall(json.dumps(router["static_routes"])):
            routes[uuid] = {**routes[uuid], "router": router["name"], "holder": holder}
    return dump


def format_rows(dumps: Dumps) -> list[str]:
    """A sorted list with one line for each compared row."""
    names = names_of(dumps)
    return sorted(line for place, dump in dumps.items() for line in lines_of(place, with_routers(dump), dumps, names))


def lines_of(place: str, dump: Dump, dumps: Dumps, names: dict[str, str]) -> Iterator[str]:
    """One line for each compared row of one database."""
    for table, columns in COMPARED.get(place.split()[-1], {}).items():
        rows = [row for row in dump.get(table, {}).values() if not is_stale(row, dumps)]
        for row in rows:
            text = json.dumps([normal(row[column], names) for column in columns], separators=(",", ":"))
            yield f"{place} {table} {PORT_KEY.sub('KEY', text) if 'Port' in table else text}"


class World:
    """Availability zones that run upstream's daemons, connected by upstream's `ovn-ic` or by the program
    `joined_by`.
    """

    def __init__(self, folder: Path, names: Sequence[str], joined_by: str | None = None) -> None:
        self.joined_by = joined_by or str(program("ovn-ic"))
        self.shared = Central(folder)
        self.zones = {name: Central(folder / name) for name in names}

    def start(self) -> None:
        """Start the servers and daemons of all zones."""
        for database in ("ic-nb", "ic-sb"):
            file = f"{self.shared.folder}/{database}.db"
            self.shared.run("ovsdb-tool", "create", file, str(schema(f"ovn-{database}.ovsschema")))
            self.shared.daemon(database, "ovsdb-server", f"--remote=p{self.shared.remote(database)}", file)
        for name, zone in self.zones.items():
            zone.folder.mkdir()
            zone.start()
            remotes = [f"--ovn{which}-db={zone.remote(which)}" for which in ("nb", "sb")]
            remotes += [f"--ic-{which}-db={self.shared.remote(f'ic-{which}')}" for which in ("nb", "sb")]
            zone.daemon("ic", self.joined_by, *remotes)
            zone.shell(f"ovn-nbctl set NB_Global . name={name}")
        eventually(lambda: len(self.shared.dump("ic-sb")["Availability_Zone"]) == len(self.zones))

    def attempt(self, line: str) -> int:
        """Run a command given as "ZONE: COMMAND", and return its exit status."""
        name, _, words = line.partition(": ")
        remotes = {
            "OVN_NB_DB": self.zones[name].remote("nb"),
            "OVN_SB_DB": self.zones[name].remote("sb"),
            "OVN_IC_NB_DB": self.shared.remote("ic-nb"),
            "OVN_IC_SB_DB": self.shared.remote("ic-sb"),
        }
        command = f"{Path(str(program('ovn-nbctl'))).parent}/{words}"
        done = subprocess.run(
            ["sh", "-c", command], env=self.shared.environment | remotes, capture_output=True, check=False, timeout=30
        )
        return done.returncode

    def dumps(self) -> Dumps:
        zones = {f"{name} {which}": zone.dump(which) for name, zone in self.zones.items() for which in ("nb", "sb")}
        return {"ic_nb": self.shared.dump("ic-nb"), "ic_sb": self.shared.dump("ic-sb"), **zones}

    def settled(self) -> list[str]:
        """Wait until the databases stop changing, and return their compared rows."""
        before: list[str] = []
        end = time.monotonic() + PATIENCE_S
        while True:
            for zone in self.zones.values():
                zone.settle()
            now = format_rows(self.dumps())
            if now == before:
                return now
            assert time.monotonic() < end, f"upstream's databases keep changing: {sorted(set(now) ^ set(before))}"
            before = now

    def stop(self) -> None:
        for zone in (*self.zones.values(), self.shared):
            zone.stop()


@contextmanager
def reference(*names: str, joined_by: str | None = None) -> Iterator[World]:
    """Run upstream availability zones for the duration of the `with` block."""
    with tempfile.TemporaryDirectory(prefix="zones") as folder:
        world = World(Path(folder), names, joined_by)
        try:
            world.start()
            yield world
        finally:
            world.stop()


def ours(zones: Zones) -> list[str]:
    """The compared rows of pyovn's zones."""
    dumps = {
        f"{name} {which}": dump_of(getattr(zone, which)) for name, zone in zones.zones.items() for which in ("nb", "sb")
    }
    return format_rows({"ic_nb": dump_of(zones.ic_nb), "ic_sb": dump_of(zones.ic_sb), **dumps})


def differences(lines: Sequence[str]) -> Iterator[str]:
    """Run the commands on both implementations, and describe the differences after the first command that
    causes any.
    """
    zones = Zones(*ZONES)
    with reference(*ZONES) as world:
        for line in lines:
            if MOVED in line:
                continue
            statuses = zones.attempt(line)[0], world.attempt(line)
            mine = set(ours(zones))
            theirs = set(world.settled())
            if mine != theirs or statuses[0] != statuses[1]:
                yield f"after {line}: {statuses}"
                yield from (f"  reference only: {row}" for row in sorted(theirs - mine))
                yield from (f"  ours only: {row}" for row in sorted(mine - theirs))
                return


def has_upstream() -> bool:
    """Whether all required upstream programs and schemas are available."""
    programs = (
        "ovsdb-tool",
        "ovsdb-server",
        "ovsdb-client",
        "ovn-northd",
        "ovn-ic",
        "ovn-nbctl",
        "ovn-sbctl",
        "ovn-ic-nbctl",
    )
    return all(map(program, programs)) and all(
        map(schema, ("ovn-nb.ovsschema", "ovn-ic-nb.ovsschema", "ovn-ic-sb.ovsschema"))
    )


if __name__ == "__main__":
    draw = Random(int(sys.argv[1]))
    played = [*START, *(random_line(draw) for _ in range(int(sys.argv[2]) if len(sys.argv) > 2 else 30))]
    for difference in differences(played):
        print(difference)
