"""The commands of ovs-ofctl for Nicira's extensions: tunnel options, connection tracking, IPFIX."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.openflow.messages.conntrack import CtFlushZone
from pyovn.openflow.messages.ipfix import IpfixBridgeRequest, IpfixFlowRequest
from pyovn.openflow.messages.tunnel_options import TlvCommand, TlvMapping, TlvTableMod, TlvTableRequest
from pyovn.openflow.text.flush_text import parse_flush
from pyovn.openflow.text.tokens import pairs, parse_number, require

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ofctl.call import OfctlCall
    from pyovn.openflow.message_registry import Message


def dump_tlv_map(call: OfctlCall) -> None:
    """`dump-tlv-map SWITCH`: print the fields for tunnel options."""
    call.dump(TlvTableRequest())


def parse_mappings(text: str) -> tuple[TlvMapping, ...]:
    """Parse `{class=0xffff,type=0,len=4}->tun_metadata0,…`."""
    if not text.strip():
        return ()
    mappings = []
    for part in text.replace(" ", "").removeprefix("{").split(",{"):
        option, _, index = part.partition("}->tun_metadata")
        keys = dict(pairs(option))
        require(
            keys.keys() == {"class", "type", "len"} and index,
            f"{text}: not of the form {{class=CLASS,type=TYPE,len=LENGTH}}->tun_metadataN",
        )
        option_class, option_type, length = (
            parse_number(keys[key], bits, key) for key, bits in (("class", 16), ("type", 8), ("len", 8))
        )
        mappings.append(TlvMapping(option_class, option_type, length, parse_number(index, 16, "field")))
    return tuple(mappings)


def _send(call: OfctlCall, message: Message) -> None:
    call.connect().send_checked(message)


def add_tlv_map(call: OfctlCall) -> None:
    """`add-tlv-map SWITCH MAP`: make fields for tunnel options."""
    _send(call, TlvTableMod(TlvCommand.ADD, parse_mappings(call.words[1])))


def del_tlv_map(call: OfctlCall) -> None:
    """`del-tlv-map SWITCH [MAP]`: remove the fields for tunnel options, or all."""
    _send(
        call,
        TlvTableMod(TlvCommand.DELETE, parse_mappings(call.words[1]))
        if call.words[1:]
        else TlvTableMod(TlvCommand.CLEAR),
    )


def ct_flush_zone(call: OfctlCall) -> None:
    """`ct-flush-zone SWITCH ZONE`: delete the connections of a conntrack zone."""
    _send(call, CtFlushZone(parse_number(call.words[1], 16, "zone_id")))


def ct_flush(call: OfctlCall) -> None:
    """`ct-flush SWITCH [zone=N] [mark=X[/M]] [labels=X[/M]] [TUPLE [TUPLE]]`: delete tracked connections."""
    try:
        flush = parse_flush(call.words[1:])
    except ValueError as error:
        raise CommandError(f"Failed to parse CT match: {error}") from None
    _send(call, flush)


def dump_ipfix_bridge(call: OfctlCall) -> None:
    """`dump-ipfix-bridge SWITCH`: print the statistics of the bridge's IPFIX exporter."""
    call.dump(IpfixBridgeRequest())


def dump_ipfix_flow(call: OfctlCall) -> None:
    """`dump-ipfix-flow SWITCH`: print the statistics of IPFIX collector sets."""
    call.dump(IpfixFlowRequest())
