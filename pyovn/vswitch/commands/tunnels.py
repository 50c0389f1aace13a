"""The commands `ovs/route/…` and `tnl/…`, which manage the routes and neighbors that ovs-vswitchd itself keeps for
tunnels.

The route and neighbor commands fail if tunnels use the kernel's routing and neighbor tables.
"""

from __future__ import annotations

from collections import Counter
from ipaddress import ip_address, ip_interface

from pyovn.core.number import whole_number
from pyovn.openflow.text.value_text import hexadecimal
from pyovn.packet.address import format_mac
from pyovn.packet.ethernet import mac_from_text
from pyovn.vswitch.commands.command import Command, CommandRefused
from pyovn.vswitch.model.dp_ports import datapath_name
from pyovn.vswitch.model.ofproto import every_tunnel
from pyovn.vswitch.model.underlay import (
    Address,
    Route,
    Underlay,
    add_route,
    address_of,
    find_route,
    learn_neighbor,
    source_for,
)
from pyovn.vswitch.switch import Switch
from pyovn.vswitch.tunnel.encap import FIRST_SOURCE, SOURCES

MAX_AGING_S = 3600


def _underlay(switch: Switch) -> Underlay:
    if switch.ofproto.underlay is None:
        raise CommandRefused("tunnels use the kernel's routing and neighbor tables: see `ip route` and `ip neigh`")
    return switch.ofproto.underlay


def _address(text: str, problem: str = "bad IP address") -> Address:
    try:
        return ip_address(text)
    except ValueError:
        raise CommandRefused(problem) from None


def _marks(words: list[str]) -> tuple[int, Address | None, list[str]]:
    """Split the arguments into the values of `pkt_mark=` and `src=`, and the remaining arguments."""
    mark = 0
    source = None
    rest = []
    for word in words:
        name, _, value = word.partition("=")
        if name == "pkt_mark" and value.isdecimal():
            mark = int(value)
        elif name == "src":
            source = _address(value, "Invalid pkt_mark or src")
        elif name != "table":
            rest.append(word)
    return mark, source, rest


def add(switch: Switch, words: list[str], now: float) -> str:
    """`ovs/route/add IP/PLEN DEVICE [GATEWAY] [pkt_mark=MARK] [src=IP]`: add a route for userspace tunnels."""
    underlay = _underlay(switch)
    try:
        prefix = ip_interface(words[0])
    except ValueError:
        raise CommandRefused("Invalid 'ip/plen' parameter") from None
    mark, source, gateway = _marks(words[2:])
    hop = _address(gateway[0], "Invalid pkt_mark, IP gateway or src_ip") if gateway else None
    source_ip = source or source_for(underlay, words[1], hop or prefix.ip)
    if source_ip is None:
        raise CommandRefused("Error while inserting route.")
    add_route(underlay, Route(prefix.network, words[1], hop, source_ip, mark, by_user=True))
    return "OK"


def delete(switch: Switch, words: list[str], now: float) -> str:
    """`ovs/route/del IP/PLEN [pkt_mark=MARK]`: delete a route for userspace tunnels."""
    underlay = _underlay(switch)
    try:
        network = ip_interface(words[0]).network
    except ValueError:
        raise CommandRefused("Invalid 'ip/plen' parameter") from None
    mark = _marks(words[1:])[0]
    kept = [
        route for route in underlay.routes if not (route.by_user and (route.network, route.mark) == (network, mark))
    ]
    if len(kept) == len(underlay.routes):
        raise CommandRefused("Not found")
    underlay.routes = kept
    return "OK"


def show(switch: Switch, words: list[str], now: float) -> str:
    """`ovs/route/show`: print the routing table for tunnels."""
    return "Route Table:\n" + "".join(f"{_route(route)}\n" for route in _underlay(switch).routes)


def _route(route: Route) -> str:
    parts = [f"{'User' if route.by_user else 'Cached'}: {route.network}"]
    if route.mark:
        parts.append(f"MARK {route.mark}")
    parts.append(f"dev {route.device}")
    if route.gateway:
        parts.append(f"GW {route.gateway}")
    if route.source:
        parts.append(f"SRC {route.source}")
    if route.is_local:
        parts.append("local")
    return " ".join(parts)


def lookup(switch: Switch, words: list[str], now: float) -> str:
    """`ovs/route/lookup IP [pkt_mark=MARK] [src=IP]`: print the route that a tunnel to the address uses."""
    target = _address(words[0], "Invalid 'ip/plen' parameter")
    mark, source, _ = _marks(words[1:])
    route = find_route(_underlay(switch), target, mark, source)
    if route is None:
        raise CommandRefused("Not found")
    return (
        f"src {route.source}\ngateway {route.gateway or ('::' if target.version == 6 else '0.0.0.0')}\n"
        f"dev {route.device}\n"
    )


def set_neighbor(switch: Switch, words: list[str], now: float) -> str:
    """`tnl/neigh/set BRIDGE IP MAC`: set the MAC address of a tunnel's next hop."""
    address = _address(words[1])
    try:
        mac = mac_from_text(words[2])
    except ValueError:
        raise CommandRefused("bad MAC address") from None
    learn_neighbor(_underlay(switch), words[0], address, mac, now)
    return "OK"


def show_neighbors(switch: Switch, words: list[str], now: float) -> str:
    """`tnl/neigh/show`: print the ARP and ND cache for tunnels."""
    lines = [f"{'IP':<46}{'MAC':<20}Bridge", "=" * 74]
    for (device, address), neighbor in _underlay(switch).neighbors.items():
        lines.append(
            f"{address!s:<46}{format_mac(neighbor.mac)}   {device}{'' if now < neighbor.expires else ' STALE'}"
        )
    return "\n".join(lines) + "\n"


def flush_neighbors(switch: Switch, words: list[str], now: float) -> str:
    """`tnl/neigh/flush`: empty the ARP and ND cache for tunnels."""
    _underlay(switch).neighbors.clear()
    return "OK"


def age_neighbors(switch: Switch, words: list[str], now: float) -> str:
    """`tnl/neigh/aging [SECONDS]`: print or set the lifetime of ARP and ND cache entries."""
    underlay = _underlay(switch)
    if not words:
        return str(int(underlay.aging_s))
    if not words[0].isdecimal() or not 0 < int(words[0]) <= MAX_AGING_S:
        raise CommandRefused("bad aging value")
    underlay.aging_s = int(words[0])
    for key, neighbor in underlay.neighbors.items():
        underlay.neighbors[key] = neighbor._replace(expires=min(neighbor.expires, now + underlay.aging_s))
    return "OK"


def show_ports(switch: Switch, words: list[str], now: float) -> str:
    """`tnl/ports/show [-v]`: print the datapath's tunnel ports, each with the number of OpenFlow ports that
    share it.
    """
    users = Counter(datapath_name(port) for port in every_tunnel(switch.ofproto))
    return "Listening ports:\n" + "".join(
        f"{name} ({switch.ofproto.dp_ports.numbers[name]}) ref_cnt={users[name]}\n" for name in sorted(users)
    )


def _format_endpoint(address: int | None, family: int) -> str:
    if address is None:
        return "flow"
    return str(address_of(address, family if address else 6))


def list_tunnels(switch: Switch, words: list[str], now: float) -> str:
    """`ofproto/list-tunnels`: print the endpoints and key that each tunnel port matches."""
    lines = []
    for port in every_tunnel(switch.ofproto):
        config = port.tunnel
        dp_port = switch.ofproto.dp_ports.numbers[datapath_name(port)]
        assert config is not None
        ends = [_format_endpoint(end, config.family) for end in (config.local, config.remote)]
        key = "flow" if config.in_key is None else hexadecimal(config.in_key)
        lines.append(
            f"port {dp_port}: {port.name} ({port.kind.value}: {'->'.join(ends)}, key={key}, legacy_l2, dp "
            f"port={dp_port})\n"
        )
    return "".join(lines)


def source_range(switch: Switch, words: list[str], now: float) -> str:
    """`tnl/egress_port_range [MIN MAX]`: print or set the range of UDP source ports of tunnel packets."""
    underlay = switch.ofproto.underlay
    if not words:
        sources = (underlay and underlay.sources) or range(FIRST_SOURCE, FIRST_SOURCE + SOURCES)
        return f"Tunnel UDP source port range: {sources[0]}-{sources[-1]}\n"
    ends = sorted(map(whole_number, words))
    if len(ends) != 2 or not 0 < ends[0] <= ends[1] <= 0xFFFF:
        raise CommandRefused("the port range must be given as two UDP port numbers")
    _underlay(switch).sources = range(ends[0], ends[1] + 1)
    return "OK"


COMMANDS = (
    Command("ofproto/list-tunnels", "", 0, 0, list_tunnels),
    Command("tnl/ports/show", "-v", 0, 1, show_ports),
    Command("tnl/egress_port_range", "[min max]", 0, 2, source_range),
    Command("ovs/route/add", "ip/plen dev [gw] [pkt_mark=mark] [src=src_ip]", 2, 6, add),
    Command("ovs/route/del", "ip/plen [pkt_mark=mark]", 1, 3, delete),
    Command("ovs/route/show", "", 0, 1, show),
    Command("ovs/route/lookup", "ip_addr [pkt_mark=mark] [src=src_ip]", 1, 3, lookup),
    *(
        Command(f"tnl/{family}/{name}", usage, min_args, max_args, answer)
        for family in ("neigh", "arp")
        for name, usage, min_args, max_args, answer in (
            ("show", "", 0, 0, show_neighbors),
            ("set", "BRIDGE IP MAC", 3, 3, set_neighbor),
            ("flush", "", 0, 0, flush_neighbors),
            ("aging", "[SECS]", 0, 1, age_neighbors),
        )
    ),
)
