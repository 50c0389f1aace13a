"""The DNS records of a switch that has the key `domain` or `names`, and the name servers that its VMs are told."""

from __future__ import annotations

import re
from collections.abc import Iterator

from pyovn.core.mistake import Mistake
from pyovn.topology.addressing import Address, parse_address
from pyovn.topology.file import each_of
from pyovn.topology.formats import at
from pyovn.topology.layout import Layout, Switch, addresses_in
from pyovn.topology.names import is_name
from pyovn.topology.steps import Made, Step, quoted, settings

RECORDS_PER_STEP = 200
"""Linux limits the length of a command line."""
_DNS_NAME = re.compile(r"[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*")


def domain_of(layout: Layout, switch: Switch) -> str:
    if not switch.part.domain:
        return ""
    with at(layout.topology.lines, *switch.key, "domain"):
        return _dns_name(switch.part.domain)


def name_servers(layout: Layout, switch: Switch, version: int) -> list[str]:
    """OVN answers a query to any address. So without `dns_servers`, the router's address serves for the records."""
    with at(layout.topology.lines, *switch.key, "dns_servers"):
        servers = addresses_in(switch.part.dns_servers)
    if not servers and (switch.part.domain or switch.part.names):
        servers = list(switch.gateways)
    return [str(server) for server in servers if server.version == version]


def dns_steps(layout: Layout) -> Iterator[Step]:
    for switch in layout.switches.values():
        records = list(_records(layout, switch).items())
        if not records:
            continue
        key = (*switch.key, "domain" if switch.part.domain else "names")
        row = Made(f"DNS of {switch.name}")
        yield Step(key, ("create", "DNS", *settings(options={"ovn-owned": "true"})), row)
        for start in range(0, len(records), RECORDS_PER_STEP):
            yield Step(key, ("add", "DNS", row, "records", quoted(dict(records[start : start + RECORDS_PER_STEP]))))
        neighbors = (port.switch for router in layout.routers_of(switch) for port in router.inner_ports)
        for each in dict.fromkeys((switch, *neighbors)):
            yield Step(key, ("add", "Logical_Switch", each.name, "dns_records", row))


def _records(layout: Layout, switch: Switch) -> dict[str, str]:
    records = {}
    domain = domain_of(layout, switch)
    if domain:
        with at(layout.topology.lines, *switch.key, "domain"):
            for vm in switch.vms:
                name = _dns_name(f"{vm.name}.{domain}")
                if vm.addresses:
                    records[name] = " ".join(map(str, vm.addresses))
                    records |= {address.reverse_pointer: name for address in vm.addresses}
    for name, targets in switch.part.names.items():
        with at(layout.topology.lines, *switch.key, "names", name):
            addresses = [address for target in each_of(targets) for address in _addresses_of(layout, target)]
            if not addresses:
                raise Mistake(f"{name} has no address; give it one, or the name of a VM")
            full_name = f"{name}.{domain}" if domain and "." not in name else name
            records[_dns_name(full_name)] = " ".join(map(str, addresses))
    return records


def _addresses_of(layout: Layout, target: str) -> list[Address]:
    return layout.find_vm(target).addresses if is_name(target) else [parse_address(target)]


def _dns_name(text: str) -> str:
    name = text.lower().removesuffix(".")
    if not _DNS_NAME.fullmatch(name):
        raise Mistake(f'"{text}" is not a DNS name such as shop.internal')
    return name
