"""The command `pyovn/observe` of ovn-controller, which describes packets for `pyovn observe`.

A host does not copy `Logical_Flow.external_ids`, which names each flow's stage and northbound row. So the command reads
that column from the southbound server, for the flows that the packets have matched.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial

from pyovn.controller.controller import Controller
from pyovn.core.failure import LeftOut
from pyovn.core.machine import NEVER
from pyovn.core.management import Later
from pyovn.daemons.process import DaemonProcess
from pyovn.ovsdb.operation import Select, by_uuid
from pyovn.ovsdb.store import Pending
from pyovn.schemas import sb

PATIENCE_S = 1.0
"""If the server has not answered by then, the packets are described without the column."""


@dataclass(slots=True)
class _Request:
    describe: Callable[[Mapping[str, dict[str, str]]], str]
    """Takes the `external_ids` of flows by their uuids, and returns the reply."""
    selection: Pending
    deadline: float
    reply: Later


class PacketDescriber:
    """The task that answers the command."""

    def __init__(self, process: DaemonProcess, machine: Controller) -> None:
        self._process = process
        self._machine = machine
        self._flows: dict[int, str] = {}
        self._requests: list[_Request] = []

    def register(self) -> None:
        self._process.commands.register("pyovn/observe", self._begin, min_args=1, max_args=1, usage="REQUEST")
        self._process.loop.add(self)

    def _begin(self, words: list[str]) -> str | Later:
        # Import late, because most hosts never get this command.
        from pyovn.diagnostics.tools.observe.describe import matched_flows, parse_request, reply

        question = parse_request(words[0])
        db = self._machine.db
        matched = matched_flows(db, self._flows, question)
        describe = partial(reply, db, self._flows, question)
        southbound = self._machine.sb.store
        if not matched or not southbound.connected:
            return describe({})
        selects = [Select(sb.LogicalFlow, by_uuid(flow), ("_uuid", "external_ids")) for flow in matched]
        request = _Request(describe, southbound.transact(selects), self._process.loop.now() + PATIENCE_S, Later())
        self._requests.append(request)
        # The next iteration of the loop sends the transaction.
        self._process.loop.post(lambda: None)
        return request.reply

    def due(self) -> float:
        return self._requests[0].deadline if self._requests else NEVER

    def turn(self, now: float) -> bool:
        has_answered = False
        while self._requests and (self._requests[0].selection.done or now >= self.due()):
            _answer(self._requests.pop(0))
            has_answered = True
        return has_answered


def _answer(request: _Request) -> None:
    problem = "internal error; see the log"
    with LeftOut(lambda: "the description of packets"):
        external_ids = {}
        for result in request.selection.results:
            for row in result.rows or ():
                external_ids[row["_uuid"]] = row["external_ids"]
        request.reply.text = request.describe(external_ids)
        problem = ""
    request.reply.finish(problem)
