"""`ovsdb-client` and `ovsdb-tool` on the databases and files of a node."""

from __future__ import annotations

from contextlib import ExitStack
from io import BytesIO
from posixpath import basename
from typing import TYPE_CHECKING

from pyovn import schemas
from pyovn.cli import ovsdb_tool as tool
from pyovn.cli import vsctl
from pyovn.cli.client import ServerError
from pyovn.cli.options import parse_options
from pyovn.cli.ovsdb_client.job import ClientConsole
from pyovn.cli.ovsdb_client.program import OPTIONS, carry_out, command_of, refusal, usage
from pyovn.core.number import whole_number
from pyovn.lab.databases import PLACES, LabClient
from pyovn.lab.ovn_tools.database_files import stored
from pyovn.lab.ovn_tools.run import NodeRun, outcome_of
from pyovn.lab.unix.shell.arguments import ToolError
from pyovn.lab.unix.shell.jobs import Job

if TYPE_CHECKING:
    from pyovn.cli.ovsdb_client.job import Asked, OnNotification

FIXED = "the databases of simulated daemons keep their schemas"
HINT = "ovsdb-client: runs in the background; `fg` stops it and shows the changes\n"
SOCKETS = {socket: name for name, (_, socket, _) in PLACES.items() if socket != "db.sock"}
"""For each socket file of a central node, the name of the database that it serves."""


class _OneDatabase(LabClient):
    """A client whose `list_dbs` shows only the database `only`.

    A simulated central node has one server for all databases, but a real one has a server for each socket or port.
    """

    only: str | None = None

    def call(self, method: str, params: list[object], /) -> object:
        return [self.only, "_Server"] if method == "list_dbs" and self.only else super().call(method, params)


def ovsdb_client(run: NodeRun) -> int:
    """Run `ovsdb-client`. Monitors and locks continue as background jobs."""
    options = parse_options(run.words, OPTIONS)
    jobs = run.node.shell.jobs
    if "help" in options:
        run.out.write(usage(OPTIONS))
        return 0
    name, remote, _ = command_of(options, vsctl.default_remote(run.env))
    if name == "convert":
        raise ToolError(FIXED, absent=FIXED)
    server = run.node.reach(remote)
    client = _OneDatabase(server, remote, run.node.time_limit(whole_number(options.last("timeout", ""))))
    client.only = SOCKETS.get(basename(remote.removeprefix("unix:"))) or server.database_at(
        whole_number(remote.rpartition(":")[2])
    )

    def follow(received: OnNotification, asked: Asked) -> None:
        def end(run: NodeRun) -> int:
            run.node.world.run(0)
            client.close()
            for method, params in client.notifications:
                received(method, params)
            return 0

        session.pop_all()
        jobs.add(Job(" ".join([run.name, *run.words]), lambda: outcome_of(end, run)))
        run.err.write(jobs.hint(HINT).err)

    with ExitStack() as session:
        session.callback(client.close)
        try:
            carry_out(
                options,
                remote,
                client,
                ClientConsole(run.out.write, run.read, lambda: run.node.world.now, lambda: None, follow),
            )
        except ServerError as error:
            raise refusal(name, error.error) from None
    return 0


def ovsdb_tool(run: NodeRun) -> int:
    """Run `ovsdb-tool` on the node's files."""
    given = parse_options(run.words, tool.OPTIONS)
    world = stored(run.node)
    invocation = tool.Invocation(
        lambda: world,
        lambda path: BytesIO(world.storage.read(path)),
        run.out,
        "/etc/openvswitch/conf.db",
        "/usr/share/openvswitch/vswitch.ovsschema",
        schemas.schema_of_file,
        len(given.all("more")),
        given.last("cid", ""),
        given.last("rbac-role", ""),
        given.last("election-timer", ""),
    )
    return tool.run(["help"] if "help" in given else given.operands, invocation, run.err)
