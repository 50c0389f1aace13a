"""A small cloud whose transactions are recorded, and the files that the members of its clusters would have."""

import json
from random import Random
from uuid import UUID

from pyovn.cli import nbctl, sbctl
from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.row import schema_of, tables_for, tables_of
from pyovn.ovsdb.storage.cluster_file import database_in
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC
from pyovn.ovsdb.storage.log import encode
from pyovn.ovsdb.storage.record import record_of, snapshot
from pyovn.runtime.io.storage import disk_world
from pyovn.schemas import nb, sb
from tests.diagnostics.zones.nodes import run_ctl

START_MS = 1_790_000_000_000
NETWORK = """
ls-add s -- ls-add t -- ls-add public -- lr-add r
lsp-add s a -- lsp-set-addresses a '00:00:00:00:00:01 10.0.0.1' -- lsp-add s b -- lsp-set-addresses b '00:00:00:00:00:02 10.0.0.2'
lsp-add t c -- lsp-set-addresses c '00:00:00:00:01:01 10.0.1.1' -- lsp-add t d -- lsp-set-addresses d '00:00:00:00:01:02 10.0.1.2'
lrp-add r r-s 00:00:00:00:00:fe 10.0.0.254/24 -- lsp-add-router-port s s-r r-s
lrp-add r r-t 00:00:00:00:01:fe 10.0.1.254/24 -- lsp-add-router-port t t-r r-t
lrp-add r r-public 00:00:00:00:02:fe 203.0.113.1/24 -- lsp-add-router-port public public-r r-public
lsp-add-localnet-port public uplink physnet -- lrp-set-gateway-chassis r-public h1
"""  # noqa: E501


class Cloud:
    """Both databases with an ovn-northd. `logs` has the transactions of each, one second apart."""

    def __init__(self, *commands):
        random = Random(0)

        def new_uuid():
            return str(UUID(int=random.getrandbits(128), version=4))

        self.now_ms = START_MS
        self.databases = {module: Database(schema_of(module), tables_of(module), new_uuid) for module in (nb, sb)}
        self.logs = {nb: [], sb: []}
        for module, database in self.databases.items():
            database.listeners.append(lambda committed, module=module: self._record(module, committed))
        run_ctl(nbctl, self.databases[nb], ["init"])
        self._compiler = Northd(*map(Local, self.databases.values()))
        self.change(" -- ".join(NETWORK.strip().splitlines()))
        self.on_hosts(
            "chassis-add h1 geneve 192.0.2.1 -- set Chassis h1 other_config:ovn-bridge-mappings=physnet:br-ex"
        )
        self.on_hosts(" -- ".join(f"lsp-bind {port} h1" for port in ("a", "b", "c", "d", "cr-r-public")))
        for command in commands:
            self.change(command)

    def _record(self, module, committed):
        if record := record_of(self.databases[module], committed):
            self.now_ms += 1000
            self.logs[module].append(record | {"_date": self.now_ms, "_is_diff": True})

    def change(self, command, *, compiles=True):
        """Run a command line of ovn-nbctl."""
        run_ctl(nbctl, self.databases[nb], [command])
        if compiles:
            self._compiler.tick(0.0)

    def on_hosts(self, command):
        """Run a command line of ovn-sbctl."""
        run_ctl(sbctl, self.databases[sb], [command])
        self._compiler.tick(0.0)

    def file(self, module, length=None):
        """A standalone file with the first transactions, or with all."""
        return b"".join(map(encode, [schema_of(module).to_json(), *self.logs[module][:length]]))

    def member(self, module, length=None, *, committed=None, then=(), compacted_ms=None):
        """The file of a cluster member that has the first transactions as entries 1 to `length` of term 1, and knows
        that `committed` of them are committed. `then` has further records. A member that has compacted its file has
        them in its snapshot.
        """
        transactions = self.logs[module][:length]
        header = {
            "server_id": str(UUID(int=1)),
            "cluster_id": str(UUID(int=2 if module is nb else 3)),
            "name": module.SCHEMA,
            "prev_term": 1,
            "prev_index": 0,
            "prev_data": [schema_of(module).to_json(), {"_date": START_MS}],
        }
        entries = [{"term": 1, "index": index, "data": [None, each]} for index, each in enumerate(transactions, 1)]
        commit = {"commit_index": len(entries) if committed is None else committed}
        if compacted_ms:
            world = disk_world(tables_for)
            rows = snapshot(database_in(world, self.file(module, length), "file"), compacted_ms, "").splitlines()[-1]
            header |= {"prev_index": len(entries), "prev_data": [schema_of(module).to_json(), json.loads(rows)]}
            entries = []
        return b"".join(encode(record, CLUSTER_MAGIC) for record in (header, *entries, commit, *then))


def store(directory, files):
    """Write files by their relative paths; returns the directory."""
    for name, data in files.items():
        path = directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
    return directory
