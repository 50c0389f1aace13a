"""Upstream's `ovs-ofctl` prints every message and frame that pyovn encodes exactly as pyovn does."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from pyovn.openflow.message import CtFlush, Message, PacketIn, Resume, TableFeaturesReply
from pyovn.openflow.message_codec import encode
from pyovn.openflow.message_registry import Printing
from pyovn.openflow.messages import connection_records
from pyovn.openflow.text.match_text import format_flow
from pyovn.openflow.text.message_text import format_bytes
from pyovn.packet.flow import parse_flow
from tests.openflow.sample_messages import CASES
from tests.ovsdb.reference import IS_REFERENCE, program
from tests.packet.frames import FRAMES
from tests.waiting import PATIENCE_S


def _is_private(message: Message) -> bool:
    """Whether upstream cannot decode the sample: the format of continuations is specific to each implementation, and
    upstream rejects partial table features. The messages for copies of connections are pyovn's own.
    """
    if type(message).__module__ == connection_records.__name__:
        return True
    packet = message.packet if isinstance(message, Resume) else message
    return isinstance(packet, TableFeaturesReply) or (isinstance(packet, PacketIn) and bool(packet.continuation))


def _is_recent(message: Message) -> bool:
    """Whether the message is too new for Debian's Open vSwitch, which cannot flush connections by mark or labels."""
    return isinstance(message, CtFlush) and bool(message.mark or message.labels)


@pytest.mark.integration
def test_every_message_prints_like_upstream_ovs_ofctl(tmp_path: Path) -> None:
    ofctl = program("ovs-ofctl")
    cases = [case for case in CASES if not _is_private(case[0]) and (IS_REFERENCE or not _is_recent(case[0]))]
    messages = b"".join(encode(message, version, number) for number, (message, version) in enumerate(cases))
    (tmp_path / "messages").write_bytes(messages)
    printed = subprocess.run(
        [ofctl, "ofp-parse", str(tmp_path / "messages")], capture_output=True, text=True, timeout=PATIENCE_S
    )
    ours = "".join(
        format_bytes(encode(message, version, number), Printing(2)) for number, (message, version) in enumerate(cases)
    )
    assert ours.splitlines() == printed.stdout.splitlines()


@pytest.mark.integration
def test_every_frame_parses_like_upstream_ovs_ofctl() -> None:
    ofctl = program("ovs-ofctl")
    for frame in FRAMES:
        printed = subprocess.run(
            [ofctl, "parse-packet"], input=frame, capture_output=True, timeout=PATIENCE_S
        ).stdout.decode()
        assert format_flow(parse_flow(frame, vlan_limit=2)) == printed.split("\n")[0].split(" ")[0]
