"""Connects the bridges of one `Board` with simulated cables, in simulated time.

A cable may also lead to a dummy port of Open vSwitch.
"""

import socket
from collections import Counter, deque
from contextlib import suppress

from pyovn.ovsdb.operation import Condition, Insert, Mutate, Mutation, Named
from pyovn.schemas import vswitch as db
from pyovn.vswitch.commands.contents import COMMANDS
from pyovn.vswitch.effects import DeviceChanged, Transmit
from tests.vswitch.board import bridge_operations, make_board

MAX_FRAMES = 5000
ANSWERS = {command.name: command.answer for command in COMMANDS}


class Fabric:
    def __init__(self):
        self.board = make_board()
        self.cables = {}
        """The peer port of each port. A cable with an entry for only one end is unidirectional."""
        self.outside = {}
        """The frames that ports without a cable have sent, by port."""
        self.carried = Counter()

    def bridge(self, name, *ports, **columns):
        self.board.transact(*bridge_operations(name, [(port, "dummy", {}) for port in ports], **columns))

    def bond(self, bridge, name, *members, **columns):
        made = [Insert(db.Interface, {"name": member, "type": "dummy"}, member) for member in members]
        port = Insert(db.Port, {"name": name, "interfaces": tuple(map(Named, members)), **columns}, "port")
        self.board.transact(
            *made,
            port,
            Mutate(db.Bridge, [Condition("name", "==", bridge)], [Mutation("ports", "insert", (Named("port"),))]),
        )

    def join(self, *pairs):
        for one, other in pairs:
            self.cables |= {one: other, other: one}

    def link(self, up, *ports):
        for name in ports:
            mac = self.board.switch.ofproto.ingress_ports[name].port.mac
            self.board.switch.receive(name, DeviceChanged(mac, 1500, 7, True, up), self.board.now)
        self.wait(0)

    def wait(self, seconds):
        board = self.board
        until = self.board.now + seconds
        self._carry()
        while board.switch.due() <= until:
            board.now = max(board.now, board.switch.due()) + 1e-9
            self._carry()
        board.now = max(board.now, until)

    def _carry(self):
        board = self.board
        for _ in range(MAX_FRAMES):
            effects = board.other_effects + board.settle()
            board.other_effects = []
            if not (frames := [(effect.interface, effect.frame) for effect in effects if isinstance(effect, Transmit)]):
                return
            self._deliver(frames)
        raise AssertionError("the bridges keep sending frames although no time passes")

    def _deliver(self, frames):
        on_the_way = deque(frames)
        for _ in range(MAX_FRAMES):
            if not on_the_way:
                return
            port, frame = on_the_way.popleft()
            self.carried[port] += 1
            if port in self.cables:
                on_the_way += self.board.send(self.cables[port], frame)
            else:
                self.outside.setdefault(port, []).append(frame)
        raise AssertionError("a frame goes round in a loop")

    def send(self, port, frame):
        """Inject a frame, and return the uncabled ports through which it leaves, once per copy."""
        self._deliver(self.board.send(port, frame))
        found = sorted(name for name, frames in self.outside.items() for each in frames if each == frame)
        self.outside = {name: [each for each in frames if each != frame] for name, frames in self.outside.items()}
        return found

    def ask(self, command, *words):
        return ANSWERS[command](self.board.switch, list(words), self.board.now)

    def row(self, table, name):
        return next(row for row in self.board.store.rows(table).values() if row.name == name)


class Mixed:
    """A `Fabric` cabled to upstream's ovs-vswitchd, whose clock is stopped and advanced in step with the fabric's."""

    STEP_S = 0.25

    def __init__(self, fabric, reference):
        self.fabric = fabric
        self.reference = reference
        self._streams = {}
        reference.appctl("time/stop")

    def vsctl(self, line):
        return self.reference.run("ovs-vsctl", *line.split()).strip()

    def join(self, ours, theirs):
        path = f"{self.reference.folder}/{theirs}"
        self.vsctl(f"set interface {theirs} type=dummy options:pstream=punix:{path}")
        stream = socket.socket(socket.AF_UNIX)
        self._streams[ours] = stream, bytearray()
        stream.connect(path)
        self.reference.appctl("netdev-dummy/set-admin-state", theirs, "up")

    def cut(self, ours):
        self._streams.pop(ours)[0].close()

    def close(self):
        for ours in list(self._streams):
            self.cut(ours)

    def until(self, condition, seconds):
        for _ in range(int(seconds / self.STEP_S)):
            if condition():
                return
            self.step()
        assert condition()

    def step(self):
        self.reference.appctl("time/warp", str(int(1000 * self.STEP_S)))
        self.fabric.wait(self.STEP_S)
        for port, (stream, buffer) in self._streams.items():
            with suppress(BlockingIOError):
                buffer += stream.recv(1 << 20, socket.MSG_DONTWAIT)
            while len(buffer) >= (end := 2 + int.from_bytes(buffer[:2], "big")):
                self.fabric.board.switch.receive(port, bytes(buffer[2:end]), self.fabric.board.now)
                self.fabric.wait(0)
                del buffer[:end]
        for port, (stream, _) in self._streams.items():
            stream.sendall(
                b"".join(len(frame).to_bytes(2, "big") + frame for frame in self.fabric.outside.pop(port, ()))
            )
