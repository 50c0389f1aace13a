"""Guesses the keys that may have made a database's rows. The guess is checked afterwards, so it may be wrong."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from ipaddress import ip_network
from typing import Any

from pyovn.packet.address_list import join_port, parse_ip, split_port
from pyovn.topology.addressing import Address, Subnet, address_of, mac_for
from pyovn.topology.export.rules import rules_of
from pyovn.topology.export.selection import Selection
from pyovn.topology.groups import GROUP_NAME
from pyovn.topology.in_use import assigned_in, entries_of, networks_of
from pyovn.topology.layout import Assigned
from pyovn.topology.names import is_name
from pyovn.topology.rows import BALANCER, GROUP, ROUTER, SWITCH, Row
from pyovn.topology.script import ADDRESS_MODES, DEFAULT_ROUTES, GATEWAY_STEP, KILOBITS, LIMIT_PRIORITY, TUNNEL_MTU

Table = dict[str, Any]
_HOST_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,12}")
"""The names that the lab accepts for a host."""


def _one_or_list(values: Iterable[object]) -> str | list[str]:
    texts = list(map(str, values))
    return texts[0] if len(texts) == 1 else texts


def _subnets_in(texts: Iterable[str]) -> list[Subnet]:
    return [ip_network(ip.network.with_length) for ip in map(parse_ip, texts) if ip is not None]


def _address(text: str | None) -> Address | None:
    ip = parse_ip(text or "")
    return address_of(ip) if ip else None


def _without_empty(table: Table) -> Table:
    return {key: value for key, value in table.items() if value}


class Guess:
    """`content` has the keys."""

    def __init__(self, selection: Selection) -> None:
        self._live = selection.live
        self._selection = selection
        self._switches = self._named(SWITCH)
        self._routers = self._named(ROUTER)
        self._links: dict[str, list[tuple[Row, Row, Row]]] = {name: [] for name in self._routers}
        """For each router, its ports with their peers and switches."""
        self._router_ports: dict[str, list[Row]] = {name: [] for name in self._switches}
        self._find_links()
        self._subnets: dict[str, list[Subnet]] = {}
        self._vms: dict[str, Table] = {}
        self._vm_at: dict[tuple[str, Address | None], str] = {}
        """The VM that has an address on a switch."""
        self._hosts: dict[str, str] = {}
        """The host's name for each chassis."""
        self._forwards: set[Row] = set()
        switches = {name: self._switch(row) for name, row in self._switches.items()}
        routers = {name: self._router(row, switches) for name, row in self._routers.items()}
        groups = {name: self._group(row) for name, row in self._named(GROUP).items() if GROUP_NAME.fullmatch(name)}
        balancers = {
            name: self._balancer(row) for name, row in self._named(BALANCER).items() if row not in self._forwards
        }
        self.content = _without_empty(
            {
                "name": selection.name,
                "hosts": sorted(self._hosts.values()),
                "host": {host: {"chassis": chassis} for chassis, host in self._hosts.items() if host != chassis},
                "switch": switches,
                "router": routers,
                "vm": self._vms,
                "group": groups,
                "balancer": balancers,
            }
        )

    def _named(self, table: str) -> dict[str, Row]:
        rows = sorted((row for row in self._live.of(table) if row in self._selection.rows), key=lambda row: row.name)
        counts = Counter(row.name for row in rows)
        return {row.name: row for row in rows if is_name(row.name) and counts[row.name] == 1}

    def _targets(self, row: Row, column: str) -> list[Row]:
        rows = (each for each in self._live.targets(row, column) if each in self._selection.rows)
        return sorted(rows, key=lambda each: each.name or repr(sorted(self._live.plain(each).items())))

    def _find_links(self) -> None:
        ports = {port.name: (name, port) for name, row in self._routers.items() for port in self._targets(row, "ports")}
        for switch in self._switches.values():
            connected = set()
            for peer in self._targets(switch, "ports"):
                router, port = ports.get(peer.map("options").get("router-port", ""), ("", None))
                if port is None or peer["type"] != "router" or peer["addresses"] != ["router"] or router in connected:
                    continue
                if is_name(port.name) and is_name(peer.name) and port["networks"]:
                    connected.add(router)
                    self._links[router].append((port, peer, switch))
                    self._router_ports[switch.name].append(port)

    # Switches and VMs

    def _switch(self, row: Row) -> Table:
        ports = {port: entry for port in self._targets(row, "ports") if (entry := _vm_addresses(port))}
        dhcp = self._shared_dhcp(ports, "dhcpv4_options", 4)
        router_ports = self._router_ports[row.name]
        subnets = _subnets_in([*(text for port in router_ports for text in port["networks"]), dhcp["cidr"] or ""])
        subnets += _subnets_in([row.map("other_config").get("subnet", "")])
        for address in (address for entry in ports.values() for address in entry.addresses):
            if not any(address in subnet for subnet in subnets):
                subnets.append(ip_network((address, 24 if address.version == 4 else 64), strict=False))
        subnets = self._subnets[row.name] = sorted(set(subnets), key=lambda each: (each.version, str(each)))
        table: Table = {"subnet": _one_or_list(subnets), **self._provider_keys(row)}
        advertised: dict[str, str] = next(
            (port["ipv6_ra_configs"] for port in router_ports if port["ipv6_ra_configs"]), {}
        )
        options = dhcp.map("options")
        gateway = _address(options.get("router"))
        if gateway and not any(gateway in subnet and gateway == subnet.network_address + 1 for subnet in subnets):
            table["router"] = str(gateway)
        table["dhcp"] = bool(options)
        table["ipv6"] = next((key for key, mode in ADDRESS_MODES.items() if mode == advertised.get("address_mode")), "")
        options6 = self._shared_dhcp(ports, "dhcpv6_options", 6).map("options")
        servers = f"{options.get('dns_server', '')} {options6.get('dns_server') or advertised.get('rdnss', '')}"
        table["dns_servers"] = _one_or_list(re.findall(r"[^{}, ]+", servers))
        table |= self._dns_keys(row, ports)
        secured = {port for port in ports if ports[port].addresses and port["port_security"] == port["addresses"]}
        table["port_security"] = bool(secured) and len(secured) == len(ports)
        table = _without_empty(table)
        mtu = (options or advertised).get("mtu", "0")
        if (
            (options or table.get("ipv6"))
            and mtu.isdecimal()
            and int(mtu) != (0 if "physical" in table else TUNNEL_MTU)
        ):
            table["mtu"] = int(mtu)
        limits = {(rule["direction"], rule["match"]): rule for rule in self._targets(row, "qos_rules")}
        for port, entry in ports.items():
            vm = self._vms[port.name] = {"switch": row.name, "address": _one_or_list(entry.addresses), "mac": entry.mac}
            if port in secured and "port_security" not in table:
                vm["port_security"] = True
            vm |= _limits(port.name, limits)
            self._vm_at |= {(row.name, address): port.name for address in entry.addresses}
        return table

    def _shared_dhcp(self, ports: dict[Row, Assigned], column: str, version: int) -> Row:
        """The DHCP options that all VMs with an address of this version have, or else an empty row."""
        served = (port for port, entry in ports.items() if any(each.version == version for each in entry.addresses))
        rows = {self._live.rows.get(port[column] or "") for port in served}
        row = rows.pop() if len(rows) == 1 else None
        return row if row is not None and row in self._selection.rows else Row("DHCP_Options", "", {})

    def _provider_keys(self, switch: Row) -> Table:
        for port in self._targets(switch, "ports"):
            network = port.map("options").get("network_name", "")
            if port["type"] == "localnet" and is_name(network) and is_name(port.name):
                is_borrowed = port in self._selection.borrowed
                name = "" if port.name == f"{switch.name}-wire" or is_borrowed else port.name
                vlan = port["tag_request"] or (is_borrowed and port["tag"])
                return {"physical": network, "vlan": vlan, "localnet": name}
        return {}

    def _dns_keys(self, switch: Row, ports: dict[Row, Assigned]) -> Table:
        """The keys `domain` and `names`, from the row that has the reverse record of the first VM."""
        first = next((entry.addresses[0] for entry in ports.values() if entry.addresses), None)
        if first is None:
            return {}
        names = {port.name.lower() for port in ports}
        for row in self._targets(switch, "dns_records"):
            records = row.map("records")
            host, _, domain = records.get(first.reverse_pointer, "").partition(".")
            if host in names and domain:
                derived = {f"{name}.{domain}" for name in names}
                further = {name: text for name, text in records.items() if name not in derived and text not in derived}
                return {"domain": domain, "names": {name: _one_or_list(text.split()) for name, text in further.items()}}
        return {}

    # Routers

    def _router(self, row: Row, switches: dict[str, Table]) -> Table:
        links = self._links[row.name]
        outer = next(
            (link for link in links if "physical" in switches[link[2].name] and link[0]["gateway_chassis"]), None
        )
        table: Table = {"switches": [link[2].name for link in links if link is not outer]}
        routes: dict[str, list[str]] = {}
        for route in self._targets(row, "static_routes"):
            if not route["policy"] and not route["route_table"] and "/" in (route["ip_prefix"] or ""):
                routes.setdefault(route["ip_prefix"], []).append(route["nexthop"] or "")
        if outer is not None:
            port, _, switch = outer
            table |= {"outside": _one_or_list(networks_of(port)), "gateway": self._gateways(port)}
            self._omit_default_routes(port, switches[switch.name], routes)
            table |= self._translations(row, port, table["switches"])
            table |= _without_empty({"forward": self._forward(row, table["switches"])})
        ports = {link[2].name: self._router_port(row, link, switches, is_outside=link is outer) for link in links}
        table |= _without_empty({"routes": {prefix: _one_or_list(hops) for prefix, hops in routes.items()}})
        return table | _without_empty({"port": _without_empty(ports)})

    def _omit_default_routes(self, port: Row, switch: Table, routes: dict[str, list[str]]) -> None:
        """A default route follows from `outside`. An empty list says that there is none."""
        for subnet in _subnets_in(port["networks"]):
            prefix = DEFAULT_ROUTES[subnet.version]
            if routes.setdefault(prefix, []) == [str(subnet.network_address + 1)] and "router" not in switch:
                del routes[prefix]

    def _router_port(
        self, router: Row, link: tuple[Row, Row, Row], switches: dict[str, Table], *, is_outside: bool
    ) -> Table:
        port, peer, switch = link
        (entry,) = entries_of(port)
        first_addresses = tuple(subnet.network_address + 1 for subnet in self._subnets[switch.name])
        is_usual = entry.addresses == first_addresses and not switches[switch.name].keys() & {"router", "physical"}
        return _without_empty(
            {
                "address": "" if is_outside or is_usual else _one_or_list(entry.addresses),
                "mac": "" if entry.mac == mac_for(entry.addresses) else entry.mac,
                "name": "" if port.name == f"{router.name}-{switch.name}" else port.name,
                "peer": "" if peer.name == f"{switch.name}-{router.name}" else peer.name,
            }
        )

    def _gateways(self, port: Row) -> str | list[str] | dict[str, int]:
        rows = sorted(self._targets(port, "gateway_chassis"), key=lambda row: -(row["priority"] or 0))
        priorities = {self._host(row["chassis_name"] or ""): row["priority"] or 0 for row in rows}
        if list(priorities.values()) == [0]:
            return next(iter(priorities))
        is_usual = list(priorities.values()) == list(range(GATEWAY_STEP * len(priorities), 0, -GATEWAY_STEP))
        return list(priorities) if is_usual else priorities

    def _host(self, chassis: str) -> str:
        if chassis not in self._hosts:
            self._hosts[chassis] = chassis if _HOST_NAME.fullmatch(chassis) else f"gateway-{len(self._hosts) + 1}"
        return self._hosts[chassis]

    def _vm_behind(self, switches: Iterable[str], address: str | None) -> str:
        return next(filter(None, (self._vm_at.get((switch, _address(address))) for switch in switches)), "")

    def _translations(self, router: Row, port: Row, switches: list[str]) -> Table:
        """The key `snat`. The floating IPs go to the VMs."""
        own = entries_of(port)[0].addresses
        translated = []
        for rule in self._targets(router, "nat"):
            if rule["type"] == "snat" and _address(rule["external_ip"]) in own and "/" in (rule["logical_ip"] or ""):
                translated.append(rule["logical_ip"])
            elif rule["type"] == "dnat_and_snat" and (vm := self._vm_behind(switches, rule["logical_ip"])):
                earlier = self._vms[vm].get("floating_ip", [])
                earlier = [earlier] if isinstance(earlier, str) else earlier
                self._vms[vm]["floating_ip"] = _one_or_list([*earlier, rule["external_ip"]])
        subnets = [subnet for switch in switches for subnet in self._subnets[switch]]
        usual = [str(subnet) for subnet in subnets if own and subnet.version == own[0].version]
        return {} if sorted(translated) == sorted(usual) else {"snat": translated or False}

    def _forward(self, router: Row, switches: list[str]) -> dict[str, str]:
        forward = {}
        for balancer in self._targets(router, "load_balancer"):
            if balancer.name == f"{router.name}-forward-{balancer['protocol']}":
                self._forwards.add(balancer)
                for vip, backend in balancer.map("vips").items():
                    address, port = split_port(backend)
                    target = join_port(self._vm_behind(switches, address) or address, port)
                    forward[f"{balancer['protocol']}/{split_port(vip)[1]}"] = target
        return forward

    # Groups and load balancers

    def _group(self, row: Row) -> Table:
        members = [port.name for port in self._targets(row, "ports") if port.name in self._vms]
        return {"vms": members, **rules_of(row.name, self._targets(row, "acls"))}

    def _balancer(self, row: Row) -> Table:
        users = (user for user, _ in self._live.referrers(row))
        places = sorted(
            {user.name for user in users if user in (self._switches.get(user.name), self._routers.get(user.name))}
        )
        backends = []
        for vip, targets in row.map("vips").items():
            for address, port in map(split_port, targets.split(",")):
                name = self._vm_behind(places, address) or address
                backends.append(join_port(name, "" if port == split_port(vip)[1] else port))
        table = {
            "address": _one_or_list(row.map("vips")),
            "protocol": "" if row["protocol"] == "tcp" else row["protocol"],
            "backends": list(dict.fromkeys(backends)),
            "check": bool(row["health_check"]),
        }
        return _without_empty(table) | {"attach": places}


def _vm_addresses(port: Row) -> Assigned | None:
    """The addresses of a port that the key `vm` can describe."""
    texts = port["addresses"] or []
    if port["type"] or port["parent_name"] or len(texts) != 1 or not is_name(port.name):
        return None
    entry = assigned_in(texts[0])
    return entry if " ".join([entry.mac, *map(str, entry.addresses)]) == texts[0] else None


def _limits(vm: str, rules: dict[tuple[str, str], Row]) -> Table:
    limits = {}
    for key, direction, field in (("limit_in", "to-lport", "outport"), ("limit_out", "from-lport", "inport")):
        rule = rules.get((direction, f'{field} == "{vm}"'))
        if rule is not None and rule["priority"] == LIMIT_PRIORITY and list(rule.map("bandwidth")) == ["rate"]:
            rate = rule["bandwidth"]["rate"]
            limits[key] = f"{rate} kbit/s" if rate % KILOBITS["m"] else f"{rate // KILOBITS['m']} Mbit/s"
    return limits
