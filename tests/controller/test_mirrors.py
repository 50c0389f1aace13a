"""Tests that the Mirror rows of Open vSwitch are created, changed and removed as ports, sinks and southbound mirrors
change.
"""

from __future__ import annotations

from pyovn.ovsdb.operation import Delete, Insert, Mutate, Mutation, Named, Operation, Update, by_uuid
from pyovn.schemas import sb, vswitch
from tests.controller.host import Host


def host(*mirrors: dict[str, object]) -> tuple[Host, str, list[str]]:
    """A host with the port `p`, which has these mirrors. Also returns the UUIDs of the port and of the mirrors."""
    test_host = Host()
    test_host.run()
    names = [Named(f"m{number}") for number in range(len(mirrors))]
    operations: list[Operation] = [Insert(sb.Mirror, mirror, uuid_name=name) for name, mirror in zip(names, mirrors)]
    columns = {"logical_port": "p", "datapath": Named("d"), "tunnel_key": 1, "mirror_rules": tuple(names)}
    done = test_host.network(
        *operations, Insert(sb.DatapathBinding, {"tunnel_key": 1}, uuid_name="d"), Insert(sb.PortBinding, columns)
    )
    refs = [str(result.uuid) for result in done.results]
    test_host.plug("tap", "p", 1)
    test_host.run()
    return test_host, refs[-1], refs[: len(mirrors)]


def shown(made: Host) -> dict[str, tuple[list[str], list[str], str, str, dict[str, str]]]:
    """For each Mirror row: its source ports, its destination ports, and the name, type and options of its output
    interface.
    """
    ports = made.ovs.rows(vswitch.Port)
    interfaces = made.ovs.rows(vswitch.Interface)
    mirrors = {}
    for row in made.ovs.rows(vswitch.Mirror).values():
        output = ports[row.output_port] if row.output_port else None
        interface = interfaces[output.interfaces[0]] if output else None
        sources, destinations = (
            [ports[ref].name for ref in refs] for refs in (row.select_src_port, row.select_dst_port)
        )
        mirrors[row.name] = (
            sources,
            destinations,
            *((interface.name, interface.type, interface.options) if interface else ("", "", {})),
        )
    return mirrors


def mirror(name: str, kind: str, sink: str, filter: str = "both", index: int = 0) -> dict[str, object]:
    """The columns of a southbound Mirror row."""
    return {"name": name, "type": kind, "sink": sink, "filter": filter, "index": index}


def test_mirrored_packets_are_sent_through_a_tunnel() -> None:
    hv, _, _ = host(
        mirror("probe", "gre", "192.0.2.99", index=7),
        mirror("span", "erspan", "192.0.2.98", "to-lport", 5),
        mirror("six", "gre", "fd00::9"),
        mirror("logical", "lport", "q"),
    )
    assert shown(hv) == {
        "probe": (["tap"], ["tap"], "ovn-probe", "gre", {"key": "7", "remote_ip": "192.0.2.99"}),
        "six": (["tap"], ["tap"], "ovn-six", "ip6gre", {"key": "0", "remote_ip": "fd00::9"}),
        "span": (
            [],
            ["tap"],
            "ovn-span",
            "erspan",
            {"erspan_idx": "5", "erspan_ver": "1", "key": "5", "remote_ip": "192.0.2.98"},
        ),
    }


def test_mirror_is_updated_and_deleted_with_its_southbound_row() -> None:
    hv, _, (ref,) = host(mirror("probe", "gre", "192.0.2.99"))
    hv.network(Update(sb.Mirror, by_uuid(ref), {"sink": "192.0.2.1", "filter": "from-lport", "index": 3}))
    hv.run()
    assert shown(hv) == {"probe": (["tap"], [], "ovn-probe", "gre", {"key": "3", "remote_ip": "192.0.2.1"})}
    hv.network(Delete(sb.Mirror, by_uuid(ref)))
    hv.run()
    assert shown(hv) == {}
    assert "ovn-probe" not in {row.name for row in hv.ovs.rows(vswitch.Port).values()}


def test_mirror_is_removed_with_its_last_port() -> None:
    hv, port, _ = host(mirror("probe", "gre", "192.0.2.99"))
    hv.network(Update(sb.PortBinding, by_uuid(port), {"mirror_rules": ()}))
    hv.run()
    assert shown(hv) == {}


def test_local_mirror_uses_the_interface_with_its_mirror_id() -> None:
    hv, _, (ref,) = host(mirror("watch", "local", "ids", "from-lport"))
    assert shown(hv) == {}
    interface = hv.plug("probe", "", 9)
    hv.configure(
        Mutate(vswitch.Interface, by_uuid(interface), [Mutation("external_ids", "insert", {"mirror-id": "ids"})])
    )
    hv.run()
    assert shown(hv) == {"watch": (["tap"], [], "probe", "", {})}
    hv.network(Update(sb.Mirror, by_uuid(ref), {"type": "gre", "sink": "192.0.2.9"}))
    hv.run()
    assert shown(hv) == {"watch": (["tap"], [], "ovn-watch", "gre", {"key": "0", "remote_ip": "192.0.2.9"})}
    assert "probe" in {row.name for row in hv.ovs.rows(vswitch.Port).values()}


def test_mirrors_that_ovn_did_not_create_are_kept() -> None:
    hv, _, _ = host()
    bridge = next(iter(hv.ovs.find(vswitch.Bridge, "name", "br-int")))
    hv.configure(
        Insert(vswitch.Mirror, {"name": "mine", "select_all": True}, uuid_name="m"),
        Mutate(vswitch.Bridge, by_uuid(bridge.uuid), [Mutation("mirrors", "insert", (Named("m"),))]),
    )
    hv.run()
    assert list(shown(hv)) == ["mine"]
