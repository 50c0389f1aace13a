"""`ovn-detrace`: prints the logical flow, port or northbound row behind each cookie of an `ofproto/trace`
(ovn-detrace(1)).
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from pyovn.cli import operations as ops
from pyovn.cli.client import CommandError, ServerError, Target, Unreachable
from pyovn.cli.ctl.grammar import TLS
from pyovn.cli.options import CLIENT_TLS, COMMON, Option, options_in_order
from pyovn.cli.trace import default_remote
from pyovn.core.role import reach_packages

if TYPE_CHECKING:
    from pyovn.cli.client import Connect, Writer

NAME = "ovn-detrace"

OPTIONS = (
    *(Option(name, "required") for name in ("ovnnb", "ovnsb", "ovsdb")),
    *map(Option, ("ovs", "no-leader-only", "rows")),
    *COMMON,
    *(option for option in CLIENT_TLS if option.short),
)

USAGE = """\
ovn-detrace: explains the cookies in the output of ovs-appctl ofproto/trace or ovs-ofctl dump-flows
usage: ovs-appctl ofproto/trace BRIDGE FLOW | ovn-detrace [OPTIONS]

Options:
  --ovnsb=DATABASE        the southbound database
  --ovnnb=DATABASE        the northbound database
  --ovs, --ovsdb=DATABASE name the interfaces of the host's database, too
  --rows                  show each flow's generator, all northbound rows behind it, and how to remove them
  --no-leader-only        accept any cluster member, not just the leader
  -p, --private-key=FILE, -c, --certificate=FILE, -C, --ca-cert=FILE
  -h, --help              display this help message
  -V, --version           display version information
"""

NORTHBOUND = {
    "ACL": "ACL: {direction}, priority={priority}, match=({match}), {action}{logged}",
    "DHCP_Options": "DHCP Options: cidr {cidr} options ({options})",
    "Forwarding_Group": (
        "Forwarding Group: name {name} vip {vip} vmac {vmac} liveness {liveness} child ports ({child_port})"
    ),
    "Logical_Switch_Port": (
        "Logical Switch Port: {name} type {type} (addresses {addresses}, dynamic addresses {dynamic_addresses}, "
        "security {port_security})"
    ),
    "Logical_Router_Port": (
        "Logical Router Port: {name} mac {mac} networks {networks} ipv6_ra_configs {ipv6_ra_configs}"
    ),
    "Logical_Router_Policy": (
        "Logical Router Policy: priority {priority} match {match} action {action} nexthops {nexthops}"
    ),
    "Load_Balancer": "Load Balancer: {name} protocol {protocol} vips {vips} ip_port_mappings {ip_port_mappings}",
    "NAT": (
        "NAT: external IP {external_ip} external_mac {external_mac} logical_ip {logical_ip} logical_port "
        "{logical_port} type {type}"
    ),
    "Logical_Router_Static_Route": "Route: {ip_prefix} via {nexthop} (port {output_port}), policy={policy}",
    "QoS": "QoS: priority {priority} direction {direction} match {match} action {action} bandwidth {bandwidth}",
}
"""The output format for a row of each northbound table that a logical flow can come from."""

SOUTHBOUND = {
    "Logical_Flow": "",
    "Port_Binding": 'Port Binding: logical_port "{logical_port}", tunnel_key {tunnel_key}, {chassis}',
    "MAC_Binding": 'MAC Binding: ip "{ip}", logical_port "{logical_port}", mac "{mac}"',
    "Multicast_Group": 'Multicast Group: name "{name}", tunnel_key {tunnel_key} ports: ({ports})',
    "Chassis": 'Chassis: chassis-name "{name}", chassis-str "{hostname}"',
    "Load_Balancer": "Load Balancer: {name} protocol {protocol} vips {vips}",
}
"""The output format for a row of each southbound table whose uuids are used as OpenFlow cookies."""

COOKIE = re.compile(r"cookie[ =]0x([0-9a-fA-F]{1,8})\b")
BLOCK_END = re.compile(r" *[0-9]+\.")
PORTS = (re.compile(r" *[0-9]+\. *in_port=([0-9]+)"), re.compile(r" *output:([0-9]+)"))

Row = Mapping[str, Any]


def text(value: Any) -> str:
    """Format an OVSDB JSON value as plain text."""
    if isinstance(value, list) and len(value) == 2 and value[0] in ("set", "map", "uuid"):
        if value[0] == "uuid":
            return str(value[1])
        parts = (f"{text(item[0])}={text(item[1])}" if value[0] == "map" else text(item) for item in value[1])
        return ", ".join(parts)
    return str(value).lower() if isinstance(value, bool) else str(value)


def _members(value: Any) -> list[str]:
    """The uuids in a column of references."""
    found = value[1] if value[0] == "set" else [value]
    return [str(item[1]) for item in found]


def _map(value: Any) -> dict[str, str]:
    return {str(key): str(item) for key, item in value[1]}


class Store:
    """A database's rows, each table read when a row of it is first needed."""

    def __init__(self, connect: Connect, target: Target) -> None:
        self._target = target
        self.client = connect(target)
        self._tables: dict[str, dict[str, Row]] = {}
        self._by_cookie: dict[str, dict[str, list[Row]]] = {}

    def rows(self, table: str) -> dict[str, Row]:
        """The rows of a table by uuid."""
        if table not in self._tables:
            answer = self.client.call("transact", [self._target.database, ops.select(table)])[0]
            if "error" in answer:
                raise ServerError(answer)
            self._tables[table] = {row["_uuid"][1]: row for row in answer["rows"]}
        return self._tables[table]

    def starting(self, table: str, cookie: str) -> list[Row]:
        """The rows whose uuid begins with a cookie."""
        if table not in self._by_cookie:
            found = self._by_cookie[table] = {}
            for uuid, row in self.rows(table).items():
                found.setdefault(uuid[:8], []).append(row)
        return self._by_cookie[table].get(cookie.lower().zfill(8), [])


class Explainer:
    """Looks up the rows behind OpenFlow cookies and port numbers. If a database is None, its part of the explanation is
    omitted.
    """

    def __init__(
        self, northbound: Store | None, southbound: Store | None, host: Store | None, *, all_rows: bool = False
    ) -> None:
        self.northbound = northbound
        self.southbound = southbound
        self.host = host
        self._behind = None
        if all_rows and northbound and southbound:
            reach_packages()
            from pyovn.cli.flow_rows import RowsBehind

            self._behind = RowsBehind(northbound.client, southbound.client)

    def cookie(self, cookie: str) -> Iterator[str]:
        """The output lines that describe the rows behind an OpenFlow cookie."""
        if self.southbound is None:
            return
        for table, form in SOUTHBOUND.items():
            for row in self.southbound.starting(table, cookie):
                yield from (
                    self._logical_flow(row) if table == "Logical_Flow" else self._other(self.southbound, form, row)
                )

    def _datapaths(self, southbound: Store, uuids: list[str]) -> Iterator[str]:
        known = southbound.rows("Datapath_Binding")
        for uuid in uuids:
            name = _map(known[uuid]["external_ids"]).get("name", "") if uuid in known else ""
            yield f'"{name}" ({uuid})'

    def _logical_flow(self, flow: Row) -> Iterator[str]:
        assert self.southbound is not None
        uuids = _members(flow["logical_datapath"])
        for group in _members(flow["logical_dp_group"]):
            uuids += _members(self.southbound.rows("Logical_DP_Group")[group]["datapaths"])
        yield "  * Logical datapaths:"
        for datapath in self._datapaths(self.southbound, uuids):
            yield f"  *     {datapath} [{flow['pipeline']}]"
        ids = _map(flow["external_ids"])
        place = f"table={flow['table_id']} ({ids.get('stage-name')}), priority={flow['priority']}"
        yield f"  * Logical flow: {place}, match=({flow['match']}), actions=({flow['actions']})"
        if self._behind is not None:
            yield f"   * made by {ids.get('source', 'an unknown generator')}"
            yield from (f"   * {line}" for line in self._behind.lines(flow["_uuid"][1]))
        elif self.northbound is not None and (hint := ids.get("stage-hint")):
            for table, form in NORTHBOUND.items():
                for row in self.northbound.starting(table, hint):
                    logged = " (log)" if row.get("log") is True else ""
                    yield (
                        "   * "
                        f"{form.format_map({**{name: text(value) for name, value in row.items()}, 'logged': logged})}"
                    )

    def _other(self, southbound: Store, form: str, row: Row) -> Iterator[str]:
        words = {name: text(value) for name, value in row.items()}
        if "datapath" in row:
            yield f"  * Logical datapath: {next(self._datapaths(southbound, _members(row['datapath'])))}"
        if "ports" in row:
            ports = southbound.rows("Port_Binding")
            words["ports"] = ", ".join(ports[uuid]["logical_port"] for uuid in _members(row["ports"]) if uuid in ports)
        if "chassis" in row:
            hosts = [southbound.rows("Chassis").get(uuid) for uuid in _members(row["chassis"])]
            words["chassis"] = ", ".join(
                f'chassis-name "{host["name"]}", chassis-str "{host["hostname"]}"' for host in hosts if host
            )
        yield f"  * {form.format_map(words)}".rstrip(", ")

    def port(self, number: str) -> Iterator[str]:
        """The output lines that name the interface with this OpenFlow port number."""
        if self.host is None:
            return
        for row in self.host.rows("Interface").values():
            if text(row["ofport"]) == number:
                yield f"  * OVS Interface: {row['name']} ({_map(row['external_ids']).get('iface-id')})"


def explained(lines: Iterable[str], explainer: Explainer) -> Iterator[str]:
    """The lines of a trace, with an explanation after each step."""
    pending: list[str] = []
    for line in lines:
        if pending and (BLOCK_END.match(line) or not line.strip() or COOKIE.search(line)):
            yield from pending
            pending = []
        yield line.rstrip()
        indent = " " * ((len(line) - len(line.lstrip(" "))) // 4 * 4)
        if match := COOKIE.search(line):
            pending += [indent + note for note in explainer.cookie(match[1])]
        for pattern in PORTS:
            if match := pattern.match(line):
                pending += [indent + note for note in explainer.port(match[1])]
    yield from pending


def run(
    argv: list[str], env: Mapping[str, str], lines: Iterable[str], *, out: Writer, err: Writer, connect: Connect
) -> int:
    """Run the command line; returns the exit status."""
    try:
        options = parse(argv)
    except CommandError as error:
        err.write(f"{NAME}: {error}\n")
        return 1
    if "help" in options:
        out.write(USAGE)
        return 0
    ovs = env.get("OVS_RUNDIR") or "/var/run/openvswitch"
    tls = {name: value for name, value in options.items() if name in TLS}

    def store(name: str, remote: str) -> Store | None:
        try:
            return Store(connect, Target(remote, name, leader_only="no-leader-only" not in options, tls=tls))
        except Unreachable as error:
            err.write(f"{NAME}: {remote}: {error}; information from {name} is missing\n")
            return None

    stores = (
        store("OVN_Northbound", options.get("ovnnb") or default_remote(env, "nb")),
        store("OVN_Southbound", options.get("ovnsb") or default_remote(env)),
        store("Open_vSwitch", options.get("ovsdb") or f"unix:{ovs}/db.sock")
        if options.keys() & {"ovs", "ovsdb"}
        else None,
    )
    try:
        for line in explained(lines, Explainer(*stores, all_rows="rows" in options)):
            out.write(line + "\n")
    except (ServerError, Unreachable) as error:
        err.write(f"{NAME}: {error}\n")
        return 1
    return 0


def parse(argv: list[str]) -> dict[str, str]:
    given, operands = options_in_order(argv, OPTIONS)
    if operands:
        raise CommandError(
            f"{operands[0]}: unexpected argument; the trace is read from standard input (use --help for help)"
        )
    return dict(given)
