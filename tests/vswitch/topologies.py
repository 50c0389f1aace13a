"""Seeded simulations of STP and RSTP bridges whose cables fail and are repaired.

`python -m tests.vswitch.topologies FIRST:LAST` runs more seeds than the tests do.
"""

import sys
from contextlib import suppress
from heapq import heappop, heappush
from itertools import count
from random import Random

from pyovn.packet import bpdu
from pyovn.packet.malformed import Malformed
from pyovn.vswitch.spanning_tree.rstp import Rstp
from pyovn.vswitch.spanning_tree.stp import Stp
from pyovn.vswitch.spanning_tree.tree import BridgeSettings, PortSettings, Role, Send, State

KINDS = {"stp": (Stp,), "rstp": (Rstp,), "mixed": (Stp, Rstp)}


class Lan:
    """A network of numbered bridges. Cable N joins the ports `Na` and `Nb`, and delivers frames in order."""

    def __init__(self, bridges, cables):
        """`bridges` lists (class, settings) pairs. `cables` lists (bridge, bridge, path cost, delay) tuples."""
        self.now = 0.0
        self.cables = cables
        self.down = set()
        self.trees = [kind(settings, -number / len(bridges)) for number, (kind, settings) in enumerate(bridges)]
        self._frames = []
        self._order = count()
        self._states = {}
        self.configure(range(len(bridges)))

    def configure(self, bridges):
        for number in bridges:
            ends = [(at, side) for at, cable in enumerate(self.cables) for side in (0, 1) if cable[side] == number]
            ports = {
                f"{at}{'ab'[side]}": PortSettings(0x8000 + port, self.cables[at][2], at not in self.down)
                for port, (at, side) in enumerate(ends, 1)
            }
            self.trees[number].configure(self.trees[number].settings, ports, self.now)
        for number in bridges:
            self._follow(number)

    def toggle(self, cable):
        self.down ^= {cable}
        self._frames = sorted(each for each in self._frames if int(each[3][:-1]) != cable)
        self.configure(self.cables[cable][:2])

    def run(self, seconds):
        until = self.now + seconds
        due = [tree.due() for tree in self.trees]
        while (at := min(*due, self._frames[0][0] if self._frames else until + 1)) <= until:
            self.now = max(self.now, at)
            if at in due:
                number = due.index(at)
                self.trees[number].tick(self.now)
            else:
                _, _, number, port, frame = heappop(self._frames)
                with suppress(Malformed):  # The BPDU has exceeded its maximum age.
                    self.trees[number].receive(port, bpdu.parse(frame), self.now)
            self._follow(number)
            due[number] = self.trees[number].due()
        self.now = until

    def _follow(self, number):
        for effect in self.trees[number].take():
            if isinstance(effect, Send) and (at := int(effect.port[:-1])) not in self.down:
                far = effect.port.endswith("a")
                cable = self.cables[at]
                heappush(
                    self._frames,
                    (
                        self.now + cable[3],
                        next(self._order),
                        cable[far],
                        f"{at}{'ab'[far]}",
                        bpdu.build(effect.bpdu, 2),
                    ),
                )
        if self._states.get(number) != (states := [port.state for port in self.trees[number].ports.values()]):
            self._states[number] = states
            assert not self.parts(self.forwarding())[1], f"a loop at {self.now:.3f} s"

    def ends(self, at):
        return [(self.trees[number], f"{at}{side}") for number, side in zip(self.cables[at], "ab")]

    def forwarding(self):
        return [
            at for at in self.up() if all(tree.ports[port].state is State.FORWARDING for tree, port in self.ends(at))
        ]

    def up(self):
        return [at for at in range(len(self.cables)) if at not in self.down]

    def parts(self, cables):
        """Return each bridge's connected component (as its lowest bridge number), and whether these cables
        form a loop.
        """
        part = list(range(len(self.trees)))
        has_loop = False
        for at in cables:
            low, high = sorted(part[end] for end in self.cables[at][:2])
            has_loop |= low == high
            part = [low if each == high else each for each in part]
        return part, has_loop

    def check_tree(self):
        """Check that each component has its best bridge as root, least-cost paths to it, and one designated port per
        cable.
        """
        part = self.parts(self.up())[0]
        assert self.parts(self.forwarding()) == (part, False), "no spanning tree"
        for number, tree in enumerate(self.trees):
            assert tree.root_priority.root == min(
                other.settings.bridge_id for other, its in zip(self.trees, part) if its == part[number]
            )
        for at in self.up():
            (one, _), (other, _) = self.ends(at)
            assert abs(one.root_priority.cost - other.root_priority.cost) <= self.cables[at][2]
            assert [tree.role(port) for tree, port in self.ends(at)].count(Role.DESIGNATED) == 1


def history(kind, seed):
    random = Random(seed)
    size = random.randint(2, 7)
    bridges = [
        (random.choice(KINDS[kind]), BridgeSettings(random.randrange(3) << 60 | number + 1)) for number in range(size)
    ]
    ends = [(number, random.randrange(number)) for number in range(1, size)]
    ends += [(random.randrange(size), random.randrange(size)) for _ in range(random.randint(1, size))]
    lan = Lan(bridges, [(*pair, random.choice((2, 4, 19)), random.uniform(0.001, 0.05)) for pair in ends])
    for _ in range(2):
        for _ in range(5):
            lan.run(random.choice((0.01, 0.1, 1, 5, 35)))
            lan.toggle(random.randrange(len(ends)))
        lan.run(30 if kind == "rstp" else 110)
        lan.check_tree()


if __name__ == "__main__":
    status = 0
    for each_seed in range(*map(int, sys.argv[1].split(":"))):
        for each_kind in KINDS:
            try:
                history(each_kind, each_seed)
            except AssertionError as error:
                sys.stdout.write(f"{each_kind} {each_seed}: {error}\n")
                status = 1
    sys.exit(status)
