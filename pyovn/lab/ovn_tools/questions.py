"""`pyovn why` and `pyovn check` on a node."""

from __future__ import annotations

from types import ModuleType

from pyovn.cli.why import ask
from pyovn.cli.why.host_access import HostAccess
from pyovn.lab.ovn_tools.database_files import read_database, read_records
from pyovn.lab.ovn_tools.doctor import NodeSystem
from pyovn.lab.ovn_tools.run import NodeRun
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.storage.log import Contents


class NodeAccess(HostAccess):
    """Gives `pyovn why` and `pyovn check` access to a simulated node's files and daemons."""

    def __init__(self, run: NodeRun) -> None:
        self._run = run

    def read(self, name: str) -> str:
        return self._run.read(name).decode(errors="replace")

    def database(self, schema: ModuleType, name: str) -> Local:
        return read_database(self._run.node, schema, name)

    def records(self, database: str, name: str) -> tuple[Database, Contents]:
        return read_records(self._run.node, database, name)

    def now(self) -> float:
        return self.system().now()

    def system(self) -> NodeSystem:
        return NodeSystem(self._run.node)


def why(run: NodeRun) -> int:
    return ask.run(run.words, run.env, out=run.out, err=run.err, connect=run.connect, host=NodeAccess(run))


def check(run: NodeRun) -> int:
    """Import `pyovn check` on first use, because few labs need it."""
    from pyovn.cli.why.check import run as run_check

    return run_check(run.words, run.env, out=run.out, err=run.err, connect=run.connect, host=NodeAccess(run))


def outside(run: NodeRun) -> int:
    from pyovn.cli.why.outside import run as run_outside

    return run_outside(run.words, run.env, out=run.out, err=run.err, connect=run.connect, host=NodeAccess(run))
