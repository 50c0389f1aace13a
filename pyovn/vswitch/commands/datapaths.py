"""The commands `dpif/show`, `dpctl/show` and their like: datapaths and their ports."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from pyovn.number import whole_number
from pyovn.schemas.vswitch_settings import InterfaceOptions
from pyovn.vswitch.commands.command import Command, CommandRefused, with_json
from pyovn.vswitch.datapath.revalidator import settle
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.dp_ports import datapath_name
from pyovn.vswitch.model.ofproto import Datapath
from pyovn.vswitch.model.port import BridgePort, Kind
from pyovn.vswitch.switch import Switch
from pyovn.vswitch.text.megaflows import in_effect
from pyovn.vswitch.tunnel.encap import GENEVE_PORT, VXLAN_PORT


def datapath_of(bridge: Bridge) -> str:
    """The datapath of a bridge, as `TYPE@NAME`."""
    return f"{bridge.datapath_type}@ovs-{bridge.datapath_type}"


def datapaths(switch: Switch) -> list[str]:
    """All datapaths: one for each bridge type."""
    return sorted({datapath_of(bridge) for bridge in switch.datapath.bridges.values()})


def asked_datapath(switch: Switch, words: Sequence[str]) -> str:
    """The datapath that the arguments name, or the only one."""
    known = datapaths(switch)
    if not words:
        if len(known) != 1:
            raise CommandRefused("no datapaths exist" if not known else "multiple datapaths, specify one")
        return known[0]
    found = next((each for each in known if words[0] in (each, each.partition("@")[2])), None)
    if found is None:
        raise CommandRefused("datapath not found (Invalid argument)")
    return found


def _type(datapath: Datapath, port: BridgePort) -> str:
    """The datapath's type of a port."""
    if datapath.underlay is not None and port.kind is Kind.INTERNAL:
        return "dummy-internal"
    return port.kind.value


def show_dpif(switch: Switch, words: list[str], now: float) -> str:
    """`dpif/show`."""
    datapath, lines = switch.datapath, []
    settle(datapath)
    for name in datapaths(switch):
        lines.append(f"{name}: hit:{datapath.hits} missed:{datapath.misses}")
        lines += _carrier(datapath)
        for bridge in sorted(datapath.bridges.values(), key=lambda bridge: bridge.name):
            if datapath_of(bridge) == name:
                lines.append(f"  {bridge.name}:")
                lines += (f"    {_port(switch, bridge, port)}" for port in sorted(bridge.ports.values(), key=lambda port: port.name))
    return "".join(f"{line}\n" for line in lines)


def _carrier(datapath: Datapath) -> Iterator[str]:
    """Whether the kernel or this process forwards established connections."""
    shortcuts = datapath.shortcuts
    if shortcuts.has_kernel:
        offloaded = sum(shortcut.number != 0 for shortcut in shortcuts.every)
        yield f"  fast path: in the kernel, {offloaded} of {len(shortcuts.every)} shortcuts"
    elif shortcuts.alone:
        yield f"  fast path: none, {shortcuts.alone}"


def _port(switch: Switch, bridge: Bridge, port: BridgePort) -> str:
    told = ", ".join(f"{name}={value}" for name, value in _options(switch, bridge, port).items())
    return f"{port.name} {port.number}/{_place(switch, port)}: ({_type(switch.datapath, port)}{': ' if told else ''}{told})"


def _place(switch: Switch, port: BridgePort) -> str:
    return str(switch.datapath.places.get(datapath_name(port), "none"))


def _options(switch: Switch, bridge: Bridge, port: BridgePort) -> dict[str, str]:
    """The options of a patch port or tunnel, without the standard UDP port."""
    options = {} if port.kind.is_device else {**switch.plant.bridges[bridge.name].ports[port.name].wanted.row.options}
    if port.tunnel is not None:
        if (port.kind, port.tunnel.port) in ((Kind.GENEVE, GENEVE_PORT), (Kind.VXLAN, VXLAN_PORT)):
            options.pop(InterfaceOptions.dst_port, None)
        if options.get(InterfaceOptions.packet_type) == "legacy_l2":
            del options[InterfaceOptions.packet_type]
        hexadecimals = {"erspan_idx": port.tunnel.gre.mark, "erspan_hwid": port.tunnel.gre.hardware}
        options |= {name: hex(value) for name, value in hexadecimals.items() if options.get(name, "flow") != "flow"}
    return dict(sorted(options.items()))


def dpif_as_json(switch: Switch, words: list[str], now: float) -> object:
    """`dpif/show` with `--format json`."""
    datapath = switch.datapath
    settle(datapath)

    def describe(bridge: Bridge, port: BridgePort) -> dict[str, object]:
        config = _options(switch, bridge, port)
        told = {"ofport": str(port.number), "port_no": _place(switch, port), "type": _type(datapath, port)}
        return {**told, **({"config": config} if config else {})}

    def bridges(name: str) -> dict[str, object]:
        own = (bridge for bridge in datapath.bridges.values() if datapath_of(bridge) == name)
        return {bridge.name: {port.name: describe(bridge, port) for port in bridge.ports.values()} for bridge in own}

    stats = {"hit": str(datapath.hits), "missed": str(datapath.misses)}
    return {name: {"bridges": bridges(name), "stats": stats} for name in datapaths(switch)}


def list_datapaths(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/dump-dps`."""
    return "".join(f"{name}\n" for name in datapaths(switch))


def list_bridges(switch: Switch, words: list[str], now: float) -> str:
    """`dpif/dump-dps`."""
    return "".join(sorted(f"{bridge.datapath_type}@{name}\n" for name, bridge in switch.datapath.bridges.items()))


def show_datapath(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/show [-s] [DATAPATH]…`."""
    datapath, lines = switch.datapath, []
    held = Counter(datapath_of(datapath.bridges[each.entrance.state.bridge]) for each in in_effect(datapath, now))
    for name in [asked_datapath(switch, [word]) for word in words if not word.startswith("-")] or datapaths(switch):
        lines += [f"{name}:", f"  lookups: hit:{datapath.hits} missed:{datapath.misses} lost:{datapath.lost}", f"  flows: {held[name]}"]
        lines.append(f"  port 0: {name.partition('@')[2]} ({'dummy-internal' if datapath.underlay is not None else 'internal'})")
        sharing: dict[int, list[BridgePort]] = {}
        for inlet in datapath.inlets.values():
            if datapath_of(inlet.bridge) == name and not inlet.port.peer:
                sharing.setdefault(datapath.places[datapath_name(inlet.port)], []).append(inlet.port)
        for number, ports in sorted(sharing.items()):
            kind = "" if ports[0].kind is Kind.SYSTEM else f" ({_type(datapath, ports[0])})"
            lines.append(f"  port {number}: {datapath_name(ports[0])}{kind}")
            lines += _counters(ports) if {"-s", "--statistics"} & set(words) else ()
    return "".join(f"{line}\n" for line in lines)


def _counters(ports: Sequence[BridgePort]) -> Iterator[str]:
    def total(name: str) -> int:
        return sum(getattr(port, name) for port in ports)

    yield f"    RX packets:{total('rx_packets')} errors:{total('rx_errors')} dropped:{total('rx_dropped')} overruns:? frame:?"
    yield f"    TX packets:{total('tx_packets')} errors:? dropped:{total('tx_dropped')} aborted:? carrier:?"
    yield "    collisions:?"
    yield f"    RX bytes:{total('rx_bytes')}  TX bytes:{total('tx_bytes')}"


def change_number(switch: Switch, words: list[str], now: float) -> str:
    """`dpif-dummy/change-port-number DATAPATH PORT NUMBER`."""
    asked_datapath(switch, words)
    places, number = switch.datapath.places, whole_number(words[2])
    if words[1] not in places:
        raise CommandRefused("unknown port")
    if number <= 0 or number in places.values():
        raise CommandRefused("bad port number" if number <= 0 else "port number already in use")
    places[words[1]] = number
    return ""


COMMANDS = (
    Command("dpif-dummy/change-port-number", "dp port new-number", 3, 3, change_number),
    Command("dpif/show", "", 0, 0, with_json(show_dpif, dpif_as_json)),
    Command("dpif/dump-dps", "", 0, 0, list_bridges),
    Command("dpctl/dump-dps", "", 0, 0, list_datapaths),
    Command("dpctl/show", "[-s] [dp...]", 0, 9, show_datapath),
)
