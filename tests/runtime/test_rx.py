"""Ports that always have frames share the daemon, in simulated time."""

from __future__ import annotations

import os
from contextlib import ExitStack, closing

import pytest

from pyovn.runtime.io.loop import Loop
from pyovn.vswitchd.devices import BATCH
from pyovn.vswitchd.rx import Intake
from tests.vswitch.board import make_board, parse_rule, tcp

FRAME_S = {"scanner": 0.002, "stream": 0.00001, "other": 0.0001}
"""The time that a frame of each port takes."""


class Sender:
    """A device that is always readable."""

    def __init__(self):
        self._descriptor = os.eventfd(1)
        self._frames = [tcp("10.0.0.1", "10.0.0.2", 1000, 80, 0x10)] * BATCH

    def fileno(self):
        return self._descriptor

    def read(self):
        return self._frames

    def dropped(self):
        return 0

    def close(self):
        os.close(self._descriptor)


def test_ports_that_compete_get_equal_time_and_one_alone_gets_all():
    board = make_board(*FRAME_S, "target")
    board.ask(parse_rule("actions=output:4"))
    ports = {name: board.switch.ofproto.ingress_ports[name].port for name in FRAME_S}
    with ExitStack() as stack:
        loop = stack.enter_context(closing(Loop()))
        loop.clock = lambda: board.now + sum(port.rx_packets * FRAME_S[name] for name, port in ports.items())
        intake = stack.enter_context(closing(Intake(loop, board.switch, board.switch.take)))
        senders = {name: stack.enter_context(closing(Sender())) for name in FRAME_S}

        def shares():
            """Of 0.5 s, in which each turn of the loop costs a little, too."""
            before, began = {name: port.rx_packets for name, port in ports.items()}, loop.now()
            while loop.now() < began + 0.5:
                board.now += 0.00001
                loop.run(lambda: True)
                intake.turn(loop.now())
            return [(port.rx_packets - before[name]) * FRAME_S[name] / (loop.now() - began) for name, port in ports.items()]

        # Who comes late has saved up nothing.
        for name, expected in (("scanner", [1, 0, 0]), ("stream", [1 / 2, 1 / 2, 0]), ("other", [1 / 3] * 3)):
            intake.add(senders[name], name)
            assert shares() == pytest.approx(expected, abs=0.03)
        intake.remove(senders["stream"])
        intake.remove(senders["other"])
        assert shares() == pytest.approx([1, 0, 0], abs=0.03)
