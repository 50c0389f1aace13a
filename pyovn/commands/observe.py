"""`pyovn observe`: reads packet samples from the local ovs-vswitchd, has ovn-controller describe them, and prints the
selected ones.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress

from msgspec import json

from pyovn.cli.client import CommandError
from pyovn.cli.options import Option
from pyovn.commands.call import Call
from pyovn.commands.syntax import Syntax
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
"""
OPTIONS = (
    Option("from", "required", metavar="SRC", help="the senders and the receivers (default: any)"),
    Option("to", "required", metavar="DST", help="the senders and the receivers (default: any)"),
    Option("dropped", help="only drops"),
    Option("new", help="only new connections"),
    Option("json", help="print one JSON object on each line"),
)
NOTES = """\
The switch takes at most 50 samples of drops a second from each sender, and 200 in all,
and the same number for new connections. An extra line counts the packets that were not shown.
"""
SYNTAX = Syntax(USAGE, OPTIONS, NOTES)
INTERVAL_S = 0.5
SAME_CONNECTION_S = 30.0
"""Packets with the same ports, addresses and protocol within this many seconds are reported as one new connection. This
hides repeated SYNs, unanswered datagrams and further pings.
"""


def run(call: Call) -> int:
    observation = Observation(call)
    call.host.repeat(observation.poll, INTERVAL_S, observation.close, notice="watching this host's switch")
    return 0


def _selection(call: Call) -> Selection:
    words = list(call.words)
    is_named = "from" in call.options or "to" in call.options
    ends = []
    for side in ("from", "to"):
        if words and not is_named and not _is_traffic(words):
            ends.append(words.pop(0))
        else:
            ends.append(call.options.get(side) or ANY)
    try:
        return Selection(ends[0], ends[1], words)
    except BadTraffic as error:
        raise CommandError(str(error)) from None


class Observation:
    """A running `pyovn observe`. The constructor and `poll` raise `CommandError`."""

    def __init__(self, call: Call) -> None:
        self._call = call
        self._host = call.host
        self._selection = _selection(call)
        self._name = call.host.unique_name()
        """The name by which ovs-vswitchd distinguishes this observer from others."""
        self._has_begun = False
        self._has_agent = True
        self._has_switch = True
        self._connections: dict[tuple[object, ...], float] = {}

    def poll(self) -> None:
        """Print the events since the last call."""
        as_json = "json" in self._call.options
        names = [] if self._has_begun else [*self._selection.names()]
        if names and (unknown := self._describe([], names).unknown):
            raise CommandError(
                f"this host knows no port, switch or port group called {unknown[0]}; use an IP address instead"
            )
        if (batch := self._read()) is None:
            return
        if batch.began and self._has_begun:
            self._call.err.write(
                "pyovn observe: the switch has restarted, or this command has paused; "
                "packets from that time are missing\n"
            )
        self._has_begun = True
        lines = [*text.lines(self._wanted(batch.events), self._host.time_of_day, as_json=as_json)]
        if batch.left_out:
            lines.append(
                text.left_out(batch.left_out, self._host.switch_time(), self._host.time_of_day, as_json=as_json)
            )
        self._call.out.write("".join(f"{line}\n" for line in lines))

    def _read(self) -> Batch | None:
        """Fetch new samples from ovs-vswitchd. If it is unreachable, return None, or raise `CommandError` if it has
        never answered.
        """
        try:
            reply = self._host.ask("ovs-vswitchd", ["observe/read", self._name])
        except CommandError as error:
            if not self._has_begun:
                raise
            if self._has_switch:
                self._call.err.write(f"pyovn observe: {error}; waiting for it\n")
            self._has_switch = False
            return None
        self._has_switch = True
        return json.decode(reply, type=Batch)

    def close(self) -> None:
        """Tell ovs-vswitchd to stop sampling for this observer."""
        with suppress(CommandError):
            self._host.ask("ovs-vswitchd", ["observe/stop", self._name])

    def _wanted(self, events: Sequence[Sampled]) -> Iterator[tuple[Sampled, Described]]:
        kinds = {kind for kind in ("dropped", "new") if kind in self._call.options} or {"dropped", "new"}
        packets = [
            each
            for each in events
            if ("new" if each.fate == "new" else "dropped") in kinds and not self._is_known(each)
        ]
        oldest = self._host.switch_time() - SAME_CONNECTION_S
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
            reply = self._host.ask(
                "ovn-controller", ["pyovn/observe", json.encode(DescribeRequest(packets, names)).decode()]
            )
        except CommandError:
            if self._has_agent:
                self._call.err.write(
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
