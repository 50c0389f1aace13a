"""Malformed frames with invalid offload headers, sent by a guest through a real device, do not disturb other guests."""

from __future__ import annotations

import os
import random
from contextlib import closing, suppress

import pytest

from pyovn.vswitch.host.devices import open_packet
from tests.integration.traffic import inside
from tests.integration.veths import veths as veths
from tests.vswitch.hostile_input import spoiled

pytestmark = [pytest.mark.integration, pytest.mark.long]

FRAMES = 3000
"""The number of frames to send. It is large because the kernel rejects most of them before they reach ovs-vswitchd."""


@pytest.mark.parametrize("fast", ["true", "false"])
def test_malformed_offload_frames_from_one_guest_affect_no_other_guest(veths, fast):
    veths.vsctl("a", "set", "open_vswitch", ".", f"other_config:fast-path={fast}")
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    veths.machine("a", "m3", "10.0.0.3")
    chance = random.Random(1)
    taken = 0
    with inside(f"{veths.name}-g1"), closing(open_packet("eth0")) as device:
        for _ in range(FRAMES):
            with suppress(OSError):
                taken += os.write(device.fileno(), spoiled(chance)) > 0
    assert taken > FRAMES / 6
    assert "3 received" in veths.ping("m3", "10.0.0.2")
    log = (veths.folder / "a/ovs-vswitchd.log").read_text()
    assert "left out" not in log and "Traceback" not in log, log
