"""The commands that list datapaths and their ports, such as `dpif/show` and `dpctl/show`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Generator, Iterator, Sequence

from pyovn.core.number import whole_number
from pyovn.schemas.vswitch_settings import InterfaceOptions
from pyovn.vswitch.commands.command import Answer, Command, CommandRefused, with_json
from pyovn.vswitch.datapath.rounds import in_effect, refresh_if_cheap
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.dp_ports import datapath_name
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.port import BridgePort, Kind
from pyovn.vswitch.switch import Switch
from pyovn.vswitch.tunnel.encap import GENEVE_PORT, VXLAN_PORT


def datapath_of(bridge: Bridge) -> str:
    """The datapath of a bridge, as `TYPE@NAME`."""
    return f"{bridge.datapath_type}@ovs-{bridge.datapath_type}"


def datapaths(switch: Switch) -> list[str]:
    """All datapaths: one for each bridge type."""
    return sorted({datapath_of(bridge) for bridge in switch.ofproto.bridges.values()})


def asked_datapath(switch: Switch, words: Sequence[str]) -> str:
    """The datapath named by the arguments.

    Without arguments, the only datapath; raises `CommandRefused` unless there is exactly one.
    """
    known = datapaths(switch)
    if not words:
        if len(known) != 1:
            raise CommandRefused("no datapaths exist" if not known else "multiple datapaths, specify one")
        return known[0]
    found = next((each for each in known if words[0] in (each, each.partition("@")[2])), None)
    if found is None:
        raise CommandRefused("datapath not found (Invalid argument)")
    return found


def datapath_command(name: str, usage: str, min_args: int, max_args: int, answer: Answer) -> Command:
    """A command that takes an optional datapath before `min_args` operands.

    It refuses a datapath that does not exist.
    """

    def checked(switch: Switch, words: list[str], now: float) -> str | Iterator[str]:
        operands = [word for word in words if not word.startswith(("-", "pmd="))]
        if len(operands) > min_args:
            asked_datapath(switch, operands)
        return answer(switch, words, now)

    return Command(name, usage, min_args, max_args, checked)


def _type(ofproto: Ofproto, port: BridgePort) -> str:
    """The type of a port, as the datapath names it."""
    if ofproto.underlay is not None and port.kind is Kind.INTERNAL:
        return "dummy-internal"
    return port.kind.value


def show_dpif(switch: Switch, words: list[str], now: float) -> str:
    """`dpif/show`: print each datapath with its hit and miss counts, bridges and ports."""
    ofproto = switch.ofproto
    lines = []
    refresh_if_cheap(ofproto, now)
    for name in datapaths(switch):
        lines.append(f"{name}: hit:{ofproto.hits} missed:{ofproto.misses}")
        for bridge in sorted(ofproto.bridges.values(), key=lambda bridge: bridge.name):
            if datapath_of(bridge) == name:
                lines.append(f"  {bridge.name}:")
                lines += (
                    f"    {_port(switch, bridge, port)}"
                    for port in sorted(bridge.ports.values(), key=lambda port: port.name)
                )
    return "".join(f"{line}\n" for line in lines)


def _port(switch: Switch, bridge: Bridge, port: BridgePort) -> str:
    described = ", ".join(f"{name}={value}" for name, value in _options(switch, bridge, port).items())
    return (
        f"{port.name} {port.number}/{_dp_port_number(switch, port)}: "
        f"({_type(switch.ofproto, port)}{': ' if described else ''}{described})"
    )


def _dp_port_number(switch: Switch, port: BridgePort) -> str:
    return str(switch.ofproto.dp_ports.numbers.get(datapath_name(port), "none"))


def _options(switch: Switch, bridge: Bridge, port: BridgePort) -> dict[str, str]:
    """The options to print for a patch port or tunnel port.

    A standard UDP port and the default packet type are left out.
    """
    options = {} if port.kind.is_device else {**switch.applied.bridges[bridge.name].ports[port.name].wanted.row.options}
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
    ofproto = switch.ofproto
    refresh_if_cheap(ofproto, now)

    def describe(bridge: Bridge, port: BridgePort) -> dict[str, object]:
        config = _options(switch, bridge, port)
        described = {"ofport": str(port.number), "port_no": _dp_port_number(switch, port), "type": _type(ofproto, port)}
        return {**described, **({"config": config} if config else {})}

    def bridges(name: str) -> dict[str, object]:
        own = (bridge for bridge in ofproto.bridges.values() if datapath_of(bridge) == name)
        return {bridge.name: {port.name: describe(bridge, port) for port in bridge.ports.values()} for bridge in own}

    stats = {"hit": str(ofproto.hits), "missed": str(ofproto.misses)}
    return {name: {"bridges": bridges(name), "stats": stats} for name in datapaths(switch)}


def show_provider(switch: Switch, words: list[str], now: float) -> str:
    """`dpif/show-provider`: the datapath provider in use, and the reason for that choice."""
    return f"{switch.ofproto.datapath.description if switch.ofproto.bridges else 'none, because there is no bridge'}\n"


def list_datapaths(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/dump-dps`: list the datapaths."""
    return "".join(f"{name}\n" for name in datapaths(switch))


def list_bridges(switch: Switch, words: list[str], now: float) -> str:
    """`dpif/dump-dps`: list the bridges, as `TYPE@BRIDGE`."""
    return "".join(sorted(f"{bridge.datapath_type}@{name}\n" for name, bridge in switch.ofproto.bridges.items()))


def megaflows_by_datapath(ofproto: Ofproto, now: float) -> Generator[str, None, Counter[str]]:
    """Count the megaflows of each datapath, in steps."""
    by_bridge = Counter[str]()
    held = Counter[str]()
    for each in in_effect(ofproto, now):
        if each is not None:
            by_bridge[each.point.state.bridge] += 1
        yield ""
    for name, bridge in ofproto.bridges.items():
        held[datapath_of(bridge)] += by_bridge[name]
    return held


def show_datapath(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/show [-s] [DATAPATH]…`: print the datapath's counters and ports."""
    ofproto = switch.ofproto
    lines = []
    held = yield from megaflows_by_datapath(ofproto, now)
    ofproto.datapath.count_ports()
    for name in [asked_datapath(switch, [word]) for word in words if not word.startswith("-")] or datapaths(switch):
        lines += [
            f"{name}:",
            f"  lookups: hit:{ofproto.hits} missed:{ofproto.misses} lost:{ofproto.lost}",
            f"  flows: {held[name]}",
            *_kernel_counters(ofproto),
        ]
        lines.append(
            f"  port 0: {name.partition('@')[2]} ({'dummy-internal' if ofproto.underlay is not None else 'internal'})"
        )
        sharing: dict[int, list[BridgePort]] = {}
        for ingress in ofproto.ingress_ports.values():
            if datapath_of(ingress.bridge) == name and not ingress.port.peer:
                sharing.setdefault(ofproto.dp_ports.numbers[datapath_name(ingress.port)], []).append(ingress.port)
        for number, ports in sorted(sharing.items()):
            kind = "" if ports[0].kind is Kind.SYSTEM else f" ({_type(ofproto, ports[0])})"
            lines.append(f"  port {number}: {datapath_name(ports[0])}{kind}")
            if "-s" in words or "--statistics" in words:
                lines += _counters(ports)
    yield "".join(f"{line}\n" for line in lines)


def _kernel_counters(ofproto: Ofproto) -> list[str]:
    table = ofproto.datapath.kernel_table
    if table is None:
        return []
    try:
        counted = table.counters()
    except OSError as error:
        return [f"  kernel: could not read its counters ({error.strerror})"]
    per_packet = counted.mask_lookups / max(counted.hits + counted.misses, 1)
    # Scripts search the whole output for "missed:" and the like, so the second line must not repeat these words.
    return [
        f"  masks: hit:{counted.mask_lookups} total:{counted.masks} hit/pkt:{per_packet:.2f}",
        f"  kernel: flows={counted.flows} hit={counted.hits} missed={counted.misses} lost={counted.lost}",
    ]


def _counters(ports: Sequence[BridgePort]) -> Iterator[str]:
    def total(name: str) -> int:
        return sum(getattr(port, name) for port in ports)

    def of_device(name: str) -> int | str:
        return ports[0].device_counters.get(name, "?")

    yield (
        f"    RX packets:{total('rx_packets')} errors:{total('all_rx_errors')} dropped:{total('all_rx_dropped')} "
        f"overruns:{of_device('rx_over_err')} frame:{of_device('rx_frame_err')}"
    )
    yield (
        f"    TX packets:{total('tx_packets')} errors:{of_device('tx_errors')} dropped:{total('tx_dropped')} "
        "aborted:? carrier:?"
    )
    yield f"    collisions:{of_device('collisions')}"
    yield f"    RX bytes:{total('rx_bytes')}  TX bytes:{total('tx_bytes')}"


def change_number(switch: Switch, words: list[str], now: float) -> str:
    """`dpif-dummy/change-port-number DATAPATH PORT NUMBER`: give a port another datapath port number."""
    asked_datapath(switch, words)
    dp_ports = switch.ofproto.dp_ports.numbers
    number = whole_number(words[2])
    if words[1] not in dp_ports:
        raise CommandRefused("unknown port")
    if number <= 0 or number in dp_ports.values():
        raise CommandRefused("bad port number" if number <= 0 else "port number already in use")
    dp_ports[words[1]] = number
    return ""


COMMANDS = (
    Command("dpif-dummy/change-port-number", "dp port new-number", 3, 3, change_number),
    Command("dpif/show", "", 0, 0, with_json(show_dpif, dpif_as_json)),
    Command("dpif/show-provider", "", 0, 0, show_provider),
    Command("dpif/dump-dps", "", 0, 0, list_bridges),
    Command("dpctl/dump-dps", "", 0, 0, list_datapaths),
    Command("dpctl/show", "[-s] [dp...]", 0, 9, show_datapath),
)
