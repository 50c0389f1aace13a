"""Generates mistakes from the schemas, the declared settings and the values in a network."""

from __future__ import annotations

import json
import re
from collections import defaultdict
from ipaddress import ip_address, ip_interface
from random import Random
from shlex import quote
from typing import NamedTuple
from uuid import UUID

from pyovn.ovsdb.row import table_schema
from pyovn.schemas import nb_settings, vswitch, vswitch_settings
from pyovn.schemas.setting import Choice, Flag, settings_of
from tests.diagnostics.benchmark.site import Site

HOST_KINDS = ("host: power or daemon", "host: uplink", "host: setting", "host: interface")
ADDED_KINDS = ("added: row", "added: member", "added: option")
SLIPPED_COLUMNS = {
    "Logical_Router_Static_Route": ("ip_prefix", "nexthop"),
    "Logical_Router_Policy": ("match", "nexthops"),
    "NAT": ("external_ip", "logical_ip"),
    "Load_Balancer": ("vips",),
    "ACL": ("match",),
}
"""The tables whose rows are copied, and the columns in one of which the copy differs."""
EXTENDED_COLUMNS = {"Logical_Router_Port": "networks", "Logical_Switch_Port": "addresses"}
"""The sets that get a further member."""
WITH_OPTIONS = ("Logical_Router", "Logical_Router_Port", "NAT", "Logical_Switch", "Load_Balancer")
WITHOUT_TRAFFIC = {"Connection", "SSL", "Meter", "Meter_Band", "Copp", "DNS", "DHCP_Options"}
"""Tables on which the connections of a VM with a static address do not depend."""
NOT_CONFIGURATION = re.compile(
    r"external_ids|.*_cfg.*|up|status|dynamic_addresses|tag|log|severity|meter|label|dhcpv._options|copp"
)
_TOKEN = re.compile(
    r"(?P<mac>\b(?:[0-9a-f]{2}:){5}[0-9a-f]{2}\b)|(?P<ip>\b\d+(?:\.\d+){3}\b|\b[0-9a-f]{4}:[0-9a-f:]*[0-9a-f])"
    r"|(?<=/)(?P<length>\d+)|(?P<number>(?<![\w.-])\d+(?![\w.-]))|(?P<word>[\w-]+)"
)
_OPPOSITES = [
    ("src", "dst"),
    ("inport", "outport"),
    ("tcp", "udp"),
    ("ip4", "ip6"),
    ("true", "false"),
    ("geneve", "vxlan"),
]
OPPOSITE = dict(_OPPOSITES) | {second: first for first, second in _OPPOSITES}
LENGTHS = {"0": ("8", "24"), "16": ("24", "32"), "24": ("16", "28", "30", "32"), "64": ("48", "126", "128")}


class Mistake(NamedTuple):
    kind: str
    """The table, or one of `HOST_KINDS` or `ADDED_KINDS`."""
    what: str
    """The operation and the column, such as `clear addresses`."""
    host: str
    command: str
    """A command line for `host`, or `stop [DAEMON]`."""
    own: tuple[str, ...]
    """The UUID and the names by which the changed row or the host can be recognized."""
    parents: tuple[str, ...] = ()
    """The same for the rows that refer to it."""
    near: tuple[str, ...] = ()
    """Other names and addresses in these rows, by which the connections to probe are chosen."""


def members(value) -> tuple:
    if isinstance(value, dict):
        return (*value, *value.values())
    return value if isinstance(value, tuple) else () if value is None else (value,)


def names_of(row) -> tuple[str, ...]:
    """The UUID and name of a row, or the value that identifies a row without a name."""
    columns = ("match", "ip_prefix", "external_ip", "dst_ip", "ip", "chassis_name", "vip", "chassis")
    values = (getattr(row, column, None) for column in ("name", *columns))
    found = [each for each in values if isinstance(each, str) and len(each) > 1 and each not in ("ip", "tcp", "udp")]
    return (row.uuid, *found)


def _text(value) -> str:
    if isinstance(value, tuple):
        return f"[{','.join(map(_text, value))}]"
    return value if isinstance(value, str) and re.fullmatch(r"[0-9a-f-]{36}", value) else json.dumps(value)


class Generator:
    """Draws random mistakes for one site."""

    def __init__(self, site: Site, random: Random) -> None:
        self.site = site
        self.random = random
        self.zones = {central: site.rows(central) for central in dict.fromkeys(site.centrals.values())}
        self.referrers = defaultdict(list)
        self.tokens = defaultdict(set)
        for row in (row for tables in self.zones.values() for rows in tables.values() for row in rows.values()):
            self._index(row)

    def _index(self, row) -> None:
        """Record the references of a row, and the addresses, numbers and words in its texts."""
        for name, column in _columns(row).items():
            for member in members(getattr(row, name)):
                if column.type.key.ref_table:
                    self.referrers[member].append((row, name, column.type.key.weak))
                elif isinstance(member, str):
                    self._collect(member, (row.__table__, name))

    def _collect(self, text: str, column: tuple[str, str]) -> None:
        for found in _TOKEN.finditer(text):
            self.tokens[found.lastgroup if found.lastgroup != "word" else column].add(found[0])

    def kinds(self) -> list[str]:
        tables = {name for tables in self.zones.values() for name, rows in tables.items() if rows}
        return [*sorted(tables - WITHOUT_TRAFFIC), *HOST_KINDS, *ADDED_KINDS]

    def draw(self, kind: str) -> Mistake | None:
        """A mistake of a kind; None if the drawn operation does not apply to the drawn row."""
        if kind in HOST_KINDS:
            return self._on_host(kind, self.random.choice(list(self.site.centrals)))
        if kind == "added: row":
            return self._in_table(kind, SLIPPED_COLUMNS, self._copy)
        if kind == "added: member":
            return self._in_table(kind, EXTENDED_COLUMNS, self._extend)
        if kind == "added: option":
            return self._in_table(kind, WITH_OPTIONS, self._set)
        operations = (self._delete, self._clear, self._remove, self._replace, self._set)
        (operation,) = self.random.choices(operations, (2, 2, 2, 7, 1))
        return self._in_table(kind, [kind], operation)

    def _in_table(self, kind: str, tables, operation) -> Mistake | None:
        """Apply an operation to a random row of one of the tables."""
        places = [(central, table) for central, zone in self.zones.items() for table in tables if zone[table]]
        if not places:
            return None
        central, table = self.random.choice(places)
        rows = sorted(self.zones[central][table].values(), key=lambda row: (names_of(row)[1:], row.uuid))
        row = self.random.choice(rows)
        change = operation(row, self.zones[central])
        if change is None:
            return None
        what, command = change
        holders = self.holders(row.uuid)
        parents = tuple(name for holder in holders for name in names_of(holder)[:2])
        own = names_of(row) + (("NB_Global",) if kind == "NB_Global" else ())
        near = self._near(row, holders, command, central)
        if kind == "added: row":
            own = (command.split()[0].removeprefix("--id="),)
        return Mistake(kind, what, central, f"ovn-nbctl {command}", own, parents, near)

    def holders(self, uuid: str) -> list:
        """The parents of a row: the rows that refer to it, except for the groups of a port."""
        return [
            holder for holder, _, is_weak in self.referrers[uuid] if not is_weak or holder.__table__ != "Port_Group"
        ]

    def _near(self, row, holders, command, central) -> tuple[str, ...]:
        rows = {uuid: each for table in self.zones[central].values() for uuid, each in table.items()}
        values = [member for name in _columns(row) for member in members(getattr(row, name))]
        values += [member for holder in holders if holder.__table__ == "Port_Group" for member in holder.ports]
        named = [rows[each] for each in re.findall(r"[0-9a-f-]{36}", command) if each in rows and each != row.uuid]
        values += [member for each in named for name in _columns(each) for member in members(getattr(each, name))]
        values += [each.name for holder in holders for each, *_ in self.referrers[holder.uuid] if hasattr(each, "name")]
        texts = [
            getattr(rows[each], "name", "") or "" if each in rows else each for each in values if isinstance(each, str)
        ]
        return tuple(
            sorted({found[0] for text in texts for found in _TOKEN.finditer(text) if found.lastgroup != "length"})
        )

    def _delete(self, row, tables):
        if row.__table__ == "NB_Global":
            return None
        holders = [(holder, column) for holder, column, is_weak in self.referrers[row.uuid] if not is_weak]
        commands = [f"remove {holder.__table__} {holder.uuid} {column} {row.uuid}" for holder, column in holders]
        return "delete", " -- ".join(commands + [f"destroy {row.__table__} {row.uuid}"] * row.__root__)

    def _clear(self, row, tables):
        filled = [
            name for name, column in _columns(row).items() if column.type.min == 0 and members(getattr(row, name))
        ]
        if not filled:
            return None
        name = self.random.choice(filled)
        return f"clear {name}", f"clear {row.__table__} {row.uuid} {name}"

    def _remove(self, row, tables):
        filled = [name for name in _columns(row) if isinstance(getattr(row, name), tuple | dict) and getattr(row, name)]
        if not filled:
            return None
        name = self.random.choice(filled)
        member = self.random.choice(list(getattr(row, name)))
        label = f"{name}:{member}" if name in ("options", "other_config") else name
        return f"remove {label}", f"remove {row.__table__} {row.uuid} {name} {quote(_text(member))}"

    def _replace(self, row, tables):
        columns = _columns(row)
        filled = [name for name in columns if members(getattr(row, name)) not in ((), ("",))]
        if not filled:
            return None
        name = self.random.choice(filled)
        value = getattr(row, name)
        base = columns[name].type.key
        start = f"{row.__table__} {row.uuid} {name}"
        if isinstance(value, dict):
            key = self.random.choice(list(value))
            label = f"replace {name}:{key}" if name in ("options", "other_config") else f"replace {name}"
            if isinstance(key, str) and self.random.random() < 0.3:
                pair = f"{_text(self._slip(key, None))}={_text(value[key])}"
                return f"{label} (key)", f"remove {start} {quote(_text(key))} -- add {start} {quote(pair)}"
            new = self._slip(value[key], (row.__table__, name)) if isinstance(value[key], str) else value[key] + 1
            return label, f"set {start}:{quote(f'{_text(key)}={_text(new)}')}"
        old = self.random.choice(members(value))
        new = self._other(old, base, tables, (row.__table__, name))
        if new == old:
            return None
        new = tuple(dict.fromkeys(new if each == old else each for each in value)) if isinstance(value, tuple) else new
        return f"replace {name}", f"set {start}={quote(_text(new))}"

    def _set(self, row, tables):
        """Give a value to a flag, a choice or a number that has none."""
        choices = []
        for name, column in _columns(row).items():
            settings = settings_of(nb_settings).get(f"{row.__table__}.{name}")
            value = getattr(row, name)
            base = column.type.key
            if settings:
                choices.append([f"{name}:{pair}" for pair in _unset(settings, value)])
            elif value is None and not base.ref_table:
                values = base.enum or {"boolean": (False,), "integer": (7, 100)}.get(base.kind, ())
                choices.append([f"{name}={_text(each)}" for each in values])
        if not any(choices):
            return None
        setting = self.random.choice(self.random.choice([each for each in choices if each]))
        return f"set {setting.partition('=')[0]}", f"set {row.__table__} {row.uuid} {quote(setting)}"

    def _copy(self, row, tables):
        """Add a copy of a row beside it, with a slip in one column."""
        values = {name: getattr(row, name) for name in _columns(row) if name not in ("name", "bfd", "health_check")}
        values = {name: value for name, value in values.items() if members(value)}
        candidates = [name for name in SLIPPED_COLUMNS[row.__table__] if name in values]
        if not candidates or not self.referrers[row.uuid]:
            return None
        name = self.random.choice(candidates)
        values[name] = self._slipped(values[name], (row.__table__, name))
        if "priority" in values:
            values["priority"] += self.random.choice((0, 1))
        if name == "nexthop" and self.random.random() < 0.5:
            values["ip_prefix"] = self._subnet_like(row.ip_prefix, tables)
        if row.__table__ == "Load_Balancer":
            values["name"] = f"{row.name}-new"
        uuid = UUID(int=self.random.getrandbits(128), version=4)
        settings = [quote(each) for column, value in values.items() for each in _assignments(column, value)]
        commands = [f"--id={uuid} create {row.__table__} {' '.join(settings)}"]
        for holder, column, _ in self.referrers[row.uuid]:
            commands.append(f"add {holder.__table__} {holder.uuid} {column} {uuid}")
        return f"copy {row.__table__} with other {name}", " -- ".join(commands)

    def _subnet_like(self, prefix: str, tables) -> str:
        """A subnet of the network in the address family of a prefix."""
        networks = [each for port in tables["Logical_Router_Port"].values() for each in port.networks]
        subnets = sorted({str(ip_interface(each).network) for each in networks if (":" in each) == (":" in prefix)})
        return self.random.choice(subnets or [prefix])

    def _slipped(self, value, column):
        if isinstance(value, dict):
            return {key: self._slip(each, column) for key, each in value.items()}
        return self._slip(members(value)[0], column)

    def _extend(self, row, tables):
        """Add a member to a set: one that another row has, or a slipped copy of any."""
        name = EXTENDED_COLUMNS[row.__table__]
        known = sorted(member for other in tables[row.__table__].values() for member in getattr(other, name))
        models = [each for each in known if "." in each or ":" in each]
        if not models:
            return None
        member = self.random.choice(models)
        if member in getattr(row, name) or self.random.random() < 0.5:
            member = self._slip(member, None)
        return f"add {name}", f"add {row.__table__} {row.uuid} {name} {quote(_text(member))}"

    def _other(self, old, base, tables, column):
        """A plausible other value for an atom."""
        if base.ref_table:
            return self.random.choice(sorted(tables[base.ref_table]))
        if base.enum:
            return self.random.choice(base.enum)
        if isinstance(old, bool):
            return not old
        return (
            self._slip(old, column)
            if isinstance(old, str)
            else self.random.choice((old + 1, old - 1, old // 10, old - 2))
        )

    def _slip(self, text: str, column) -> str:
        """The text with one address, number or word changed: to a neighboring one, to another of the network, or by a
        typing error.
        """
        tokens = list(_TOKEN.finditer(text))
        if not tokens:
            return "1"
        found = self.random.choice([each for each in tokens for _ in range(1 if each.lastgroup == "word" else 3)])
        old = found[0]
        kind = found.lastgroup
        others = sorted(
            each
            for each in self.tokens[column if kind == "word" else kind]
            if each != old and (":" in each) == (":" in old)
        )
        if kind == "length":
            new = self.random.choice(LENGTHS.get(old, ("24", "32")))
        elif old in OPPOSITE:
            new = OPPOSITE[old]
        elif others and self.random.random() < 0.5:
            new = self.random.choice(others)
        else:
            new = self._neighbor(old, kind)
        return text[: found.start()] + new + text[found.end() :]

    def _neighbor(self, old: str, kind: str) -> str:
        # A token can also be the prefix of a shortened IPv6 address.
        if kind == "ip" and (":" not in old or "::" in old or old.count(":") == 7):
            return str(ip_address(old) + self.random.choice((1, 60, 1 << 80 if ":" in old else 256)))
        if kind == "mac":
            return f"{old[:-2]}{int(old[-2:], 16) ^ 0x40:02x}"
        if kind == "number":
            return str(int(old) + 1)
        at = self.random.randrange(len(old))
        return old[:at] + self.random.choice(("", old[at] * 2)) + old[at + 1 :]

    def _on_host(self, kind: str, host: str) -> Mistake | None:
        rows = self.site.rows(host, vswitch.SCHEMA)
        ids = next(iter(rows["Open_vSwitch"].values())).external_ids
        own = tuple(dict.fromkeys((host, ids["system-id"], ids["hostname"])))
        near = ()
        if kind == "host: power or daemon":
            daemon = self.random.choice(["ovs-vswitchd", "ovn-controller", *[""] * (host not in self.zones)])
            what = f"stop {daemon or 'host'}"
            command = f"stop {daemon}"
        elif kind == "host: uplink":
            device = self.random.choice(
                sorted(row.name for row in rows["Interface"].values() if row.name.startswith("eth"))
            )
            commands = {"link down": f"ip link set {device} down", "del-port": f"ovs-vsctl del-port {device}"}
            what, command = self.random.choice(list(commands.items()))
            own = (*own, device)
            near = ("outside",)
        elif kind == "host: setting":
            what, command = self._setting("Open_vSwitch .", ids, _unset(vswitch_settings.HostIds, ids))
            near = ("outside",) * ("mapping" in what)
        else:
            plugged = sorted(
                (row for row in rows["Interface"].values() if "iface-id" in row.external_ids), key=lambda row: row.name
            )
            if not plugged:
                return None
            row = self.random.choice(plugged)
            wanted = {key: value for key, value in row.external_ids.items() if key.startswith("iface-id")}
            choices = [
                self._setting(f"Interface {row.name}", wanted, []),
                ("del-port", f"ovs-vsctl del-port {row.name}"),
            ]
            what, command = self.random.choices(choices, (3, 1))[0]
            return Mistake(kind, what, host, command, (row.name, wanted["iface-id"]), own)
        return Mistake(kind, what, host, command, own, (), near)

    def _setting(self, record: str, ids: dict[str, str], unset: list[str]) -> tuple[str, str]:
        key = self.random.choice(sorted(ids.keys() - {"rundir"}))
        chance = self.random.random()
        if chance < 0.15 and unset:
            pair = self.random.choice(unset)
            return f"set {pair.partition('=')[0]}", f"ovs-vsctl set {record} external_ids:{pair}"
        if chance < 0.4:
            return f"remove {key}", f"ovs-vsctl remove {record} external_ids {key}"
        value = self._slip(ids[key], ("Logical_Switch_Port", "name") if key == "iface-id" else None)
        return f"replace {key}", f"ovs-vsctl set {record} external_ids:{key}={quote(json.dumps(value))}"


def _columns(row) -> dict:
    return {
        name: column
        for name, column in table_schema(type(row)).columns.items()
        if not NOT_CONFIGURATION.fullmatch(name)
    }


def _assignments(column: str, value) -> list[str]:
    """The arguments of `create` that give a column this value."""
    if isinstance(value, dict):
        return [f"{column}:{_text(key)}={_text(each)}" for key, each in value.items()]
    return [f"{column}={_text(value)}"]


def _unset(settings, given) -> list[str]:
    """`KEY=VALUE` for the declared flags and choices that are not set, with each value but the default."""
    pairs = []
    for key, setting in sorted(settings.every.items()):
        if key not in given and isinstance(setting, Flag | Choice):
            pairs += [f"{key}={value}" for value in setting.examples if value != str(setting.default).lower()]
    return pairs
