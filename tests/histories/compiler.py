"""Randomized tests of an active and a standby ovn-northd: `python -m tests.histories.compiler SEEDS`. Each seed gives a
"history", a list of edits and faults.

At all times: unchanged rows keep their uuid, tunnel key, address and tag; no client's change is undone; `nb_cfg` covers
only committed changes; no rejected transaction is repeated. Whenever ovn-northd has caught up: no address or tag is
assigned twice, and each drop ACL has its flow. After all faults end: a change takes effect, the result equals a fresh
compilation, and nothing more is written.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from random import Random

from pyovn.northd.northd import Northd
from pyovn.northd.writer import OLD_FAULT_S
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.operation import EVERY, Update, by_uuid
from pyovn.schemas import nb, sb
from tests.histories.budgets import server_budgets
from tests.histories.compiler_edits import EDITS, NORTHBOUND, SOUTHBOUND
from tests.histories.compiler_site import Compiler, hurried
from tests.histories.compiler_watch import Watch
from tests.histories.releases import converted
from tests.histories.seeds import Histories
from tests.northd.random_rows import RandomRows

STARTS = (
    ("26.03", "26.03"),
    ("26.03", "26.03"),
    ("26.03", None),
    ("23.03", "23.03"),
    ("23.03", "23.03"),
    ("22.03", "22.03"),
)
"""The releases that wrote the initial northbound and southbound files (None: empty). The seed selects one pair."""

PATIENCE_S = 40.0
"""The timeout for a change to take effect: long enough to detect a dead connection and reconnect."""

ROLES = ("active", "active", "standby")
DATABASES = ("nb", "sb")
PAUSES_S = (0, 0, 0.003, 0.01, 0.03, 0.3, 0.3, 2)

REFUSABLE = (
    "Logical_Flow", "Logical_Flow", "Logical_DP_Group", "Port_Binding", "Datapath_Binding", "Address_Set", "Port_Group",
    "Load_Balancer", "Multicast_Group", "HA_Chassis", "MAC_Binding", "Logical_Switch_Port", "NB_Global",
)  # fmt: skip


class History:
    """Two ovn-northd instances started on the given database files.

    The methods after `follow` are the steps of a history.
    """

    def __init__(self, seed, files):
        self.watch = Watch(seed, files)
        self.site = self.watch.site
        self.run = self.site.simulation.run
        self.run(1)

    def follow(self, seed, steps):
        """Run the steps, then end all faults and check the result."""
        self.site.simulation.random.seed(seed)
        for name, *arguments in (*steps, ["finish"]):
            getattr(self, name)(*arguments)
            self.watch.raise_if_wrong()

    def wait(self, seconds):
        self.run(seconds)

    def change(self, seed):
        """A random transaction on any northbound table."""
        self.site.nb.as_client(RandomRows(seed, self.site.nb.database).next)

    def edit(self, name, seed):
        database, edit = EDITS[name]
        with suppress(IndexError):
            self.site.servers[database].transact(*edit(self.site, Random(seed)))

    def cut(self, role, database):
        self.site.wires.cut(self.site.host(role), database)

    def stall(self, role, database):
        self.site.wires.path(self.site.host(role), database).stalled = True

    def freeze(self, role):
        self.site.compilers[self.site.host(role)].process.frozen = True

    def kill(self, role):
        process = self.site.compilers[self.site.host(role)].process
        if process.alive:
            process.kill()

    def restart(self, role):
        host = self.site.host(role)
        self.kill(role)
        self.site.compilers[host] = Compiler(self.site, host)

    def hand_over(self):
        """Pause and resume the active ovn-northd, which makes it the standby."""
        compiler = self.site.compilers[self.site.host("active")]
        for paused in (True, False):
            compiler.pause(paused)
            self.run(0.05)

    def restart_server(self, database):
        self.site.servers[database].start()

    def fill_disk(self, database):
        self.site.servers[database].disk.is_full = True

    def refuse(self, table, one_in, is_named):
        """From now on, the server rejects ovn-northd's changes to one in `one_in` rows of the table."""
        self.site.servers["nb" if table in ("Logical_Switch_Port", "NB_Global") else "sb"].refused[table] = (
            one_in,
            is_named,
        )

    def back_up(self, database):
        server = self.site.servers[database]
        server.backup = server.snapshot()

    def restore(self, database, has_new_uuids):
        """Restore the last backup or, without a backup, the current contents."""
        server = self.site.servers[database]
        rows = server.backup or server.snapshot()
        uuids = {row.uuid: self.site.simulation.new_uuid() for row in rows} if has_new_uuids else {}
        with self.watch.restoring(database, uuids, is_older=server.backup is not None):
            server.restore(rows, uuids)
        server.backup = None

    def heal(self):
        self.site.heal("ab")

    def sync(self):
        """Do the equivalent of `ovn-nbctl --wait=sb sync`, and return whether it succeeded."""
        site = self.site
        ahead = max(row.nb_cfg for row in (*site.nb.rows(nb.NBGlobal), *site.sb.rows(sb.SBGlobal))) + 1
        wanted = self.watch.last_cfg = max(ahead, self.watch.last_cfg + 1)
        site.nb.transact(Update(nb.NBGlobal, EVERY, {"nb_cfg": wanted}))
        has_landed = self.run(PATIENCE_S, until=lambda: site.nb.rows(nb.NBGlobal)[0].sb_cfg == wanted)
        self.run(0.5)
        if has_landed:
            self.watch.landed()
        elif site.is_well:
            self.watch.held_back()
        return has_landed

    def finish(self):
        site = self.site
        has_refused = site.nb.refused or site.sb.refused
        if has_refused:
            self.sync()
        site.heal([] if any(each.process.alive for each in site.compilers.values()) else ["a"])
        site.nb.refused = {}
        site.sb.refused = {}
        self.run(OLD_FAULT_S if has_refused else 0)
        self.edit("forbid", 0)
        assert self.sync(), "no change takes effect after healing"
        for row in site.sb.rows(sb.ChassisPrivate):
            if row.name != "hv4":
                site.sb.transact(Update(sb.ChassisPrivate, by_uuid(row.uuid), {"nb_cfg": self.watch.last_cfg}))
        self.run(2)
        assert site.nb.rows(nb.NBGlobal)[0].hv_cfg == self.watch.last_cfg, "hv_cfg waits for a chassis of another zone"
        machines = [each.machine for each in site.compilers.values() if each.process.alive]
        sent = [machine.transactions for machine in machines]
        self.run(OLD_FAULT_S + 1 if has_refused else 10)
        assert [machine.transactions for machine in machines] == sent, "an idle ovn-northd writes"
        assert not [line for machine in machines for line in machine.left_out]
        self._compare_with_a_fresh_compiler()

    def _compare_with_a_fresh_compiler(self):
        stores = Local(self.site.nb.database), Local(self.site.sb.database)
        fresh = Northd(*stores)
        fresh.count_problems(len(self.site.compilers[self.site.host("active")].machine.problems))
        self.watch.written.clear()
        fresh.tick(self.site.simulation.now)
        assert not fresh.transactions, f"a fresh ovn-northd writes {self.watch.written[:4]}"


def _accident(random):
    role = random.choice(ROLES)
    database = random.choice(DATABASES)
    return random.choice((
        [["cut", role, database]], [["stall", role, database]], [["freeze", role]], [["kill", role]],
        [["restart", role]], [["hand_over"]], [["hand_over"]], [["restart_server", database]],
        [["fill_disk", database]], [["back_up", database]], [["restore", database, random.random() < 0.5]],
        [["restore", "sb", True]], [["stall", "standby", "nb"], ["edit", "forbid", 0], ["sync"], ["kill", "active"]],
        [["heal"]], [["heal"]], [["heal"]],
    ))  # fmt: skip


def draw(random):
    """Choose random steps.

    A few edits are favored so that they interact, and for one seed in three the server rejects some transactions.
    """
    steps = []
    edits = [edit.__name__ for edit in (*NORTHBOUND, *SOUTHBOUND)]
    edits += 8 * random.sample(edits, 3)
    refusal_at = random.randrange(-50, 25)
    for number in range(30):
        kind = random.random()
        seed = random.randrange(10_000)
        if number == refusal_at:
            steps.append(["refuse", random.choice(REFUSABLE), random.choice((1, 2, 3, 10)), random.random() < 0.9])
        if kind < 0.2:
            steps += [["change", seed + more] for more in range(3)]
        elif kind < 0.7:
            steps.append(["edit", random.choice(edits), seed])
        else:
            steps += _accident(random) if kind < 0.88 else [["sync"]]
        steps += [["wait", pause_s]] if (pause_s := random.choice(PAUSES_S)) else []
    if random.random() < 0.15:
        # Return the lock to the first ovn-northd after the second has changed keys, addresses or tags.
        name = random.choice(("toggle_key", "toggle_key", "pass_on_address", "pass_on_tag"))
        seed = random.randrange(10_000)
        steps += [["heal"], ["sync"], ["hand_over"], *2 * [["edit", name, seed], ["sync"]], ["hand_over"]]
    return steps


def play(seed, steps):
    """Run the steps, then end all faults and check the result. Returns the `History`."""
    start = seed % len(STARTS)
    files = [release and converted(release, name) for release, name in zip(STARTS[start], DATABASES)]
    with hurried(), server_budgets(seed):
        history = History(start, files)
        history.follow(seed, steps)
    return history


HISTORIES = Histories("tests.histories.compiler", draw, play)

if __name__ == "__main__":
    sys.exit(HISTORIES.main())
