"""Reads files of flow, group and other OpenFlow modifications, and sends the modifications one by one or as
a bundle.
"""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.core.value import replace
from pyovn.openflow.message_registry import HEAD, decode, encode
from pyovn.openflow.messages.flow_mods import MODIFIES, FlowCommand, FlowMod
from pyovn.openflow.messages.flow_parts import ALL_TABLES
from pyovn.openflow.text.flow_formats import (
    ANY_FORMAT,
    FORMAT11,
    NXM10_TABLES,
    OXM,
    PLAIN,
    PLAIN10_TABLES,
    formats_since,
    name_formats,
    versions_of,
)
from pyovn.openflow.text.message_text import hex_dump
from pyovn.openflow.versions import OF13, VERSION_NAMES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any

    from pyovn.cli.ofctl.call import OfctlCall
    from pyovn.cli.ofctl.client import OpenFlowClient
    from pyovn.openflow.message_registry import Message


def read_lines[Parsed](
    call: OfctlCall, name: str, parse: Callable[[str], tuple[Parsed, int]]
) -> tuple[list[Parsed], int]:
    """Parse the lines of a file; also returns the flow formats that can express all of them. A ValueError gives the
    line and column of an error.
    """
    results = []
    formats = ANY_FORMAT
    for number, line in enumerate(call.text(name).split("\n"), 1):
        bare = line.partition("#")[0].rstrip()
        if not bare or bare.startswith(("NXST_", "OFPST_")):
            continue
        try:
            parsed, usable = parse(bare)
        except ValueError as error:
            raise ValueError(f"{name}:{number}:{getattr(error, 'offset', 0) + 1}: {error}") from error.__cause__
        results.append(parsed)
        formats &= usable
    return results, formats


def first_word[Kind](line: str, meanings: Mapping[str, Kind], otherwise: Kind) -> tuple[str, Kind]:
    """Look up a line's first word in `meanings`. Returns the line with that keyword blanked out, and the keyword's
    meaning.
    """
    word = (line.replace(",", " ").split(None, 1) or [""])[0]
    return (line.replace(word, " " * len(word), 1), meanings[word]) if word in meanings else (line, otherwise)


def in_format(message: Message, chosen: int) -> Message:
    """Adapt a flow mod to the flow format `chosen`; the formats differ in the defaults for the table and the cookie.
    Other messages are returned unchanged.
    """
    if not isinstance(message, FlowMod):
        return message
    means_all = chosen & (PLAIN10_TABLES | NXM10_TABLES) or (chosen & OXM and message.command >= FlowCommand.DELETE)
    if message.table == ALL_TABLES and not means_all:
        message = replace(message, table=0)
    if message.command in MODIFIES and not message.cookie_mask:
        # Before OpenFlow 1.2, a modify command that carries a cookie adds the flow if it is missing.
        cookie = message.new_cookie or 0
        message = replace(message, cookie=cookie) if chosen == FORMAT11 else replace(message, new_cookie=cookie)
    return message


def send_changes(call: OfctlCall, messages: Sequence[Message], usable: int, *, bundled: bool = False) -> None:
    """Open a session in a format that can express the messages, and send them."""
    bundled = bundled or "bundle" in call.options
    client, chosen = call.connect_for_flows(usable & formats_since(OF13) if bundled else usable)
    deliver(call, client, [in_format(message, chosen) for message in messages], bundled=bundled)


def deliver(call: OfctlCall, client: OpenFlowClient, messages: Sequence[Any], *, bundled: bool) -> None:
    """Send messages. In a bundle, none takes effect if one fails. Outside a bundle, `-mmmmm` also prints the bytes of
    each flow mod.
    """
    if not bundled:
        client.send_checked(*messages)
        if call.options.verbosity >= 5:
            for data in (
                encode(message, client.version, 0, client.prefer)
                for message in messages
                if isinstance(message, FlowMod)
            ):
                call.out(hex_dump(data) if call.options.verbosity == 5 else f"{int.from_bytes(data):#x}\n")
        return
    from pyovn.openflow.messages.bundles import BundleAdd, BundleControl, BundleKind

    def control(kind: BundleKind) -> list[bytes]:
        client.unasked += list(client.replies(BundleControl(0, kind)))
        return client.take_errors()

    additions = [client.encode(BundleAdd(0, message)) for message in messages]
    errors = control(BundleKind.OPEN_REQUEST) or client.errors_for(additions)
    errors += control(BundleKind.DISCARD_REQUEST if errors else BundleKind.COMMIT_REQUEST)
    if not errors:
        return
    from pyovn.openflow.messages.errors import Error

    sent = {HEAD.unpack_from(data)[3]: message for data, message in zip(additions, messages)}
    for _, xid, error in map(decode, errors):
        assert isinstance(error, Error)
        call.world.err(
            f"Error {error.name} for: "
            f"{call.format(encode(sent[xid], client.version, xid) if xid in sent else error.data, 1)}"
        )
    raise CommandError(f"talking to {call.switch} (Protocol error)")


def print_parsed(call: OfctlCall, messages: Sequence[Message], usable: int, *, by_version: bool = False) -> None:
    """Print messages as they would be sent."""
    call.out(f"usable protocols: {name_formats(usable)}\n")
    if call.options.is_pinned and not usable & call.options.formats:
        raise CommandError("no usable protocol")
    allowed = call.options.formats_for(usable)
    chosen = allowed & -allowed
    (version,) = versions_of(chosen)
    call.out(
        f"chosen version: {VERSION_NAMES[version]}\n" if by_version else f"chosen protocol: {name_formats(chosen)}\n"
    )
    for message in messages:
        call.out(
            call.format(
                encode(
                    in_format(message, chosen), version, next(call.xids), ["OFPT_FLOW_MOD"] if chosen & PLAIN else []
                ),
                0,
            )
        )
