"""The commands of ovs-ofctl for ports and their queues."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ofctl.call import dump_one
from pyovn.cli.ofctl.names import ports_of
from pyovn.openflow import ports
from pyovn.openflow.messages.port_stats import PortStatsRequest
from pyovn.openflow.messages.ports import PortConfig, PortDescRequest, PortMod
from pyovn.openflow.messages.queues import ALL_QUEUES, QueueConfigRequest, QueueStatsRequest
from pyovn.openflow.ports import format_port, parse_port
from pyovn.openflow.text.tokens import parse_number
from pyovn.openflow.versions import OF10

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ofctl.call import OfctlCall

_FEATURES = {
    "up": PortConfig.DOWN,
    "stp": PortConfig.NO_STP,
    "receive": PortConfig.NO_RECV,
    "receive-stp": PortConfig.NO_RECV_STP,
    "flood": PortConfig.NO_FLOOD,
    "forward": PortConfig.NO_FWD,
    "packet-in": PortConfig.NO_PACKET_IN,
}
"""For each keyword of `mod-port`, the configuration bit that it clears. With the prefix `no-`, the keyword sets that
bit.
"""


def _port(call: OfctlCall) -> int:
    text = call.word(1)
    try:
        return ports.NONE if text.lower() in ("", "all") else parse_port(text, call.names)
    except ValueError:
        raise CommandError(f"{call.switch}: unknown port `{text}'") from None


def _queue(call: OfctlCall) -> int:
    return ALL_QUEUES if call.word(2).lower() in ("", "all") else parse_number(call.words[2], 32, "queue")


def dump_ports(call: OfctlCall) -> None:
    """`dump-ports SWITCH [PORT]`: print the statistics of ports."""
    call.dump(PortStatsRequest(_port(call)))


def dump_ports_desc(call: OfctlCall) -> None:
    """`dump-ports-desc SWITCH [PORT]`: print the ports."""
    wanted = _port(call)
    dump_one(call, PortDescRequest(wanted), None if wanted == ports.NONE else lambda port: port.number == wanted)


def mod_port(call: OfctlCall) -> None:
    """`mod-port SWITCH PORT CHANGE`: set a port up or down, or [no-]receive, forward, flood, packet-in, stp,
    receive-stp.
    """
    _, name, word = call.words
    change = "no-up" if word.lower() == "down" else word.lower()
    bit = _FEATURES.get(change.removeprefix("no").removeprefix("-"))
    if bit is None:
        raise CommandError(
            f"unknown mod-port command '{word}'; "
            f"there are up, down, {', '.join(f'[no-]{each}' for each in list(_FEATURES)[1:])}"
        )
    client = call.connect()
    port = next(
        (port for port in ports_of(client) if name in (port.name, str(port.number), format_port(port.number))), None
    )
    if port is None:
        raise CommandError(f"{call.switch}: couldn't find port `{name}'")
    client.send_checked(PortMod(port.number, port.hw_addr, bit if change.startswith("no") else 0, bit))


def queue_stats(call: OfctlCall) -> None:
    """`queue-stats SWITCH [PORT [QUEUE]]`: print the statistics of queues."""
    call.dump(QueueStatsRequest(_port(call), _queue(call)))


def queue_get_config(call: OfctlCall) -> None:
    """`queue-get-config SWITCH [PORT [QUEUE]]`: print the rates of queues."""
    wanted = [_port(call)]
    queue = _queue(call)
    client = call.connect()
    if wanted == [ports.NONE] and client.version == OF10:
        wanted = [port.number for port in ports_of(client) if port.number < ports.MAX]
    for number in wanted:
        call.dump(QueueConfigRequest(number, queue), client)
