"""`pyovn observe`: reads packet samples from the local ovs-vswitchd, has ovn-controller describe them, and prints the
selected ones.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple, TextIO

from msgspec import json

from pyovn.cli.client import CommandError
from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Option, parse_options
from pyovn.diagnostics.engine.reach.traffic import BadTraffic, parse_traffic
from pyovn.diagnostics.tools.observe import text
from pyovn.diagnostics.tools.observe.describe import without_agent
from pyovn.diagnostics.tools.observe.event import Batch, Described, DescribeReply, DescribeRequest, Sampled
from pyovn.diagnostics.tools.observe.selection import ANY, Selection

USAGE = """\
usage: pyovn observe [OPTIONS] [SRC [DST [TRAFFIC...]]]
       pyovn observe [OPTIONS] [--from SRC] [--to DST] [TRAFFIC...]

Print the packets that this host drops, with the cause, and its new connections.
Stop with Ctrl-C. You need access to the switch's control socket, usually as root.

SRC, DST and TRAFFIC are as in `pyovn why`: a port, switch, @group, address or subnet,
`internet`, `any`, or a list such as any,-web; then icmp, tcp/443, all except udp/53.
Filters apply after NAT and load balancing, so name the VMs behind a VIP or floating IP.

OPTIONS
  --dropped           only drops
  --new               only new connections
  --json              print one JSON object on each line
  -h, --help          display this help message

The switch takes at most 50 samples of drops a second from each sender, and 200 in all,
and the same number for new connections. An extra line counts the packets that were not shown.
"""
OPTIONS = (
    *map(Option, ("dropped", "new", "json")),
    Option("from", "required"),
    Option("to", "required"),
    Option("help", short="h"),
)
INTERVAL_S = 0.5
SAME_CONNECTION_S = 30.0
"""Packets with the same ports, addresses and protocol within this many seconds are reported as one new connection. This
hides repeated SYNs, unanswered datagrams and further pings.
"""
WRONG = 2
"""The exit status for an invalid command line."""


class ObserveHost(NamedTuple):
    """The services that the command needs from its host."""

    ask: Callable[[str, Sequence[str]], str]
    """Sends a unixctl command to the named daemon and returns its reply; raises `CommandError`."""
    name: str
    """The name by which ovs-vswitchd distinguishes this observer from others."""
    now: Callable[[], float]
    clock: Callable[[float], str]
    """Formats a time stamp as a time of day."""
    out: TextIO
    err: TextIO


class Observation:
    """A running `pyovn observe`. Call `poll` immediately and then every `INTERVAL_S`. The constructor and `poll` raise
    `CommandError`.
    """

    def __init__(self, words: Sequence[str], around: ObserveHost) -> None:
        try:
            self.options = options = parse_options(words, OPTIONS)
            rest = list(options.operands)
            is_named = "from" in options or "to" in options
            senders, receivers = (
                options.last(side, rest.pop(0) if rest and not (is_named or _is_traffic(rest)) else ANY)
                for side in ("from", "to")
            )
            self._selection = Selection(senders, receivers, rest)
        except (OptionError, BadTraffic) as error:
            raise CommandError(str(error), WRONG) from None
        self._around = around
        self._has_begun = False
        self._has_agent = True
        self._has_switch = True
        self._connections: dict[tuple[object, ...], float] = {}

    def poll(self) -> None:
        """Print the events since the last call."""
        around = self._around
        as_json = "json" in self.options
        names = [] if self._has_begun else [*self._selection.names()]
        if names and (unknown := self._describe([], names).unknown):
            raise CommandError(
                f"this host knows no port, switch or port group called {unknown[0]}; use an IP address instead", WRONG
            )
        if (batch := self._read()) is None:
            return
        if batch.began and self._has_begun:
            around.err.write(
                "pyovn observe: the switch has restarted, or this command has paused; "
                "packets from that time are missing\n"
            )
        self._has_begun = True
        lines = [*text.lines(self._wanted(batch.events), around.clock, as_json=as_json)]
        if batch.left_out:
            lines.append(text.left_out(batch.left_out, around.now(), around.clock, as_json=as_json))
        around.out.write("".join(f"{line}\n" for line in lines))
        around.out.flush()

    def _read(self) -> Batch | None:
        """Fetch new samples from ovs-vswitchd. If it is unreachable, return None, or raise `CommandError` if it has
        never answered.
        """
        try:
            reply = self._around.ask("ovs-vswitchd", ["observe/read", self._around.name])
        except CommandError as error:
            if not self._has_begun:
                raise
            if self._has_switch:
                self._around.err.write(f"pyovn observe: {error}; waiting for it\n")
            self._has_switch = False
            return None
        self._has_switch = True
        return json.decode(reply, type=Batch)

    def close(self) -> None:
        """Tell ovs-vswitchd to stop sampling for this observer."""
        with suppress(CommandError):
            self._around.ask("ovs-vswitchd", ["observe/stop", self._around.name])

    def _wanted(self, events: Sequence[Sampled]) -> Iterator[tuple[Sampled, Described]]:
        kinds = {kind for kind in ("dropped", "new") if kind in self.options} or {"dropped", "new"}
        packets = [
            each
            for each in events
            if ("new" if each.fate == "new" else "dropped") in kinds and not self._is_known(each)
        ]
        oldest = self._around.now() - SAME_CONNECTION_S
        self._connections = {key: last for key, last in self._connections.items() if last > oldest}
        for packet, described in zip(packets, self._describe(packets, []).packets if packets else ()):
            if described is not None and self._selection.has(packet, described):
                yield packet, described

    def _is_known(self, packet: Sampled) -> bool:
        """Whether a sample belongs to a connection that was already reported. Also records when the connection was last
        seen.
        """
        if packet.fate != "new":
            return False
        key = (
            packet.in_port,
            packet.out_port,
            packet.src,
            packet.dst,
            packet.protocol,
            packet.src_port,
            packet.dst_port,
            packet.icmp_id,
        )
        is_known = key in self._connections
        self._connections[key] = packet.time
        return is_known

    def _describe(self, packets: list[Sampled], names: list[str]) -> DescribeReply:
        try:
            reply = self._around.ask(
                "ovn-controller", ["pyovn/observe", json.encode(DescribeRequest(packets, names)).decode()]
            )
        except CommandError:
            if self._has_agent:
                self._around.err.write(
                    "pyovn observe: pyovn's ovn-controller does not answer here, so names and causes are not shown\n"
                )
            self._has_agent = False
            return DescribeReply([*map(without_agent, packets)], names)
        self._has_agent = True
        return json.decode(reply, type=DescribeReply)


def _is_traffic(words: Sequence[str]) -> bool:
    """Whether the arguments are a TRAFFIC description. A leading `any` is taken as SRC or DST, although it is also
    valid TRAFFIC.
    """
    if words[0] == ANY:
        return False
    try:
        parse_traffic(words)
    except BadTraffic:
        return False
    return True
