"""The switch's mirrors: made, changed and removed as ports, sinks and mirrors come and go."""

from __future__ import annotations

from pyovn.ovsdb.operation import Delete, Insert, Mutate, Mutation, Named, Operation, Update, by_uuid
from pyovn.schemas import sb, vswitch
from tests.controller.host import Host


def host(*mirrors: dict[str, object]) -> tuple[Host, str, list[str]]:
    """A host with the port `p` of a switch, and mirrors of it."""
    made = Host()
    made.run()
    names = [Named(f"m{number}") for number in range(len(mirrors))]
    operations: list[Operation] = [Insert(sb.Mirror, mirror, uuid_name=name) for name, mirror in zip(names, mirrors)]
    columns = {"logical_port": "p", "datapath": Named("d"), "tunnel_key": 1, "mirror_rules": tuple(names)}
    done = made.network(
        *operations, Insert(sb.DatapathBinding, {"tunnel_key": 1}, uuid_name="d"), Insert(sb.PortBinding, columns)
    )  # fmt: skip
    refs = [str(result.uuid) for result in done.results]
    made.plug("tap", "p", 1)
    made.run()
    return made, refs[-1], refs[: len(mirrors)]


def shown(made: Host) -> dict[str, tuple[list[str], list[str], str, str, dict[str, str]]]:
    """By mirror: ports whose coming and going frames are copied, and the interface to which."""
    ports, interfaces = made.ovs.rows(vswitch.Port), made.ovs.rows(vswitch.Interface)
    found = {}
    for row in made.ovs.rows(vswitch.Mirror).values():
        output = ports[row.output_port] if row.output_port else None
        interface = interfaces[output.interfaces[0]] if output else None
        came, went = ([ports[ref].name for ref in refs] for refs in (row.select_src_port, row.select_dst_port))
        found[row.name] = (came, went, *((interface.name, interface.type, interface.options) if interface else ("", "", {})))
    return found


def mirror(name: str, kind: str, sink: str, filter: str = "both", index: int = 0) -> dict[str, object]:
    """A row."""
    return {"name": name, "type": kind, "sink": sink, "filter": filter, "index": index}


def test_mirrored_packets_are_sent_through_a_tunnel() -> None:
    made, _, _ = host(
        mirror("probe", "gre", "192.0.2.99", index=7), mirror("span", "erspan", "192.0.2.98", "to-lport", 5),
        mirror("six", "gre", "fd00::9"), mirror("logical", "lport", "q"),
    )  # fmt: skip
    assert shown(made) == {
        "probe": (["tap"], ["tap"], "ovn-probe", "gre", {"key": "7", "remote_ip": "192.0.2.99"}),
        "six": (["tap"], ["tap"], "ovn-six", "ip6gre", {"key": "0", "remote_ip": "fd00::9"}),
        "span": ([], ["tap"], "ovn-span", "erspan", {"erspan_idx": "5", "erspan_ver": "1", "key": "5", "remote_ip": "192.0.2.98"}),
    }


def test_a_mirror_follows_its_row() -> None:
    made, _, (ref,) = host(mirror("probe", "gre", "192.0.2.99"))
    made.network(Update(sb.Mirror, by_uuid(ref), {"sink": "192.0.2.1", "filter": "from-lport", "index": 3}))
    made.run()
    assert shown(made) == {"probe": (["tap"], [], "ovn-probe", "gre", {"key": "3", "remote_ip": "192.0.2.1"})}
    made.network(Delete(sb.Mirror, by_uuid(ref)))
    made.run()
    assert shown(made) == {}
    assert "ovn-probe" not in {row.name for row in made.ovs.rows(vswitch.Port).values()}


def test_mirror_is_removed_with_its_last_port() -> None:
    made, port, _ = host(mirror("probe", "gre", "192.0.2.99"))
    made.network(Update(sb.PortBinding, by_uuid(port), {"mirror_rules": ()}))
    made.run()
    assert shown(made) == {}


def test_local_mirror_uses_the_interface_with_its_mirror_id() -> None:
    made, _, (ref,) = host(mirror("watch", "local", "ids", "from-lport"))
    assert shown(made) == {}
    interface = made.plug("probe", "", 9)
    made.configure(Mutate(vswitch.Interface, by_uuid(interface), [Mutation("external_ids", "insert", {"mirror-id": "ids"})]))
    made.run()
    assert shown(made) == {"watch": (["tap"], [], "probe", "", {})}
    made.network(Update(sb.Mirror, by_uuid(ref), {"type": "gre", "sink": "192.0.2.9"}))
    made.run()
    assert shown(made) == {"watch": (["tap"], [], "ovn-watch", "gre", {"key": "0", "remote_ip": "192.0.2.9"})}
    assert "probe" in {row.name for row in made.ovs.rows(vswitch.Port).values()}


def test_foreign_mirrors_are_kept() -> None:
    made, _, _ = host()
    bridge = next(iter(made.ovs.find(vswitch.Bridge, "name", "br-int")))
    made.configure(
        Insert(vswitch.Mirror, {"name": "mine", "select_all": True}, uuid_name="m"),
        Mutate(vswitch.Bridge, by_uuid(bridge.uuid), [Mutation("mirrors", "insert", (Named("m"),))]),
    )
    made.run()
    assert list(shown(made)) == ["mine"]
