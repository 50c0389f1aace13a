"""Database files of a small cluster in which each node is a zone, as in ovn-kubernetes.

Node N has the pod shop_podN at 10.244.N.3.
"""

import io
import shlex
from itertools import count

from pyovn.cli import nbctl, sbctl
from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.ovsdb.storage.record import snapshot
from pyovn.schemas import nb, sb
from tests.commands.running import run_pyovn


class _Client:
    def __init__(self, database):
        self._database = database

    def call(self, method, params):
        return self._database.schema.to_json() if method == "get_schema" else transact_json(self._database, params[1:])

    def close(self): ...


def run_ctl(program, database, commands):
    out = io.StringIO()
    words = shlex.split(" -- ".join(commands))
    assert program.run(words, {}, out=out, err=out, connect=lambda target: _Client(database)) == 0, out.getvalue()


def _northbound(me, others):
    yield f"set NB_Global . name=n{me} -- ls-add n{me} -- lr-add cluster -- ls-add transit -- ls-add join"
    yield f"lsp-add n{me} shop_pod{me} -- lsp-set-addresses shop_pod{me} '0a:58:0a:f4:{me:02x}:03 10.244.{me}.3'"
    yield (
        f"lrp-add cluster rtos-n{me} 0a:58:0a:f4:{me:02x}:01 10.244.{me}.1/24 "
        f"-- lsp-add-router-port n{me} stor-n{me} rtos-n{me}"
    )
    yield "lrp-add cluster rtoj 0a:58:64:40:00:01 100.64.0.1/16 -- lsp-add-router-port join jtor rtoj"
    yield (
        f"lrp-add cluster rtots-n{me} 0a:58:64:58:00:{me:02x} 100.88.0.{me}/16 "
        f"-- lsp-add-router-port transit tstor-n{me} rtots-n{me}"
    )
    yield "set Logical_Switch transit other_config:requested-tnl-key=16711683 other_config:interconn-ts=transit"
    yield f"set Logical_Switch_Port tstor-n{me} options:requested-tnl-key={me}"
    for other in others:
        port = f"tstor-n{other}"
        address = f"0a:58:64:58:00:{other:02x} 100.88.0.{other}/16"
        yield f"lsp-add transit {port} -- lsp-set-type {port} remote -- lsp-set-addresses {port} '{address}'"
        yield f"lsp-set-options {port} requested-tnl-key={other} requested-chassis=n{other}"
        yield f"lr-route-add cluster 10.244.{other}.0/24 100.88.0.{other}"


def node_files(me, nodes=(1, 2), northbound=(), southbound=(), *, time_ms=0):
    """The bytes of a node's two files, after some further commands. Its UUIDs end with its number."""
    uuids = (f"{number:08x}-0000-4000-8000-{me:012x}" for number in count(1))
    others = [each for each in nodes if each != me]
    databases = [Database(schema_of(module), tables_of(module), uuids.__next__) for module in (nb, sb)]
    run_ctl(nbctl, databases[0], ["init"])
    run_ctl(nbctl, databases[0], [*_northbound(me, others), *northbound])
    hosts = [f"chassis-add n{each} geneve 192.168.0.{each}" for each in nodes]
    run_ctl(sbctl, databases[1], [*hosts, *(f"set Chassis n{each} other_config:is-remote=true" for each in others)])
    run_ctl(sbctl, databases[1], [f"set Chassis n{me} other_config:is-interconn=true"])
    compiler = Northd(*map(Local, databases))
    compiler.tick(0.0)
    machines = [row.logical_port for row in databases[1].tables["Port_Binding"].rows.values() if not row.type]
    run_ctl(
        sbctl,
        databases[1],
        [*(f"lsp-bind {port} n{me} -- set Port_Binding {port} up=true" for port in machines), *southbound],
    )
    compiler.tick(1.0)
    return [snapshot(database, time_ms, "") for database in databases]


def write(directory, me, files):
    """Store a node's files under the names that OpenShift's must-gather gives them."""
    directory.mkdir(exist_ok=True)
    for suffix, data in zip(("nbdb", "sbdb"), files):
        (directory / f"ovnkube-node-x{me}_{suffix}").write_bytes(data)
    return directory


def run(capsys, line):
    """The exit status and the output of a command of `pyovn`."""
    command, *words = shlex.split(line)
    return run_pyovn(command, words), "".join(capsys.readouterr())
