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
    known = {name for each in datapaths(switch) for name in (each, each.partition("@")[2])}
    return [word for word in words if word not in known and not word.startswith("-")]


def dump_connections(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/dump-conntrack [-m] [-s] [DATAPATH] [zone=N]`: print the tracked connections."""
    zone = _zone(_without_datapath(switch, words))
    more = "-m" in words or "--more" in words
    counted = "-s" in words or "--statistics" in words
    return (
        "".join(f"{_connection(each, more=more, counted=counted)}\n" for each in some)
        for some in _slices(switch, zone, now)
    )


def _slices(switch: Switch, zone: int | None, now: float) -> Iterator[list[Connection]]:
    """The connections of a dump, in batches between which the caller may pause."""
    batch: list[Connection] = []
    for connection in switch.ofproto.datapath.connections.dump(zone, now):
        if connection is None:
            yield batch
            batch = []
        else:
            batch.append(connection)
    yield batch


def _zone(words: Sequence[str]) -> int | None:
    for word in words:
        if not word.startswith("zone=") or not _is_zone(word[5:]):
            raise CommandRefused(f"datapath not found {INVALID}")
        return int(word[5:])
    return None


def _connection(connection: Connection, *, more: bool, counted: bool) -> str:
    key = connection.original
    states = connection.tcp_states
    parts = [
        _PROTOCOLS.get(key.protocol, str(key.protocol)),
        f"orig=({_tuple(key)})",
        f"reply=({_tuple(connection.reply)})",
    ]
    parts += [f"zone={key.zone}"] if key.zone else []
    parts += ["status=" + "|".join(str(each.name) for each in connection.status)] if more else []
    parts += [f"timeout={max(0, int(connection.timeout_s))}"] if counted else []
    parts += [f"mark={connection.mark}"] if connection.mark else []
    parts += [f"labels={connection.label:#x}"] if connection.label else []
    if states:
        parts.append(
            f"protoinfo=(state_orig={states[1]},state_reply={states[2]})" if more else f"protoinfo=(state={states[0]})"
        )
    parts += [f"helper={connection.helper}"] if connection.helper else []
    return ",".join(parts)


def _tuple(key: Key) -> str:
    text = format_ipv4 if key.family == 4 else format_ipv6
    ends = f"src={text(key.src)},dst={text(key.dst)}"
    if key.protocol in (ICMP, ICMPV6):
        return f"{ends},id={key.sport},type={key.dport},code=0"
    return f"{ends},sport={key.sport},dport={key.dport}"


def flush_connections(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/flush-conntrack [DATAPATH] [zone=N] [mark=X[/M]] [labels=X[/M]] [TUPLE [TUPLE]]`: deletes connections that
    match every argument.
    """
    try:
        wanted = parse_flush(_without_datapath(switch, words))
    except ValueError as error:
        raise CommandRefused(f"{error} {INVALID}") from None
    return ("" for request in directed(wanted) for _ in switch.ofproto.datapath.connections.flush(request))


def show_statistics(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/ct-stats-show [-m] [DATAPATH] [zone=N]`: print the number of connections of each protocol."""
    zone = _zone(_without_datapath(switch, words))
    counts = Counter[str]()
    phases = Counter[str]()
    for some in _slices(switch, zone, now):
        counts.update(_PROTOCOLS.get(each.original.protocol, "other").upper() for each in some)
        phases.update(each.tcp_states[0] for each in some if each.tcp_states)
        yield ""
    lines = ["Connections Stats:", f"    Total: {counts.total()}"]
    for name in ("TCP", "UDP", "SCTP", "ICMP", "ICMPV6", "OTHER"):
        lines += [f"  {name}: {counts[name]}"] if counts[name] else []
        if name == "TCP" and phases and "-m" in words:
            lines += [
                "    Conn per TCP states:",
                *(f"\t  [{phase}]={phases[phase]}" for phase in _TCP_STATES if phases[phase]),
            ]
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
    default, limits = switch.ofproto.datapath.connections.limits(_zones(_without_datapath(switch, words)))
    return f"default limit={default}\n" + "".join(
        f"zone={zone},limit={limit},count={count}\n" for zone, limit, count in limits
    )


def _is_zone(text: str) -> bool:
    return text.isdecimal() and int(text) <= 0xFFFF


def _zones(words: Sequence[str]) -> list[int]:
    numbers = [text for word in words for text in word.removeprefix("zone=").split(",") if text]
    if not all(map(_is_zone, numbers)):
        raise CommandRefused(f"invalid zone {INVALID}")
    return [int(number) for number in numbers]


def set_limits(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ct-set-limits [DATAPATH] [default=L] [zone=N,limit=L]…`: limit the number of connections of zones."""
    limits: dict[int | None, int] = {}
    for word in _without_datapath(switch, words):
        parts = dict(part.partition("=")[::2] for part in word.split(","))
        zone = parts.get("zone", "")
        limit = parts.get("default", parts.get("limit", ""))
        if not limit.isdecimal() or int(limit) >> 32 or ("default" not in parts and not _is_zone(zone)):
            raise CommandRefused(f"failed to parse zone limit {INVALID}")
        limits[None if "default" in parts else int(zone)] = int(limit)
    _change_limits(switch, limits)
    return ""


def remove_limits(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ct-del-limits [DATAPATH] [default] [zone=N[,N]…]`: remove the connection limits of zones."""
    rest = _without_datapath(switch, words)
    zones = (*_zones([word for word in rest if word != "default"]), *[None] * ("default" in rest))
    _change_limits(switch, dict.fromkeys(zones))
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
