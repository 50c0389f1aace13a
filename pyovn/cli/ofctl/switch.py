"""The commands of ovs-ofctl that query, configure or probe a switch as a whole."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.openflow.message_registry import HEAD, MAX_SIZE
from pyovn.openflow.messages.ports import PortDescRequest
from pyovn.openflow.messages.session import EchoReply, EchoRequest
from pyovn.openflow.messages.switch import (
    FRAGMENT_MODES,
    DescRequest,
    FeaturesReply,
    FeaturesRequest,
    GetConfigReply,
    GetConfigRequest,
    SetConfig,
)
from pyovn.openflow.text.tokens import parse_number, require

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ofctl.call import OfctlCall
    from pyovn.cli.ofctl.client import OpenFlowClient

_MAX_ECHO = MAX_SIZE - HEAD.size


def show(call: OfctlCall) -> None:
    """`show SWITCH`: print the switch, its ports and its configuration."""
    call.shows_names = False
    client = call.connect()
    data = next(client.replies(FeaturesRequest()))
    if client.decode(data, FeaturesReply).has_all_ports(client.version):
        call.out(call.format(data, 1))
    else:
        call.out(call.format(data, 1).partition("\n ")[0].rstrip() + "\n")
        call.dump(PortDescRequest(), client)
    call.dump(GetConfigRequest())


def dump_desc(call: OfctlCall) -> None:
    """`dump-desc SWITCH`: print the switch's description."""
    call.dump(DescRequest())


def config_of(client: OpenFlowClient) -> GetConfigReply:
    """The switch's configuration for this session."""
    return client.ask(GetConfigRequest(), GetConfigReply)[0]


def get_frags(call: OfctlCall) -> None:
    """`get-frags SWITCH`: print how fragments are treated."""
    call.out(FRAGMENT_MODES[config_of(call.connect()).flags & 3] + "\n")


def set_frags(call: OfctlCall) -> None:
    """`set-frags SWITCH MODE`: set how fragments are treated: normal, drop, reassemble or nx-match."""
    mode = call.words[1].lower()
    require(mode in FRAGMENT_MODES, f"{call.words[1]}: unknown fragment handling mode")
    client = call.connect()
    config = config_of(client)
    wanted = config.flags & ~3 | FRAGMENT_MODES.index(mode)
    client.send_checked(SetConfig(wanted, config.miss_send_len))
    if config_of(client).flags != wanted:
        raise CommandError(
            f"{call.switch}: setting fragment handling mode failed (this switch probably doesn't support "
            f'mode "{mode}")'
        )


def _echo(client: OpenFlowClient, payload: bytes) -> bytes:
    data = next(client.replies(EchoRequest(payload)))
    require(client.decode(data, EchoReply).data == payload, "reply does not match request")
    return data


def _payload(text: str) -> bytes:
    require(text.isdecimal() and int(text) <= _MAX_ECHO, f"payload must be between 0 and {_MAX_ECHO} bytes")
    return bytes(at & 0xFF for at in range(int(text)))


def probe(call: OfctlCall) -> None:
    """`probe SWITCH`: check that the switch answers."""
    _echo(call.connect(), b"")


def ping(call: OfctlCall) -> None:
    """`ping SWITCH [SIZE]`: measure how fast the switch answers, ten times."""
    payload = _payload(call.word(1, "64"))
    client = call.connect()
    for _ in range(10):
        start = call.world.now()
        xid = _echo(client, payload)[4:8].hex()
        call.out(
            f"{len(payload)} bytes from {call.switch}: xid={xid} time={1000 * (call.world.now() - start):.1f} ms\n"
        )


def benchmark(call: OfctlCall) -> None:
    """`benchmark SWITCH SIZE COUNT`: measure how many echo requests a second the switch answers."""
    payload = _payload(call.words[1])
    count = parse_number(call.words[2], 31, "count")
    client = call.connect()
    size = HEAD.size + len(payload)
    start = call.world.now()
    call.out(f"Sending {count} packets * {size} bytes (with header) = {count * size} bytes total\n")
    for _ in range(count):
        _echo(client, payload)
    seconds = max(call.world.now() - start, 1e-6)
    call.out(
        f"Finished in {1000 * seconds:.1f} ms ({count / seconds:.0f} packets/s) "
        f"({count * size / seconds:.0f} bytes/s)\n"
    )
