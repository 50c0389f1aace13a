"""The commands of ovs-ofctl that print a switch's asynchronous messages.

They print on the standard error, which a daemon keeps open.
"""

from __future__ import annotations

from pyovn.cli.client import CommandError, Unreachable
from pyovn.cli.ofctl.client import ECHO_REQUEST_TYPE
from pyovn.cli.ofctl.decoding import format_time, message_from_hex
from pyovn.cli.ofctl.flows import flow_of
from pyovn.cli.ofctl.packets import packet_of
from pyovn.cli.ofctl.switch import config_of
from pyovn.core import management
from pyovn.core.value import replace
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.message_registry import HEAD, decode, encode
from pyovn.openflow.messages.flow_mods import FlowCommand
from pyovn.openflow.messages.flow_parts import ANY_GROUP
from pyovn.openflow.messages.monitors import MONITOR_FLAGS, FlowMonitor, FlowMonitorRequest
from pyovn.openflow.messages.packets import PacketIn, PacketInFormat, Resume, SetPacketInFormat
from pyovn.openflow.messages.session import BarrierRequest
from pyovn.openflow.messages.switch import INVALID_TTL_TO_CONTROLLER, SetConfig
from pyovn.openflow.text.flow_formats import ANY_FORMAT, formats_of, formats_since
from pyovn.openflow.text.tokens import parse_number, require, split_list
from pyovn.openflow.versions import OF10, OF11, OF12, OF14

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ofctl.call import OfctlCall
    from pyovn.cli.ofctl.client import OpenFlowClient

_PACKET_IN_FORMATS = {
    **{form.name.lower(): form for form in PacketInFormat},
    "openflow10": PacketInFormat.STANDARD,
    "nxm": PacketInFormat.NXT_PACKET_IN,
}


class SwitchWatcher:
    """Prints the messages of an OpenFlow session, for `monitor` and `snoop`. Unless `passive`, it answers echo
    requests. With `resumes`, it resumes packets that the `controller(pause)` action has paused.
    """

    def __init__(
        self, call: OfctlCall, client: OpenFlowClient, *, passive: bool = False, resumes: bool = False
    ) -> None:
        self.client = client
        self._call = call
        self._passive = passive
        self._resumes = resumes
        self._barriers: dict[bytes, management.Later] = {}

    def run(self) -> int:
        """Print until the session or the program ends."""
        if self._call.world.serve:
            return self._call.world.serve(self)
        while True:
            self.print_received()
            self.client.receive()

    def print_received(self) -> None:
        """Print, and react to, the messages that have been received."""
        call = self._call
        client = self.client
        while data := client.unasked.pop(0) if client.unasked else client.take():
            call.world.err(
                (f"{format_time(call.world.now())}: " if "timestamp" in call.options else "") + call.format(data, 2)
            )
            if data[1] == ECHO_REQUEST_TYPE and not self._passive:
                client.answer_echo(data)
            elif len(data) == HEAD.size and data[4:] in self._barriers:
                self._barriers.pop(data[4:]).finish()
            elif self._resumes:
                self._resume(data)

    def _resume(self, data: bytes) -> None:
        try:
            packet = decode(data)[2]
        except OpenFlowError:
            return
        if isinstance(packet, PacketIn) and packet.continuation:
            self._send(encode(Resume(replace(packet, userdata=None)), self.client.version, 0), "send: ", 2)

    def _send(self, data: bytes, prefix: str, verbosity: int) -> None:
        self._call.world.err(prefix + self._call.format(data, verbosity))
        self.client.send(data)

    def offer(self, commands: management.Commands) -> None:
        """Register the unixctl commands `ofctl/send`, `ofctl/packet-out` and `ofctl/barrier`."""
        commands.register(
            "ofctl/send", _guarded(self._send_hex), usage="OFMSG...", min_args=1, max_args=management.MANY
        )
        commands.register(
            "ofctl/packet-out",
            _guarded(self._packet_out),
            usage='"in_port=PORT packet=HEX actions=..."',
            min_args=1,
            max_args=1,
        )
        commands.register("ofctl/barrier", _guarded(self._barrier))

    def _send_hex(self, words: list[str]) -> str:
        for data in [message_from_hex(word) for word in words]:
            self._send(data, "send: ", 0)
        return "sent\n" * len(words)

    def _packet_out(self, words: list[str]) -> str:
        packet, formats = packet_of(self._call, words[0])
        require(
            formats & formats_of([self.client.version]),
            "PACKET_OUT actions are incompatible with the OpenFlow connection.",
        )
        self._send(self.client.encode(packet), "", 0)
        return ""

    def _barrier(self, words: list[str]) -> management.Later:
        require(not self._passive, "requests cannot be sent in a snoop session")
        data = self.client.encode(BarrierRequest())
        self.client.send(data)
        return self._barriers.setdefault(data[4:], management.Later())


def _guarded(handler: management.Handler) -> management.Handler:
    def run(words: list[str]) -> str | management.Later:
        try:
            return handler(words)
        except (ValueError, OpenFlowError, CommandError, Unreachable) as error:
            raise management.CommandError(str(error)) from None

    return run


def _flow_monitor(call: OfctlCall, text: str, monitor_id: int) -> tuple[FlowMonitor, int]:
    """Parse the argument of `watch:`: a flow as for `dump-flows`, and flags to turn off, such as `!initial`."""
    flags = {f"!{name}": 1 << bit for bit, name in enumerate(MONITOR_FLAGS)}
    parts = [part for _, part in split_list(text)]
    flow, formats = flow_of(call, ",".join(part for part in parts if part not in flags), FlowCommand.DELETE)
    wanted = FlowMonitor(0).flags & ~sum({flags.get(part, 0) for part in parts})
    formats = formats_since(OF14) if flow.out_group != ANY_GROUP else formats
    return FlowMonitor(monitor_id, wanted, flow.match, flow.table, flow.out_port, flow.out_group), formats


def monitor(call: OfctlCall) -> int:
    """`monitor SWITCH [MISS_LENGTH] [invalid_ttl] [resume] [watch:FLOW]`: print packet-ins, changes of flows and other
    messages.
    """
    words = call.words[1:]
    form = call.options.values.get("packet-in-format")
    require(form is None or form in _PACKET_IN_FORMATS, f"unknown packet-in format `{form}'")
    usable = formats_of((OF10, OF11, OF12)) if "invalid_ttl" in words else ANY_FORMAT
    monitors: dict[str, FlowMonitor] = {}
    for word in words:
        if word.startswith("watch:"):
            monitors[word], formats = _flow_monitor(call, word.removeprefix("watch:"), len(monitors))
            usable &= formats
        else:
            require(word.isdecimal() or word in ("invalid_ttl", "resume"), f'{word}: unsupported "monitor" argument')
    client = call.connect(usable)
    for word in words:
        if word in monitors:
            call.dump(FlowMonitorRequest((monitors[word],)), client)
        else:
            _configure(client, word)
    if form:
        client.send_checked(SetPacketInFormat(_PACKET_IN_FORMATS[form]))
    elif (
        client.errors_for([client.encode(SetPacketInFormat(PacketInFormat.NXT_PACKET_IN2))]) and client.version == OF10
    ):
        client.errors_for([client.encode(SetPacketInFormat(PacketInFormat.NXT_PACKET_IN))])
    return SwitchWatcher(call, client, resumes="resume" in words).run()


def _configure(client: OpenFlowClient, word: str) -> None:
    config = config_of(client)
    if word != "invalid_ttl":
        client.send_checked(SetConfig(config.flags, 0xFFFF if word == "resume" else parse_number(word, 16, "length")))
        return
    client.send_checked(SetConfig(config.flags | INVALID_TTL_TO_CONTROLLER, config.miss_send_len))
    require(
        config_of(client).flags & INVALID_TTL_TO_CONTROLLER,
        "the switch does not support the flag invalid_ttl_to_controller",
    )


def snoop(call: OfctlCall) -> int:
    """`snoop SWITCH`: print the messages between a bridge and its controller."""
    call.shows_names = False
    return SwitchWatcher(call, call.connect(suffix="snoop"), passive=True).run()
