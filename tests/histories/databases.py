"""Randomized tests of a database server (the "source") with a relay, a backup server and clients, under faults. Each
seed gives a "history", a list of steps. `database_rules.py` has the invariants.

    python -m tests.histories.databases 1000

A step is the name of a method of `Site`, its arguments, and the seconds that pass after it.
"""

from __future__ import annotations

import json
import logging
import sys
from contextlib import suppress

import msgspec

from pyovn.cli.client import CommandError, ServerError
from pyovn.core.machine import NEVER
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.serving.configuration import ACTIVE_BACKUP, RELAY, DatabaseConfig
from pyovn.ovsdb.serving.remotes import RemoteOptions
from pyovn.ovsdb.storage.database_file import create_file, database_of, open_file
from pyovn.ovsdb.storage.log import decode
from tests.histories import database_rows as rows
from tests.histories.budgets import server_budgets
from tests.histories.database_hosts import ClientHost, Command, Lost, ServerHost
from tests.histories.database_rows import (
    FIXED_PORT,
    NAME,
    OTHER,
    PLAIN_PORT,
    READ_ONLY_PORT,
    ROLE_PORT,
    WAITS,
    WRITES,
    state_of,
)
from tests.histories.database_rules import Rules, Write
from tests.histories.network import Wires
from tests.histories.seeds import Histories
from tests.histories.simulation import Simulation

FILE = "site.db"
LOCK = "the_lock"
SERVERS = ("source", "relay", "backup")
CLIENTS = {
    "admin": ("source", PLAIN_PORT),
    "standby": ("source", FIXED_PORT),
    "reader": ("source", READ_ONLY_PORT),
    "alice": ("source", ROLE_PORT),
    "far-admin": ("relay", PLAIN_PORT),
    "far-reader": ("relay", READ_ONLY_PORT),
    "bob": ("relay", ROLE_PORT),
    "watcher": ("backup", FIXED_PORT),
}
SOURCES = ((["source"], ["source"]), (["source"], ["relay"]), (["source", "backup"], ["source"]))
"""The choices of (the relay's sources, the backup's sources)."""

HEALING_S = 120
SLOW_BYTES_PER_S = 50_000
FAILURES = (CommandError, ServerError, Lost)


class Site:
    """The simulated servers and clients. The public methods are the steps of a history."""

    def __init__(self, seed):
        self.simulation = Simulation(seed)
        self.wires, self.rules, random = Wires(self.simulation), Rules(self.simulation), self.simulation.random
        remotes = [",".join(f"tcp:{name}:{FIXED_PORT}" for name in names) for names in random.choice(SOURCES)]
        options = RemoteOptions(probe_interval_ms=5000)
        configurations = {
            "source": {FILE: DatabaseConfig(), "other.db": DatabaseConfig()},
            "relay": {NAME: DatabaseConfig(RELAY, remotes[0], options)},
            "backup": {FILE: DatabaseConfig(ACTIVE_BACKUP, remotes[1], options, backup=True)},
        }
        self.servers = {
            name: ServerHost(self.wires, name, each, remembers=random.random() < 0.7)
            for name, each in configurations.items()
        }
        self.clients = {
            name: ClientHost(self.wires, name, *where, probe_interval_s=random.choice((0, 5)))
            for name, where in CLIENTS.items()
        }
        self.hosts, self.source = self.servers | self.clients, self.servers["source"]
        self.backups = []
        self._burst = (None, 0)
        self._create_files()

    def _create_files(self):
        create_file(self.source.world, FILE, rows.OLD)
        create_file(self.source.world, "other.db", rows.OTHER_SCHEMA)
        create_file(self.servers["backup"].world, FILE, rows.NEW)
        file = open_file(self.source.world, FILE)
        transact_json(file.database, rows.FIRST_ROWS)
        self.rules.had(file.database)

    def run(self, seconds, until=lambda: False):
        """Advance the simulation. After each loop iteration of a process, check that host's copy of the database."""
        return self.simulation.run(seconds, lambda: self._check() or until())

    def _check(self):
        host = self.hosts.get(self.simulation.latest and self.simulation.latest.host)
        if host is None or not host.is_up:
            return
        if isinstance(host, ClientHost):
            self.rules.check_client(host)
        elif host is not self.source:
            self.rules.check_server(host)
        elif self._burst[1]:
            self._burst = (self._burst[0], self._burst[1] - 1)
            self.write(self._burst[0], "replace acl")

    # Steps of clients

    def write(self, name, what, wait="", durable=False):
        client = self.clients[name]
        word = f"w{len(self.rules.writes)}"
        if client.is_running and client.replica.connected:
            operations = [*([WAITS[wait]] if wait and what != "secret" else []), *WRITES[what](word, name)]
            operations += [{"op": "comment", "comment": word}, {"op": "commit", "durable": durable}]
            self.rules.writes[word] = Write(client, self.simulation.now)
            client.replica.forward(
                "transact", [OTHER if what == "secret" else NAME, *operations], lambda r: self.rules.answered(word, r)
            )
            client.process.wake(self.simulation.now)

    def burst(self, name, count):
        """Make client `name` write `count` times, once after each loop iteration of the source server, so that commits
        happen in the middle of the next step.
        """
        self._burst = (name, count)

    def lock(self, name, wanted):
        self.clients[name].replica.want_lock(LOCK if wanted else None)

    def be_plain(self, name):
        """Make a client send `set_db_change_aware` with false, so that it is not notified when databases are added or
        removed.
        """
        if self.clients[name].replica.connected:
            self.clients[name].replica.forward("set_db_change_aware", [False], lambda reply: None)

    # Steps of the operator

    def _command(self, server, *words, stdin=b""):
        return Command(self.wires, server, self.run).carry_out(*words, stdin=stdin)

    def _read(self, data):
        return database_of(self.source.world, decode(data, "backup", members=msgspec.Raw), "backup")

    def back_up(self, server):
        with suppress(*FAILURES):
            self.backups.append(self._command(server, "backup", NAME).encode())
            self.rules.check_backup(self._read(self.backups[-1]))

    def copy_file(self):
        """Take a copy of the source server's database file as a backup, unless a crash has left an incomplete record in
        it.
        """
        data = self.source.disk.read(FILE)
        self.backups += [] if decode(data, FILE).warning else [data]

    def restore(self, server, missing):
        """Restore the last backup, with its last `missing` bytes cut off."""
        if not self.backups:
            return
        since = len(self.rules.states)
        try:
            self._command(server, "--force", "restore", NAME, stdin=self.backups[-1][: -missing or None])
        except CommandError as error:
            assert missing or not str(error).startswith("the backup"), error
        except FAILURES:
            pass
        else:
            assert not missing, "a backup that is cut off was restored"
            self.rules.check_restored(self._read(self.backups[-1]), since)

    def convert(self, server, is_new):
        self.rules.fault(server, "conversion", lasts=True)
        with suppress(*FAILURES):
            self._command(
                server, "convert", "schema", stdin=json.dumps((rows.NEW if is_new else rows.OLD).to_json()).encode()
            )
        self.rules.fault(server, "conversion")

    def compact(self, name):
        host = self.servers[name]

        def done(problem):
            assert f"{FILE}.tmp" not in host.disk.files or "closed" in problem, "a compaction has left its file"

        if host.is_running:
            host.daemon.compact(NAME, done)

    def reopen(self, seconds):
        """Run `ovsdb-server/remove-db`, and `add-db` after `seconds`."""
        if self.source.is_running:
            self.rules.fault("source", "reopening")
            self.source.daemon.remove(NAME)
            self.run(seconds)
            self.source.daemon.add_file(FILE)
            self.rules.opened(self.source.database)

    # Steps that inject and end faults

    def start(self, name):
        host = self.hosts[name]
        if host.is_up:
            return
        host.start()
        self.rules.started(host)
        if host is self.source:
            self.rules.opened(host.database)
            self._watch_source(host.daemon.server)

    def _watch_source(self, server):
        convert = server.convert

        def converted(database, schema):
            convert(database, schema)
            self.rules.had(self.source.database)

        server.convert = converted
        server.on_commit = lambda name, committed: self.rules.committed(server.databases[name].database, committed)

    def crash(self, name, is_power_cut, starts_again):
        host = self.hosts[name]
        if host.is_up:
            self.freeze(name, False)
            host.process.kill(silently=is_power_cut)
            self.rules.ended(host, "power cut" if is_power_cut else "crash")
        if is_power_cut and name in self.servers:
            host.disk.cut_power(self.simulation.random.randint)
        if starts_again:
            self.start(name)

    def freeze(self, name, is_frozen):
        if self.hosts[name].is_up and self.hosts[name].process.frozen != is_frozen:
            self.hosts[name].process.frozen = is_frozen
            self.rules.fault(name, "freeze", lasts=is_frozen)

    def _peers(self, name):
        """The servers that the host `name` may connect to."""
        return [CLIENTS[name][0]] if name in CLIENTS else [each for each in SERVERS if each != name]

    def stall(self, name, is_stalled):
        for peer in self._peers(name):
            path = self.wires.path(name, peer)
            if path.stalled != is_stalled:
                path.stalled = is_stalled
                self.rules.fault(path, "stall", lasts=is_stalled)

    def throttle(self, name):
        for peer in self._peers(name):
            self.wires.path(name, peer).bytes_per_s = SLOW_BYTES_PER_S
        self.rules.fault(name, "throttle", lasts=True)

    def cut(self, name):
        self.rules.fault(name, "cut")
        for peer in self._peers(name):
            self.wires.cut(name, peer)

    def fill_disk(self, name, is_full):
        self.servers[name].disk.is_full = is_full
        self.rules.fault(name, "full disk", lasts=is_full)

    # The final checks

    def heal(self):
        """End all faults.

        Then check that all copies converge to the source's database, and that exactly one of the clients that want the
        lock holds it.
        """
        self._burst = (None, 0)
        for name in self.hosts:
            self.start(name)
            self.freeze(name, False)
            self.stall(name, False)
            for peer in self._peers(name):
                self.wires.path(name, peer).bytes_per_s = NEVER
        for name in SERVERS:
            self.fill_disk(name, False)
        for _ in range(HEALING_S):
            self.run(1)
            if not self._unhealed():
                break
        assert not self._unhealed(), self._unhealed()
        self.crash("source", False, True)

    def _unhealed(self):
        wanted = self.rules.states[-1]
        lagging = [
            name
            for name, host in self.servers.items()
            if host.database is None or state_of(host.database.tables) != wanted
        ]
        for name, host in self.clients.items():
            # Skip a client without inactivity probes whose server has lost power, because it cannot notice that its
            # connection is dead.
            if host.replica.reconnect.probe_interval_s or not self.rules.had_power_cut(host.server):
                lagging += [] if host.replica.connected and state_of(host.copy.tables) == wanted else [name]
        contenders = [
            host
            for host in self.clients.values()
            if host.server == "source" and host.port not in (ROLE_PORT, READ_ONLY_PORT) and host.replica.lock
        ]
        reader = self.clients["reader"].replica
        assert not reader.lock or not reader.has_lock, "a client of a read-only remote has a lock"
        assert not self.clients["alice"].replica.lock or not self.clients["alice"].replica.has_lock, (
            "a role has a lock of all databases"
        )
        if (
            contenders
            and not self.rules.had_power_cut("source")
            and sum(host.replica.has_lock for host in contenders) != 1
        ):
            lagging.append(LOCK)
        return lagging


def play(seed, steps):
    """Run the steps, then end all faults and check the result.

    Returns the next random number, which serves as a digest of everything that happened.
    """
    with server_budgets(seed):
        return _play_on(Site(seed), steps)


def _play_on(site, steps):
    logging.getLogger("jsonrpc").addHandler(site.rules)
    try:
        for name in site.hosts:
            site.start(name)
        site.run(site.simulation.random.choice((0, 2.5, 2.5, 2.5)))
        for method, *arguments, seconds in steps:
            getattr(site, method)(*arguments)
            site.run(seconds)
        site.heal()
    finally:
        logging.getLogger("jsonrpc").removeHandler(site.rules)
    return site.simulation.random.getrandbits(64)


HOST = "any of the history's hosts"
CLIENT = "any of its clients"
BOTH = (False, True)
MOSTLY = (False, True, True)
STEPS = {
    "lock": [("admin", "standby", "reader", "alice"), MOSTLY],
    "be_plain": [CLIENT],
    "back_up": [SERVERS],
    "copy_file": [],
    "restore": [("source", "source", *SERVERS), (0, 0, 1, 20)],
    "convert": [("source", "source", *SERVERS), BOTH],
    "compact": [("source", "source", "backup")],
    "reopen": [(0, 0, 0.01, 3)],
    "crash": [HOST, BOTH, MOSTLY],
    "start": [SERVERS],
    "freeze": [HOST, BOTH],
    "stall": [HOST, BOTH],
    "throttle": [HOST],
    "cut": [HOST],
    "fill_disk": [("source", "backup"), BOTH],
}
"""The steps besides `write` and `burst`, with the choices for each argument."""

THEMES = (
    (("back_up", "copy_file", "restore"), ("replace acl",)),
    (("compact", "reopen", "be_plain"), ("add switch",)),
    (("compact", "fill_disk"), ("add switch", "tag")),
    (("convert", "cut", "crash"), ("note",)),
    (("crash", "start"), ("add switch", "add own chassis")),
    (("lock", "freeze"), ("tag",)),
    (("throttle",), ("grow", "probe")),
    (("stall",), ("add other chassis", "change free chassis", "add own chassis", "delete chassis")),
    ((), ("secret", "probe", "revoke", "add own chassis")),
)
"""Groups of steps and writes that are likely to interact."""

PAUSES_S = ((0, 0, 0.003, 0.01, 0.02, 1.5), (0, 0.01, 0.1, 1.5, 1.5, 6), (0.01, 0.1, 1.5, 6, 13))
MAX_LARGE_WRITES = 2


def draw(random):
    """Choose random steps from one entry of `THEMES` and a few other kinds, on a few hosts and with one set of pauses,
    so that the steps often interact.
    """
    methods, writes = random.choice(THEMES)
    methods = [*methods, *methods, *random.sample(sorted(STEPS), random.randint(1, 3))]
    writes = [*writes, *writes, *random.sample(sorted(WRITES), 2)]
    clients = [random.choice(("admin", "far-admin")), random.choice(("bob", "alice")), random.choice(sorted(CLIENTS))]
    choices = {CLIENT: clients, HOST: [*clients, *random.choices(SERVERS, k=3)]}
    pauses = random.choice(PAUSES_S)
    steps = []
    for _ in range(random.randint(15, 40)):
        if random.random() < 0.5:
            step = [
                "write",
                random.choice(clients),
                random.choice(writes),
                random.choice(("", "", "", *WAITS)),
                random.random() < 0.3,
            ]
        else:
            method = random.choice(methods)
            step = [method, *(random.choice(choices.get(each, each)) for each in STEPS[method])]
        if step[0] in ("back_up", "compact", "convert") and random.random() < 0.3:
            steps.append(["burst", clients[0], 30, 0.01])
        if "grow" not in step or sum("grow" in earlier for earlier in steps) < MAX_LARGE_WRITES:
            steps.append([*step, random.choice(pauses)])
    return steps


HISTORIES = Histories("tests.histories.databases", draw, play)

if __name__ == "__main__":
    sys.exit(HISTORIES.main())
