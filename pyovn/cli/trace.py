"""`ovn-trace`: traces a packet through the logical network, using the southbound database (ovn-trace(8))."""

from __future__ import annotations

from pyovn.cli.client import CommandError, ServerError, Target, TimedOut, Unreachable
from pyovn.cli.ctl.grammar import MAX_TIMEOUT_S
from pyovn.cli.options import CLIENT_LOGGING, CLIENT_TLS, COMMON, DAEMON, Option, Options, parse_options
from pyovn.core.number import whole_number

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from pyovn.cli.client import Connect, OpenSwitch, Switch, Writer
    from pyovn.diagnostics.engine.trace.request import Request
    from pyovn.logical.actions.learned import Endpoint

NAME = "ovn-trace"
DATABASE = "OVN_Southbound"
FORMS = ("detailed", "summary", "minimal")

OWN_OPTIONS = (
    *map(Option, (*FORMS, "all", "friendly-names", "no-friendly-names", "leader-only", "no-leader-only")),
    *(Option(name, "required") for name in ("ct", "lb-dst", "select-id", "db")),
    *(Option(name, "optional") for name in ("ovs", "rows")),
    Option("timeout", "required", short="t"),
)
OPTIONS = (*OWN_OPTIONS, *COMMON, *DAEMON, *CLIENT_LOGGING, *CLIENT_TLS)

USAGE = """\
ovn-trace: OVN trace utility
usage: ovn-trace [OPTIONS] [DATAPATH] MICROFLOW
       ovn-trace [OPTIONS] --detach

Output format options:
  --detailed              show every table and flow (default)
  --summary               show only the actions, as nested blocks
  --minimal               show only the actions that affect the delivered packet
  --all                   show all three formats
Output style options:
  --no-friendly-names     show datapaths only by their UUIDs

Assumptions:
  --ct=FLAGS              the result of a pass through connection tracking; may be repeated
  --lb-dst=IP[:PORT]      the backend to which load balancers send the packet
  --select-id=ID          the value that a select action picks

Daemon options:
  --detach                run as a daemon that answers `trace` on the control socket
  --unixctl=SOCKET        name of the control socket
  --pidfile[=FILE], --overwrite-pidfile, --monitor, --no-chdir, --user=USER[:GROUP]

Other options:
  --ovs[=REMOTE]          show the OpenFlow flows of each logical flow, from REMOTE
                          (default: {bridge})
  --rows[=NORTHBOUND]     show the northbound rows behind each flow, and how to remove them
  --db=DATABASE           connect to DATABASE
                          (default: {default})
  --no-leader-only        accept any cluster member, not just the leader
  -h, --help              display this help message
  -V, --version           display version information
"""


def parse(argv: list[str]) -> Options:
    """Parse a command line; options may appear anywhere before `--`."""
    line = parse_options(argv, OPTIONS)
    timeout = line.last("timeout", "0")
    if not 0 <= whole_number(timeout, -1) <= MAX_TIMEOUT_S:
        raise CommandError(f"value {timeout} on -t or --timeout is invalid")
    return line


def _ct_states(words: Sequence[str]) -> tuple[int, ...]:
    from pyovn.diagnostics.engine.trace.tracking import CT_FLAGS

    states = []
    for word in words:
        state = CT_FLAGS["trk"]
        for flag in word.replace(",", " ").split():
            if flag not in CT_FLAGS:
                raise CommandError(f"{flag}: unknown connection tracking state flag")
            state |= CT_FLAGS[flag]
        states.append(state)
    return tuple(states)


def _destination(text: str) -> Endpoint:
    from pyovn.logical.actions.learned import parse_endpoint

    endpoint = parse_endpoint(text)
    if endpoint is None:
        raise CommandError(f"{text}: bad address")
    return endpoint


def make_request(line: Options, words: Options) -> Request:
    """Build the trace request. `words` has the microflow and output options: the command line itself, or a request sent
    to the daemon.
    """
    from pyovn.diagnostics.engine.trace.engine import Assumptions
    from pyovn.diagnostics.engine.trace.request import Request

    if not 1 <= len(words.operands) <= 2:
        raise CommandError("one or two non-option arguments are required (use --help for help)")
    forms = FORMS if "all" in words else tuple(form for form in FORMS if form in words) or FORMS[:1]
    select_id = line.all("select-id")[-1] if "select-id" in line else None
    if select_id is not None and not select_id.isdigit():
        raise CommandError(f"{select_id}: bad select-id")
    assumptions = Assumptions(
        _ct_states(line.all("ct")),
        _destination(line.all("lb-dst")[-1]) if "lb-dst" in line else None,
        None if select_id is None else int(select_id),
    )
    datapath = words.operands[0] if len(words.operands) == 2 else ""
    return Request(words.operands[-1], datapath, forms, assumptions, "no-friendly-names" not in line)


def default_remote(env: Mapping[str, str], which: str = "sb") -> str:
    """The southbound database on this machine, or with "nb" the northbound one."""
    return env.get(f"OVN_{which.upper()}_DB") or f"unix:{env.get('OVN_RUNDIR') or '/var/run/ovn'}/ovn{which}_db.sock"


def default_bridge(env: Mapping[str, str]) -> str:
    """The integration bridge on this machine."""
    return f"unix:{env.get('OVS_RUNDIR') or '/var/run/openvswitch'}/br-int.mgmt"


def target_of(line: Options, env: Mapping[str, str]) -> Target:
    """The southbound database that the options or the environment select."""
    return Target(
        line.last("db", default_remote(env)),
        DATABASE,
        leader_only="no-leader-only" not in line,
        timeout_s=int(line.last("timeout", "0")),
        tls=tls_of(line),
    )


def tls_of(line: Options) -> dict[str, str]:
    """The TLS options of a command line."""
    return line.of(CLIENT_TLS)


def answer(
    request: Request,
    line: Options,
    env: Mapping[str, str],
    *,
    err: Writer,
    connect: Connect,
    open_switch: OpenSwitch | None,
) -> str:
    """The output for a request."""
    from pyovn.cli.served_database import fetch_through
    from pyovn.core.printable import printable
    from pyovn.core.value import replace
    from pyovn.diagnostics.engine.trace.network import Network
    from pyovn.diagnostics.engine.trace.request import answer as trace
    from pyovn.diagnostics.model.database.versions import newer_release_of, note_on

    def warn(text: str) -> None:
        err.write(f"{NAME}: {text}\n")

    client = connect(target_of(line, env))
    switch = None
    if "ovs" in line and open_switch is not None:
        remote = line.last("ovs", default_bridge(env))
        try:
            switch = open_switch(remote, tls_of(line))
        except Unreachable as error:
            warn(f"{remote}: connection failed ({error})")
    try:
        if "rows" in line:
            from contextlib import closing

            from pyovn.cli.flow_rows import RowsBehind

            remote = line.last("rows", default_remote(env, "nb"))
            with closing(connect(Target(remote, "OVN_Northbound", leader_only=False, tls=tls_of(line)))) as northbound:
                request = replace(request, rows=RowsBehind(northbound, client).lines)
        fetch = fetch_through(client, DATABASE)
        if release := newer_release_of(DATABASE, fetch):
            warn(printable(f"note: {note_on(release)}"))
        return trace(Network(fetch), replace(request, rules=rules_through(switch) if switch else None), warn)
    finally:
        client.close()
        if switch is not None:
            switch.close()


def rules_through(switch: Switch) -> Callable[[str], list[str]]:
    """A function that returns the OpenFlow flows of a southbound row, for --ovs. The flows' cookie is the first 32 bits
    of the row's uuid.
    """
    from pyovn.openflow.messages.flow_stats import format_flow_stats

    def rules(uuid: str) -> list[str]:
        try:
            return [format_flow_stats(flow) for flow in switch.flows(int(uuid[:8], 16))]
        except Unreachable as error:
            raise LookupError(str(error)) from None

    return rules


def run(
    argv: Sequence[str],
    env: Mapping[str, str],
    *,
    out: Writer,
    err: Writer,
    connect: Connect,
    open_switch: OpenSwitch | None = None,
) -> int:
    """The whole program without its daemon mode; returns the exit status.

    A microflow that cannot be traced is reported on `out` with status 0, as scripts expect.
    """
    try:
        line = parse(list(argv))
        if "help" in line:
            out.write(USAGE.format(default=default_remote(env), bridge=default_bridge(env)))
        else:
            out.write(answer(make_request(line, line), line, env, err=err, connect=connect, open_switch=open_switch))
        return 0
    except CommandError as error:
        err.write(f"{NAME}: {error}\n")
    except Unreachable as error:
        err.write(f"{NAME}: {error.remote}: database connection failed ({error})\n")
    except ServerError as error:
        err.write(f"{NAME}: transaction error: {error.error}\n")
    except TimedOut:
        return 142
    return 1
