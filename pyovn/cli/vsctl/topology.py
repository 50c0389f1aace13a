"""A host's bridges, ports and interfaces, including fake bridges, each of which represents one VLAN of a
real bridge.
"""

from __future__ import annotations

from pyovn.cli.client import CommandError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ctl.rows import Row, Rows


class Bridge:
    """A real or fake bridge. `row` is the Bridge row (for a fake bridge, its parent's). `port` is the Port row of a
    fake bridge, and None for a real one.
    """

    __slots__ = ("name", "port", "row")

    def __init__(self, name: str, row: Row, port: Row | None = None) -> None:
        self.name = name
        self.row = row
        self.port = port

    @property
    def vlan(self) -> int:
        """The VLAN of a fake bridge; 0 for a real one."""
        return 0 if self.port is None else (self.port["tag"] or 0)


PORT_COLUMNS = ("name", "tag", "fake_bridge", "interfaces")


def find_bridge(vs: Rows, name: str) -> Bridge | None:
    """The bridge with this name, or None."""
    for row in vs.find("Bridge", "name", name):
        return Bridge(name, row)
    for port in (port for port in vs.find("Port", "name", name, *PORT_COLUMNS) if port["fake_bridge"]):
        for parent in vs.holding("Bridge", "ports", port.uuid, "name"):
            return Bridge(name, parent, port)
    return None


def bridge_of(vs: Rows, name: str) -> Bridge:
    """The real or fake bridge with this name; raises `CommandError` if there is none."""
    found = find_bridge(vs, name)
    if found is None:
        raise CommandError(f"no bridge named {name}")
    return found


def real_bridges(vs: Rows) -> list[Bridge]:
    open_vswitch = vs.singleton("Open_vSwitch")
    return [Bridge(row["name"], row) for row in vs.rows("Bridge", open_vswitch["bridges"], "name", "ports")]


def fake_bridges(vs: Rows, parent: Row) -> list[Bridge]:
    """The fake bridges of a real one."""
    ports = vs.rows("Port", parent["ports"], *PORT_COLUMNS)
    return [Bridge(port["name"], parent, port) for port in ports if port["fake_bridge"]]


def all_bridges(vs: Rows) -> list[Bridge]:
    """All bridges, real and fake."""
    bridges = []
    for bridge in real_bridges(vs):
        bridges += [bridge, *fake_bridges(vs, bridge.row)]
    return bridges


def ports_of(vs: Rows, bridge: Bridge) -> list[Row]:
    """The ports of a bridge, without its local port and the ports of its fake bridges."""
    ports = vs.rows("Port", bridge.row["ports"], *PORT_COLUMNS)
    if bridge.port is not None:
        return [port for port in ports if not port["fake_bridge"] and port["tag"] == bridge.vlan]
    vlans = {port["tag"] for port in ports if port["fake_bridge"]}
    return [
        p
        for p in ports
        if not p["fake_bridge"] and p["name"] != bridge.name and (p["tag"] is None or p["tag"] not in vlans)
    ]


def home_of(vs: Rows, port: Row) -> Bridge | None:
    """The bridge that a port is on. If a fake bridge has the port's VLAN, that fake bridge is returned."""
    row = next(iter(vs.holding("Bridge", "ports", port.uuid, "name")), None)
    if row is None:
        return None
    fakes = fake_bridges(vs, row) if port["tag"] is not None and not port["fake_bridge"] else []
    return next((fake for fake in fakes if fake.vlan == port["tag"]), Bridge(row["name"], row))


def find_port(vs: Rows, name: str) -> tuple[Row, Bridge] | None:
    """The port with this name and its bridge, or None. A bridge's local port and the Port row of a fake bridge are not
    returned.
    """
    for port in vs.find("Port", "name", name, *PORT_COLUMNS):
        home = home_of(vs, port)
        if home is not None and not port["fake_bridge"] and home.row["name"] != name:
            return port, home
    return None


def find_interface(vs: Rows, name: str) -> tuple[Row, Row, Bridge] | None:
    """The interface with this name, its port and its bridge, or None. The local interface of a real or fake bridge is
    not returned.
    """
    for interface in vs.find("Interface", "name", name):
        for port in vs.holding("Port", "interfaces", interface.uuid, *PORT_COLUMNS):
            home = home_of(vs, port)
            if home is not None and not port["fake_bridge"] and home.row["name"] != port["name"]:
                return interface, port, home
    return None


def check_unused(vs: Rows, name: str, attempt: str) -> None:
    """Raise if a bridge, port or interface has this name."""
    if find_bridge(vs, name) is not None:
        raise CommandError(f"{attempt} because a bridge named {name} already exists")
    port = find_port(vs, name)
    if port is not None:
        raise CommandError(f"{attempt} because a port named {name} already exists on bridge {port[1].name}")
    interface = find_interface(vs, name)
    if interface is not None:
        raise CommandError(f"{attempt} because an interface named {name} already exists on bridge {interface[2].name}")


def drop_port(vs: Rows, port: Row, parent: Row) -> None:
    """Delete a port with its interfaces."""
    parent.remove("ports", [port.uuid])
    for interface in vs.rows("Interface", port["interfaces"]):
        interface.delete()
    port.delete()
