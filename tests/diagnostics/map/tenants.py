"""Builds a multi-tenant network as Neutron would, and navigates its `pyovn map` page in a browser."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from typing import Any
from urllib.parse import parse_qsl
from uuid import NAMESPACE_DNS, uuid5

from tests.diagnostics.map.browser import Page
from tests.diagnostics.picture.networks import Databases

VMS = 5
"""The number of VMs on each of a tenant's two switches."""


def uuid_of(name: str) -> str:
    return str(uuid5(NAMESPACE_DNS, name))


def _insert(table: str, key: str, **row: Any) -> dict[str, Any]:
    """An OVSDB insert operation.

    In `row`, a dict becomes a map, and a list becomes a set of references to the rows with those keys.
    """
    forms = {
        dict: lambda value: ["map", list(map(list, value.items()))],
        list: lambda value: ["set", [["uuid", uuid_of(each)] for each in value]],
    }
    return {
        "op": "insert",
        "table": table,
        "uuid": uuid_of(key),
        "row": {name: forms.get(type(value), lambda same: same)(value) for name, value in row.items()},
    }


def _link(router: str, switch: str, mac: str, network: str) -> Iterator[dict[str, Any]]:
    port = f"lrp-{router}-{switch}"
    yield _insert("Logical_Router_Port", port, name=port, mac=mac, networks=network)
    yield _insert(
        "Logical_Switch_Port",
        f"to-{port}",
        name=f"to-{port}",
        type="router",
        addresses="router",
        options={"router-port": port},
    )


def _group(key: str, name: str, ports: list[str], rules: list[tuple[str, int, str, str]]) -> Iterator[dict[str, Any]]:
    for number, (direction, priority, match, action) in enumerate(rules):
        whole = f"{'in' if direction == 'from-lport' else 'out'}port == @{name} && {match}"
        yield _insert("ACL", f"{key}-{number}", direction=direction, priority=priority, match=whole, action=action)
    yield _insert("Port_Group", key, name=name, ports=ports, acls=[f"{key}-{number}" for number in range(len(rules))])


def _tenant(number: int) -> Iterator[dict[str, Any]]:
    name, high, low = f"t{number}", *divmod(number + 2, 256)
    router = f"{name}-router"
    mac = f"fa:16:{high:02x}:{low:02x}"
    groups = {tier: f"pg_{uuid_of(f'{name}-sg-{tier}').replace('-', '_')}" for tier in ("web", "db")}
    allowed = {
        "web": [f"ip4 && ip4.src == 0.0.0.0/0 && tcp && tcp.dst == {port}" for port in (22, 80, 443)],
        "db": [f"ip4 && ip4.src == ${groups['web']}_ip4 && tcp && tcp.dst == {port}" for port in (5432, 6379)],
    }
    for subnet, tier in enumerate(groups):
        switch = f"{name}-{tier}"
        vms = [f"{name}-{tier}{each}" for each in range(1, VMS + 1)]
        for host, vm in enumerate(vms, 11):
            own = f"{mac}:0{subnet}:{host} 10.0.{subnet}.{host}"
            ids = {"neutron:port_name": vm, "neutron:project_id": uuid_of(name).replace("-", "")}
            yield _insert(
                "Logical_Switch_Port", vm, name=uuid_of(vm), addresses=own, port_security=own, external_ids=ids
            )
        yield from _link(router, switch, f"{mac}:0{subnet}:01", f"10.0.{subnet}.1/24")
        ports = [*vms, f"to-lrp-{router}-{switch}"]
        ids = {"neutron:network_name": switch}
        yield _insert("Logical_Switch", switch, name=f"neutron-{uuid_of(switch)}", ports=ports, external_ids=ids)
        rules = [
            ("from-lport", 1002, "ip4", "allow-related"),
            *(("to-lport", 1002, match, "allow-related") for match in allowed[tier]),
        ]
        yield from _group(f"{name}-sg-{tier}", groups[tier], vms, rules)
    yield from _link(router, "public", f"{mac}:09:01", f"172.16.{high}.{low}/16")
    ports = [f"lrp-{router}-{switch}" for switch in (f"{name}-web", f"{name}-db", "public")]
    ids = {"neutron:router_name": router}
    yield _insert("Gateway_Chassis", f"{name}-gateway", name=f"{name}-gateway", chassis_name="host0", priority=1)
    yield {
        "op": "update",
        "table": "Logical_Router_Port",
        "where": [["_uuid", "==", ["uuid", uuid_of(ports[-1])]]],
        "row": {"gateway_chassis": ["uuid", uuid_of(f"{name}-gateway")]},
    }
    yield _insert("NAT", f"{name}-nat", type="snat", external_ip=f"172.16.{high}.{low}", logical_ip="10.0.0.0/16")
    options = {"always_learn_from_arp_request": "false", "dynamic_neigh_routers": "true"}
    yield _insert(
        "Logical_Router",
        router,
        name=f"neutron-{uuid_of(router)}",
        ports=ports,
        nat=[f"{name}-nat"],
        options=options,
        external_ids=ids,
    )


def northbound(tenants: int) -> list[dict[str, Any]]:
    """The northbound operations.

    Each tenant has a router on the shared switch `public`, and the switches web and db with a security group each.
    """
    vms = [
        f"t{number}-{tier}{each}" for number in range(tenants) for tier in ("web", "db") for each in range(1, VMS + 1)
    ]
    return [
        *(operation for number in range(tenants) for operation in _tenant(number)),
        _insert(
            "Logical_Switch_Port",
            "uplink",
            name="uplink",
            type="localnet",
            addresses="unknown",
            options={"network_name": "physnet1"},
        ),
        _insert(
            "Logical_Switch",
            "public",
            name="public",
            ports=["uplink", *(f"to-lrp-t{each}-router-public" for each in range(tenants))],
        ),
        *_group(
            "drop",
            "neutron_pg_drop",
            vms,
            [(direction, 1001, "ip", "drop") for direction in ("from-lport", "to-lport")],
        ),
    ]


def southbound(tenants: int, hosts: int) -> Iterator[dict[str, Any]]:
    """The southbound operations that the hosts would perform: registering and binding ports."""
    for host in (f"host{number}" for number in range(hosts)):
        yield _insert("Encap", f"{host}-encap", type="geneve", ip=f"192.0.2.{int(host[4:]) + 1}", chassis_name=host)
        yield _insert(
            "Chassis",
            host,
            name=host,
            hostname=host,
            encaps=[f"{host}-encap"],
            other_config={"ovn-bridge-mappings": "physnet1:br-ex"},
        )
    for number in range(tenants):
        ports = [
            f"cr-lrp-t{number}-router-public",
            *(uuid_of(f"t{number}-{tier}{each}") for tier in ("web", "db") for each in range(1, VMS + 1)),
        ]
        for at, port in enumerate(ports):
            row = {"chassis": ["uuid", uuid_of(f"host{(number + at) % hosts if at else 0}")], "up": True}
            yield {"op": "update", "table": "Port_Binding", "where": [["logical_port", "==", port]], "row": row}


def cloud(tenants: int) -> Databases:
    """The compiled databases, with two hosts."""
    network = Databases()
    for database, operations in (("OVN_Northbound", northbound(tenants)), ("OVN_Southbound", southbound(tenants, 2))):
        assert not [
            result for result in network.bench.client.call("transact", [database, *operations]) if "error" in result
        ]
        network.run("ovn-nbctl init")
    return network


def texts(page: Page, selector: str) -> list[str]:
    return page.run(f"[...document.querySelectorAll({json.dumps(selector)})].map(each => each.textContent)")


def _url(page: Page) -> dict[str, str]:
    return dict(parse_qsl(page.run("location.search")[1:]))


def assert_fitted_and_readable(page: Page) -> None:
    assert page.run("area.scrollWidth <= area.clientWidth && area.scrollHeight <= area.clientHeight")
    assert page.smallest_text() >= 11


def visit(page: Page, address: str, tenants: int) -> Iterator[tuple[str, float]]:
    """Navigate from the overview to a tenant's router, ask a reachability question, and open a project.

    After each step, yields its name and how many seconds it took.
    """

    def step(name, action, done):
        start = time.monotonic()
        action()
        page.wait(done)
        page.run("new Promise(painted => requestAnimationFrame(() => setTimeout(painted)))")
        return name, time.monotonic() - start

    name = f"t{tenants * 3 // 4}"
    yield step("overview", lambda: page.open(address), "document.querySelector('#tiles a')")
    assert len(texts(page, "#tiles a")) == tenants + 1
    assert texts(page, "#views a")[:3] == ["Routers", "Projects", "Hosts"]
    first_tile = texts(page, "#tiles a:first-child :is(h3, p:not(:empty), li)")
    assert first_tile == ["t0-router router", "2 switches, 10 ports", "t0-db 10.0.1.0/24", "t0-web 10.0.0.0/24"]
    assert page.smallest_text() >= 11

    typing = f"search.value = '{name}-web3'; search.dispatchEvent(new Event('input'))"
    yield step("search", lambda: page.run(typing), "document.querySelectorAll('#tiles a').length === 1")
    yield step("group", lambda: page.click("#tiles a"), "drawing()")
    page.run("search.value = ''; search.oninput()")
    assert _url(page) == {"by": "router", "group": f"{name}-router"}
    assert texts(page, ".place > .title") == ["physnet1", "public", f"{name}-router", f"{name}-db", f"{name}-web"]
    assert_fitted_and_readable(page)
    page.click(".place.switch:last-child .title")
    rules = texts(page, "#place [data-name^=ACLs] .soft")
    assert (
        len(set(rules)) == len(rules) == 6 and sum(text.endswith(("== 22", "== 80", "== 443")) for text in rules) == 3
    )

    page.click(f'[data-port="{uuid_of(f"{name}-web1")}"]')
    page.run("form.traffic.value = 'tcp/3306'")
    yield step(
        "question", lambda: page.click(f'[data-port="{uuid_of(f"{name}-db1")}"]'), "document.querySelector('.answered')"
    )
    question = {"from": f"{name}-web1", "to": f"{name}-db1", "traffic": "tcp/3306"}
    assert _url(page) == {"by": "router", "group": f"{name}-router", **question}

    shared = page.run("location.href")
    page.run("history.back()")
    page.wait("document.querySelectorAll('.place').length === 5 && !document.querySelector('.verdict')")
    yield step("link", lambda: page.open(shared), "document.querySelector('.answered')")
    assert texts(page, ".place > .title") == [f"{name}-web", f"{name}-router", f"{name}-db"]
    assert texts(page, ".stop > .title, .decides .name") == [f"{name}-db", "ACL to-lport 1001 drop"]
    assert texts(page, ".chosen .title") == [f"{name}-web1", f"{name}-db1"]
    assert_fitted_and_readable(page)

    yield step("projects", lambda: page.click("#views a:nth-child(2)"), "state.by === 'project'")
    yield step("project", lambda: page.click("#tiles a"), "drawing()")
    assert len(texts(page, ".port")) == 2 * VMS
    assert_fitted_and_readable(page)
    assert page.messages == []
