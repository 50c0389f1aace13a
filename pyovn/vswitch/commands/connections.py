"""The commands `dpctl/…-conntrack` and `dpctl/ct-…`: tracked connections and their limits."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from pyovn.openflow.text.flush_text import parse_flush
from pyovn.packet.address import format_ipv4, format_ipv6
from pyovn.packet.flow import ICMP, ICMPV6, SCTP, TCP, UDP
from pyovn.vswitch.commands.command import Command, CommandRefused
from pyovn.vswitch.commands.datapaths import datapath_command, datapaths
from pyovn.vswitch.conntrack.entry import Conntrack
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.conntrack.selection import directed
from pyovn.vswitch.datapath.interface import Connection
from pyovn.vswitch.switch import Switch

_PROTOCOLS = {TCP: "tcp", UDP: "udp", SCTP: "sctp", ICMP: "icmp", ICMPV6: "icmpv6"}
_TCP_STATES = (
    "CLOSED", "LISTEN", "SYN_SENT", "SYN_RECV", "ESTABLISHED", "CLOSE_WAIT", "FIN_WAIT_1", "CLOSING",
    "LAST_ACK", "FIN_WAIT_2", "TIME_WAIT",
)  # fmt: skip
INVALID = "(Invalid argument)"


def _without_datapath(switch: Switch, words: Sequence[str]) -> list[str]:
    """The arguments without options and without the name of a datapath; all datapaths share one connection table.

    An unknown name stays, so the caller refuses it as an invalid argument.
    """
    known = set()
    for full_name in datapaths(switch):
        _type, _, short_name = full_name.partition("@")
        known |= {full_name, short_name}
    return [word for word in words if word not in known and not word.startswith("-")]


def dump_connections(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/dump-conntrack [-m] [-s] [DATAPATH] [zone=N]`: print the tracked connections."""
    zone = _parse_zone(_without_datapath(switch, words))
    more = "-m" in words or "--more" in words
    statistics = "-s" in words or "--statistics" in words

    def format_batch(batch: list[Connection]) -> str:
        return "".join(_format_connection(connection, more=more, statistics=statistics) + "\n" for connection in batch)

    return (format_batch(batch) for batch in _dump_in_batches(switch, zone, now))


def _dump_in_batches(switch: Switch, zone: int | None, now: float) -> Iterator[list[Connection]]:
    """The connections of a dump, in batches between which the caller may pause."""
    batch: list[Connection] = []
    for connection in switch.ofproto.datapath.connections.dump(zone, now):
        if connection is None:
            yield batch
            batch = []
        else:
            batch.append(connection)
    yield batch


def _parse_zone(words: Sequence[str]) -> int | None:
    """The zone of an optional argument `zone=N`."""
    if not words:
        return None
    name, _, number = words[0].partition("=")
    if name != "zone" or not _is_zone(number):
        raise CommandRefused(f"datapath not found {INVALID}")
    return int(number)


def _format_connection(connection: Connection, *, more: bool, statistics: bool) -> str:
    key = connection.original
    parts = [
        _PROTOCOLS.get(key.protocol, str(key.protocol)),
        f"orig=({_format_tuple(key)})",
        f"reply=({_format_tuple(connection.reply)})",
    ]
    if key.zone:
        parts.append(f"zone={key.zone}")
    if more:
        parts.append("status=" + "|".join(str(flag.name) for flag in connection.status))
    if statistics:
        parts.append(f"timeout={max(0, int(connection.timeout_s))}")
    if connection.mark:
        parts.append(f"mark={connection.mark}")
    if connection.label:
        parts.append(f"labels={connection.label:#x}")
    if connection.tcp_states:
        state, original_state, reply_state = connection.tcp_states
        if more:
            parts.append(f"protoinfo=(state_orig={original_state},state_reply={reply_state})")
        else:
            parts.append(f"protoinfo=(state={state})")
    if connection.helper:
        parts.append(f"helper={connection.helper}")
    return ",".join(parts)


def _format_tuple(key: Key) -> str:
    format_address = format_ipv4 if key.family == 4 else format_ipv6
    addresses = f"src={format_address(key.src)},dst={format_address(key.dst)}"
    if key.protocol in (ICMP, ICMPV6):
        return f"{addresses},id={key.sport},type={key.dport},code=0"
    return f"{addresses},sport={key.sport},dport={key.dport}"


def flush_connections(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/flush-conntrack [DATAPATH] [zone=N] [mark=X[/M]] [labels=X[/M]] [TUPLE [TUPLE]]`: deletes connections that
    match every argument.
    """
    try:
        selection = parse_flush(_without_datapath(switch, words))
    except ValueError as error:
        raise CommandRefused(f"{error} {INVALID}") from None
    connections = switch.ofproto.datapath.connections
    # The command prints nothing. Each empty string lets the caller pause.
    return ("" for request in directed(selection) for _ in connections.flush(request))


def show_statistics(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/ct-stats-show [-m] [DATAPATH] [zone=N]`: print the number of connections of each protocol."""
    zone = _parse_zone(_without_datapath(switch, words))
    protocols = Counter[str]()
    states = Counter[str]()
    for batch in _dump_in_batches(switch, zone, now):
        for connection in batch:
            protocol = _PROTOCOLS.get(connection.original.protocol, "other")
            protocols[protocol.upper()] += 1
            if connection.tcp_states:
                states[connection.tcp_states[0]] += 1
        yield ""

    lines = ["Connections Stats:", f"    Total: {protocols.total()}"]
    for protocol in ("TCP", "UDP", "SCTP", "ICMP", "ICMPV6", "OTHER"):
        if protocols[protocol]:
            lines.append(f"  {protocol}: {protocols[protocol]}")
        if protocol == "TCP" and states and "-m" in words:
            lines.append("    Conn per TCP states:")
            lines += [f"\t  [{state}]={states[state]}" for state in _TCP_STATES if states[state]]
    yield "\n".join(lines) + "\n"


# Conntrack settings and zone limits


def python_conntrack(switch: Switch) -> Conntrack:
    """The Python connection tracker, which holds the conntrack settings of the Python and eBPF datapaths.

    Raises `CommandRefused` if the datapath is the openvswitch kernel module, which lacks these settings.
    """
    if not switch.ofproto.datapath.follows_tracker:
        raise CommandRefused("the openvswitch module does not have this setting (Operation not supported)")
    return switch.userspace.conntrack


def show_max_connections(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ct-get-maxconns [DATAPATH]`: print the maximum number of tracked connections."""
    return f"{python_conntrack(switch).max_connections}\n"


def set_max_connections(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ct-set-maxconns [DATAPATH] N`: set the maximum number of tracked connections."""
    if not words[-1].isdecimal():
        raise CommandRefused(f"maxconns missing or malformed {INVALID}")
    python_conntrack(switch).max_connections = int(words[-1])
    return "setting maxconns successful\n"


def count_connections(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/ct-get-nconns [DATAPATH]`: print the number of tracked connections."""
    total = 0
    for count in switch.ofproto.datapath.connections.count(now):
        total += count
        yield ""
    yield f"{total}\n"


def show_interval(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ct-get-sweep-interval [DATAPATH]`: print the interval between sweeps for expired connections, in
    milliseconds.
    """
    return f"{int(python_conntrack(switch).sweep_s * 1000)}\n"


def set_interval(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ct-set-sweep-interval [DATAPATH] MS`: set how often expired connections are removed."""
    if not words[-1].isdecimal() or not int(words[-1]):
        raise CommandRefused(f"invalid sweep value {INVALID}")
    python_conntrack(switch).sweep_s = int(words[-1]) / 1000
    return "setting sweep interval successful\n"


def show_limits(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ct-get-limits [DATAPATH] [zone=N[,N]…]`: print the connection limit and count of zones."""
    zones = _parse_zones(_without_datapath(switch, words))
    default, limits = switch.ofproto.datapath.connections.limits(zones)
    lines = [f"default limit={default}\n"]
    lines += [f"zone={zone},limit={limit},count={count}\n" for zone, limit, count in limits]
    return "".join(lines)


def _is_zone(text: str) -> bool:
    return text.isdecimal() and int(text) <= 0xFFFF


def _parse_zones(words: Sequence[str]) -> list[int]:
    numbers = [text for word in words for text in word.removeprefix("zone=").split(",") if text]
    if not all(map(_is_zone, numbers)):
        raise CommandRefused(f"invalid zone {INVALID}")
    return [int(number) for number in numbers]


def set_limits(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ct-set-limits [DATAPATH] [default=L] [zone=N,limit=L]…`: limit the number of connections of zones."""
    limits = dict(_parse_limit(word) for word in _without_datapath(switch, words))
    _change_limits(switch, limits)
    return ""


def _parse_limit(word: str) -> tuple[int | None, int]:
    """The zone and limit of `zone=N,limit=L`, or None and the limit of `default=L`."""
    settings = {}
    for setting in word.split(","):
        name, _, value = setting.partition("=")
        settings[name] = value

    zone = settings.get("zone", "")
    limit = settings.get("default", settings.get("limit", ""))
    if limit.isdecimal() and int(limit) <= 0xFFFFFFFF:
        if "default" in settings:
            return None, int(limit)
        if _is_zone(zone):
            return int(zone), int(limit)
    raise CommandRefused(f"failed to parse zone limit {INVALID}")


def remove_limits(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ct-del-limits [DATAPATH] [default] [zone=N[,N]…]`: remove the connection limits of zones."""
    arguments = _without_datapath(switch, words)
    zones = _parse_zones([word for word in arguments if word != "default"])
    limits: dict[int | None, None] = dict.fromkeys(zones)
    if "default" in arguments:
        limits[None] = None
    _change_limits(switch, limits)
    return ""


def _change_limits(switch: Switch, limits: Mapping[int | None, int | None]) -> None:
    """Set or remove limits, unless the database sets one of them. The zone None is the default."""
    for zone in limits:
        if zone in switch.applied.ct_limits:
            which = "the default limit" if zone is None else f"the limit of zone {zone}"
            raise CommandRefused(
                f"the database sets {which}; use ovs-vsctl set-zone-limit or del-zone-limit (Operation not permitted)"
            )
    for zone, limit in limits.items():
        switch.ofproto.datapath.connections.set_limit(zone, limit)


def show_sequence_check(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ct-get-tcp-seq-chk [DATAPATH]`: print whether TCP sequence numbers are checked."""
    return f"TCP sequence checking: {'enabled' if python_conntrack(switch).checks_sequence else 'disabled'}\n"


def check_sequence(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ct-enable-tcp-seq-chk [DATAPATH]`: keep checking the TCP sequence numbers of new connections after they
    are established.
    """
    python_conntrack(switch).checks_sequence = True
    return "enabling TCP sequence checking successful\n"


def trust_sequence(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ct-disable-tcp-seq-chk [DATAPATH]`: stop checking TCP sequence numbers."""
    python_conntrack(switch).checks_sequence = False
    return "disabling TCP sequence checking successful\n"


COMMANDS = (
    Command("dpctl/dump-conntrack", "[-m] [-s] [dp] [zone=N]", 0, 4, dump_connections),
    Command(
        "dpctl/flush-conntrack",
        "[dp] [zone=N] [mark=X[/M]] [labels=Y[/N]] [ct-orig-tuple [ct-reply-tuple]]",
        0,
        6,
        flush_connections,
    ),
    Command("dpctl/ct-stats-show", "[-m] [dp] [zone=N]", 0, 3, show_statistics),
    datapath_command("dpctl/ct-get-maxconns", "[dp]", 0, 1, show_max_connections),
    datapath_command("dpctl/ct-set-maxconns", "[dp] maxconns", 1, 2, set_max_connections),
    datapath_command("dpctl/ct-get-nconns", "[dp]", 0, 1, count_connections),
    datapath_command("dpctl/ct-get-sweep-interval", "[dp]", 0, 1, show_interval),
    datapath_command("dpctl/ct-set-sweep-interval", "[dp] ms", 1, 2, set_interval),
    datapath_command("dpctl/ct-get-tcp-seq-chk", "[dp]", 0, 1, show_sequence_check),
    datapath_command("dpctl/ct-enable-tcp-seq-chk", "[dp]", 0, 1, check_sequence),
    datapath_command("dpctl/ct-disable-tcp-seq-chk", "[dp]", 0, 1, trust_sequence),
    Command("dpctl/ct-get-limits", "[dp] [zone=N1[,N2]...]", 0, 9, show_limits),
    Command("dpctl/ct-set-limits", "[dp] [default=L] [zone=N,limit=L]...", 1, 99, set_limits),
    Command("dpctl/ct-del-limits", "[dp] [default] [zone=N1[,N2]...]", 1, 9, remove_limits),
)
