"""The commands of ovs-ofctl that can send packets."""

from __future__ import annotations

from pyovn.cli.ofctl.changes import first_word, read_lines, send_changes
from pyovn.openflow import ports
from pyovn.openflow.match import from_slots
from pyovn.openflow.messages.packets import PacketOut
from pyovn.openflow.ports import format_port, parse_port
from pyovn.openflow.text.flow_formats import ANY_FORMAT, formats_since
from pyovn.openflow.text.flow_parse import action_formats, parse_checked_actions, split_actions
from pyovn.openflow.text.match_text import add_condition
from pyovn.openflow.text.tokens import each_pair, parse_hex, require
from pyovn.openflow.versions import OF15
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from pyovn.cli.ofctl.call import OfctlCall
    from pyovn.openflow.message_registry import Message

_ETHERNET_HEADER = 14


def _frame(text: str) -> bytes:
    frame = parse_hex(text, "Trailing garbage in packet data")
    require(len(frame) >= _ETHERNET_HEADER, "Packet data too short for Ethernet")
    return frame


def packet_of(call: OfctlCall, text: str, command: None = None) -> tuple[PacketOut, int]:
    """Parse `in_port=PORT packet=HEX actions=ACTIONS`, with optional pipeline fields; also returns the flow formats
    that can express it.
    """
    head, tail = split_actions(text)
    slots: dict[int, tuple[int, int]] = {}
    frames = []

    def take(key: str, value: str) -> None:
        require(value, f"field {key} missing value")
        if key == "packet":
            frames.append(_frame(value))
            return
        require(add_condition(slots, key, value, call.names), f"unknown keyword {key}")
        require(
            not any(slot.ETH_SRC <= at < slot.REG0 for at in slots),
            f"{key} is not a valid pipeline field for PACKET_OUT",
        )

    each_pair(head, take)
    require(frames, "must specify packet")
    port = slots.pop(slot.IN_PORT, (ports.CONTROLLER, 0))[0]
    require(
        not ports.MAX <= port < ports.CONTROLLER, f"{format_port(port)} is not a valid OpenFlow port for PACKET_OUT"
    )
    actions = parse_checked_actions(tail or "", call.names, offset=len(text) - len(tail or ""))
    formats = action_formats(actions, instructions=False) & (
        formats_since(OF15) if any(value for value, _ in slots.values()) else ANY_FORMAT
    )
    return PacketOut(frames[-1], actions, port, metadata=from_slots(slots)), formats


def packet_out(call: OfctlCall) -> None:
    """`packet-out SWITCH PACKET...`: send packets: "in_port=PORT packet=HEX actions=ACTIONS", or the words PORT ACTIONS
    HEX...
    """
    if len(call.words) == 2:
        packet, formats = packet_of(call, call.words[1])
        send_changes(call, [packet], formats)
        return
    require(len(call.words) > 3, "must specify packet")
    port = parse_port(call.words[1], call.names)
    actions = parse_checked_actions(call.words[2], call.names)
    send_changes(
        call,
        [PacketOut(_frame(text), actions, port) for text in call.words[3:]],
        action_formats(actions, instructions=False),
    )


def bundle(call: OfctlCall) -> None:
    """`bundle SWITCH FILE`: carry out all lines of a file or none; each begins with flow, group or packet-out."""
    from pyovn.cli.ofctl.flows import flow_of
    from pyovn.cli.ofctl.groups import group_of

    kinds: dict[str, Callable[[OfctlCall, str, None], tuple[Message, int]]] = {
        "flow": flow_of,
        "group": group_of,
        "packet-out": packet_of,
    }

    def parse(line: str) -> tuple[Message, int]:
        rest, parser = first_word(line, kinds, None)
        if parser is None:
            raise ValueError(f"Unsupported bundle message type: {line.split()[0]}")
        return parser(call, rest, None)

    send_changes(call, *read_lines(call, call.words[1], parse), bundled=True)
