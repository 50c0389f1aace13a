"""The values that ovn-northd allocates to rows (uuids, tunnel keys, addresses, tags), and the northbound changes that
may reassign them.

This module shares no code with ovn-northd. It is conservative: an allocation is checked only if it certainly must stay.
"""

from __future__ import annotations

import re
from collections import Counter
from ipaddress import IPv4Address, IPv4Network

from pyovn.core.number import whole_number
from pyovn.schemas import nb, sb


def owners(site):
    """The northbound uuid of the switch or router of each Datapath_Binding, keyed by the binding's uuid."""
    rows = site.sb.rows(sb.DatapathBinding)
    return {row.uuid: row.external_ids.get("logical-switch") or row.external_ids.get("logical-router") for row in rows}


def holdings(site):
    """All values that ovn-northd has allocated, keyed by (kind, owning row or name).

    For southbound rows the value is (uuid, tunnel key or UDP port).
    """
    owner = owners(site)
    allocations = {
        ("datapath", owner[row.uuid]): (row.uuid, row.tunnel_key) for row in site.sb.rows(sb.DatapathBinding)
    }
    allocations |= {("port", row.logical_port): (row.uuid, row.tunnel_key) for row in site.sb.rows(sb.PortBinding)}
    allocations |= {
        ("session", (row.logical_port, row.dst_ip)): (row.uuid, row.src_port) for row in site.sb.rows(sb.BFD)
    }
    for row in site.nb.rows(nb.LogicalSwitchPort):
        words = (row.dynamic_addresses or "").split()
        allocations |= {
            ("address" if "." in word else "mac", row.uuid): word
            for word in words[:2]
            if "." in word or word == words[0]
        }
        if row.tag and row.parent_name and row.tag_request == 0:
            allocations["tag", row.uuid] = row.tag
    return allocations


def _requested(row):
    return whole_number(
        (row.other_config if isinstance(row, nb.LogicalSwitch) else row.options).get("requested-tnl-key", "")
    )


class Grounds:
    """The northbound settings that justify keeping each of ovn-northd's allocations.

    `of(kind, holder, value)` returns those settings, or None if ovn-northd may reassign the value at any time.
    """

    def __init__(self, site):
        self._datapaths = {
            row.uuid: row for table in (nb.LogicalSwitch, nb.LogicalRouter) for row in site.nb.rows(table)
        }
        self._holder = {port: row for row in self._datapaths.values() for port in row.ports}
        self._vms, self._router_ports = (
            [row for row in site.nb.rows(table) if row.uuid in self._holder]
            for table in (nb.LogicalSwitchPort, nb.LogicalRouterPort)
        )
        self._ports = {key: row for row in (*self._vms, *self._router_ports) for key in (row.name, row.uuid)}
        self._sessions = {(row.logical_port, row.dst_ip) for row in site.nb.rows(nb.BFD)}
        self._prefix = [row.options.get("mac_prefix") for row in site.nb.rows(nb.NBGlobal)]
        texts = [
            text
            for row in self._vms
            for text in (*row.addresses, row.dynamic_addresses or "")
            if not text.startswith("dynamic")
        ]
        texts += [text for row in self._router_ports for text in (row.mac, *row.networks)]
        self._mentions = Counter(re.split("[ /]", " ".join(texts)))

    def of(self, kind, holder, value):
        return getattr(self, f"_{kind}")(holder, value)

    def _key(self, row, key, neighbors):
        """Whether `row` is entitled to keep `key`: it requests no other key, and none of its `neighbors` requests this
        one.
        """
        return _requested(row) in (0, key) and all(_requested(other) != key for other in neighbors if other is not row)

    def _datapath(self, uuid, value):
        row = self._datapaths.get(uuid)
        return (
            row and getattr(row, "enabled", None) is not False and self._key(row, value[1], self._datapaths.values())
        ) or None

    def _port(self, name, value):
        row = self._ports.get(name.removeprefix("cr-"))
        holder = row and self._holder[row.uuid]
        if (
            row is None
            or getattr(holder, "enabled", None) is False
            or not self._key(row, value[1], map(self._ports.get, holder.ports))
        ):
            return None
        if isinstance(row, nb.LogicalSwitchPort):
            return (holder.uuid, row.type, row.parent_name) if row.name == name else None
        return holder.uuid, name == row.name or (
            bool(row.gateway_chassis or row.ha_chassis_group),
            holder.options.get("chassis"),
        )

    def _session(self, session, value):
        holder = (
            self._holder[self._ports[session[0]].uuid]
            if session in self._sessions and session[0] in self._ports
            else None
        )
        return (isinstance(holder, nb.LogicalRouter) and holder.enabled is not False) or None

    def _mac(self, uuid, mac):
        row = self._ports.get(uuid)
        if row is None or self._mentions[mac] > 1 or "subnet" not in self._holder[uuid].other_config:
            return None
        return row.addresses, self._holder[uuid].uuid, self._prefix

    def _address(self, uuid, address):
        row = self._ports.get(uuid)
        config = self._holder[uuid].other_config if uuid in self._ports else {}
        if "subnet" not in config or any(
            text.startswith("dynamic ") and text != f"dynamic {address}" for text in row.addresses
        ):
            return None
        subnet = IPv4Network(config["subnet"], strict=False)
        is_offered = subnet[1] < IPv4Address(address) < subnet[-1]
        return (
            (row.addresses, self._holder[uuid].uuid, config.get("exclude_ips"))
            if is_offered and self._mentions[address] == 1
            else None
        )

    def _tag(self, uuid, tag):
        row = self._ports.get(uuid)
        others = [other for other in self._vms if row and other is not row and other.parent_name == row.parent_name]
        return (
            None
            if row is None or any(tag in (other.tag, other.tag_request) for other in others)
            else (row.parent_name, row.tag_request)
        )


def held_twice(site):
    """The dynamic addresses and tags that are also assigned to another port."""
    ports = {row.uuid: row for row in site.nb.rows(nb.LogicalSwitchPort)}
    in_use = {port for row in site.nb.rows(nb.LogicalRouter) if row.enabled is not False for port in row.ports}
    routers = {
        row.name: row.networks for row in site.nb.rows(nb.LogicalRouterPort) if row.uuid in in_use and not row.peer
    }
    dynamic = Counter()
    static = set()
    for switch in site.nb.rows(nb.LogicalSwitch):
        for row in map(ports.get, switch.ports):
            words = (row.dynamic_addresses or "").split()
            dynamic.update((switch.uuid, word) for word in words if "." in word)
            dynamic.update(word for word in words[:1] if not any(word in text for text in row.addresses))
            dynamic.update([(row.parent_name, row.tag)] if row.parent_name and row.tag_request == 0 else [])
            texts = [*row.addresses, *(routers.get(row.options.get("router-port"), ()) if row.type == "router" else ())]
            static |= {
                (switch.uuid, word) for text in texts if "dynamic" not in text for word in re.split("[ /]", text)
            }
            static.add((row.parent_name, row.tag_request))
    return [value for value, count in dynamic.items() if count > 1 or value in static]
