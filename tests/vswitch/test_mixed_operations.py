"""A seeded mix of large operations on a busy switch: no iteration's work may grow with the number of megaflows, paths
or flows.

`bench/turns.py --megaflows` does the same at full size, and measures CPU time.
"""

from __future__ import annotations

from collections import Counter
from ipaddress import ip_address
from random import Random

import pytest

from pyovn.openflow import message as of
from pyovn.ovsdb.operation import EVERY, Insert, Mutate, Mutation, Named, Update
from pyovn.schemas import vswitch as db
from pyovn.vswitch.commands.contents import COMMANDS
from pyovn.vswitch.datapath import overlap
from pyovn.vswitch.effects import DeviceChanged
from pyovn.vswitch.model.ofproto import FEW_MEGAFLOWS
from tests.vswitch.board import make_board, parse_rule, udp
from tests.work import lines_run

pytestmark = pytest.mark.long

ANSWERS = {command.name: command.answer for command in COMMANDS}
MESSAGES_PER_READ = 500
"""A socket delivers a limited number of bytes in one iteration, but the board's channel has no such limit."""


class BusySwitch:
    """A switch with `size` megaflows on a tenth as many paths.

    `most` is the largest number of lines that one iteration has run.
    """

    def __init__(self, size, random):
        self.size = size
        self.random = random
        self.paths = range(1, size // 10 + 1)
        self.most = 0
        self.board = make_board("p1", "p2", "p3")
        self.board.transact(Update(db.OpenvSwitch, EVERY, {"other_config": {"max-idle": "100000"}}))
        self.board.steps_per_share(20)
        self.switch = self.board.switch
        tick = self.switch.tick
        self.switch.tick = lambda now: self.measure(lambda: tick(now))

    def measure(self, iteration):
        self.most = max(self.most, lines_run(iteration))

    def commit(self, rules):
        additions = [of.BundleAdd(1, parse_rule(rule)) for rule in rules]
        for start in range(0, len(additions), MESSAGES_PER_READ):
            self.board.ask(*additions[start : start + MESSAGES_PER_READ])
        self.board.ask(of.BundleControl(1, of.BundleKind.COMMIT_REQUEST))

    def command(self, name, *words):
        output = ANSWERS[name](self.switch, list(words), self.board.now)
        ended = []
        while not any(ended):
            self.measure(lambda: ended.append(self.switch.ofproto.budget.run(output)))

    def fill(self):
        """Restore the flows and megaflows."""
        if not self.switch.ofproto.changes.every:
            self.commit(["priority=1,ip actions=move:ip_src->reg1,resubmit(,1)"])
            self.commit(f"table=1,udp,udp_dst={path} actions=load:{path}->metadata,resubmit(,2)" for path in self.paths)
            self.commit(f"table=2,metadata={path} actions=2" for path in self.paths)
        for number in range(self.size):
            self.board.send(
                "p1", udp(str(ip_address(1 << 24 | number)), "192.0.2.1", 1, self.paths[number % len(self.paths)])
            )
        self.command("revalidator/wait")

    def filters(self, options):
        return [f"{options},tcp,nw_src={ip_address('198.18.0.0') + number} actions=drop" for number in range(self.size)]

    def add_and_delete_filters(self):
        self.commit(self.filters("cookie=7"))
        self.board.ask(of.FlowMod(command=of.FlowCommand.DELETE, cookie=7, cookie_mask=(1 << 64) - 1))

    def change_all_paths(self):
        self.commit(f"table=2,metadata={path} actions=load:{self.random.randrange(99)}->reg0,2" for path in self.paths)

    def let_flows_expire(self):
        self.commit(self.filters("hard_timeout=1"))
        for _ in range(3):
            self.board.now += 1
            self.board.settle()
        assert not self.switch.ofproto.bridges["br0"].timed

    def dump(self):
        for words in (
            ["dpctl/dump-flows"],
            ["dpif/dump-flows", "br0"],
            ["bridge/dump-flows", "br0"],
            ["dpctl/show"],
            ["upcall/show"],
        ):
            self.command(*words)

    def flush_megaflows(self):
        self.command("revalidator/purge")

    def flush_flows(self):
        self.commit(self.filters("cookie=7"))
        for mode in (None, "secure"):
            self.board.set(db.Bridge, "br0", fail_mode=mode)
        self.command("revalidator/purge")

    def flap_link(self):
        for is_up in (False, True):
            self.measure(
                lambda is_up=is_up: self.switch.receive("p2", DeviceChanged(2, 1500, 7, is_up, is_up), self.board.now)
            )
            self.board.settle()

    def replace_output_port(self):
        port = next(row.uuid for row in self.board.store.rows(db.Port).values() if row.name == "p2")
        self.board.transact(Mutate(db.Bridge, EVERY, [Mutation("ports", "delete", (port,))]))
        self.board.transact(
            Insert(db.Interface, {"name": "p2", "type": "dummy", "ofport_request": 2}, "interface"),
            Insert(db.Port, {"name": "p2", "interfaces": (Named("interface"),)}, "port"),
            Mutate(db.Bridge, EVERY, [Mutation("ports", "insert", (Named("port"),))]),
        )

    def change_address(self):
        self.board.set(db.Bridge, "br0", other_config={"hwaddr": f"02:00:00:00:00:{self.random.randrange(256):02x}"})

    def delete_bridge(self):
        self.commit(self.filters("cookie=7"))
        self.board.transact(Update(db.OpenvSwitch, EVERY, {"bridges": ()}))


OPERATIONS = (
    BusySwitch.add_and_delete_filters, BusySwitch.change_all_paths, BusySwitch.let_flows_expire, BusySwitch.dump,
    BusySwitch.flush_megaflows, BusySwitch.flush_flows, BusySwitch.flap_link, BusySwitch.replace_output_port,
    BusySwitch.change_address,
)  # fmt: skip


def longest_iterations(size, seed):
    random = Random(seed)
    longest = Counter()
    busy = BusySwitch(size, random)
    for operation in (*random.sample(OPERATIONS, len(OPERATIONS)), BusySwitch.delete_bridge):
        busy.fill()
        assert len(busy.switch.ofproto.changes.every) == size
        busy.most = 0
        operation(busy)
        longest[operation.__name__] = busy.most
    return longest


def test_longest_iteration_does_not_grow_with_the_switch(monkeypatch):
    monkeypatch.setattr(overlap, "MAX_INDEXED", 5)
    small = longest_iterations(2 * FEW_MEGAFLOWS, seed=0)
    large = longest_iterations(6 * FEW_MEGAFLOWS, seed=0)
    assert {name: (small[name], lines) for name, lines in large.items() if lines > 1.5 * small[name]} == {}
