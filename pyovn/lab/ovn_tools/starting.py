"""`ovn-ctl`, `ovs-ctl`, and the daemons' own command lines: they start and stop the daemons of a node."""

from __future__ import annotations

import re
from collections.abc import Sequence
from importlib import import_module
from ipaddress import IPv4Address

from pyovn.cli.options import Option
from pyovn.cli.version import version_text
from pyovn.daemons import ovn_northd
from pyovn.lab.central import Central
from pyovn.lab.daemons.process import LabDaemon
from pyovn.lab.node import Node
from pyovn.lab.ovn_tools.run import NodeRun
from pyovn.lab.unix.shell.arguments import ToolError, unsupported
from pyovn.schemas import vtep

DAEMONS = (
    "ovn-central",
    "ovn-controller",
    "ovn-controller-vtep",
    "ovn-ic",
    "ovn-northd",
    "ovs-vswitchd",
    "ovsdb-server",
)
SERVICES = {
    "northd": "ovn-northd",
    "controller": "ovn-controller",
    "ic": "ovn-ic",
    "controller_vtep": "ovn-controller-vtep",
}
"""The daemon for each service name of `ovn-ctl`."""
DATABASES = ("ovsdb", "nb_ovsdb", "sb_ovsdb", "ovnnb", "ovnsb", "ic_ovsdb", "ic_nb_ovsdb", "ic_sb_ovsdb")
ACTIONS = ("start", "stop", "restart", "status")
PORTS = {"nb": 6641, "sb": 6642, "ic-nb": 6645, "ic-sb": 6646}
REMOTES = {
    "ovn-northd-nb-db": "ovnnb-db",
    "ovn-northd-sb-db": "ovnsb-db",
    "ovn-ic-nb-db": "ic-nb-db",
    "ovn-ic-sb-db": "ic-sb-db",
}
"""The options of `ovn-ctl` that name a database remote, each mapped to the corresponding option of ovn-northd or
ovn-ic.
"""
SOUTHBOUND = "unix:/var/run/ovn/ovnsb_db.sock"
JOINING_S = 2.0
LEAVING_S = 10.0
"""How long ovn-controller may take to remove its host from the network."""
OBEYED = re.compile(
    r"db-(?:ic-)?[ns]b-(?:create-insecure-remote|port)|system-id|restart|encap-(?:ip|type)|(?:ovn|ic-)[ns]b-db|vtep-db"
)
"""The options that have an effect."""
NEEDLESS = re.compile(
    r"(?:no-)?(?:detach|chdir|monitor|mlockall|self-confinement)|overwrite-pidfile|verbose|enable|timeout|"
    r"(?:ov[ns]-)?user|[\w-]*(?:pidfile|log|log-?file|logdir|priority|ssl-[\w-]+)|private-key|certificate|"
    r"(?:bootstrap-)?ca-cert|db-(?:ic-)?[ns]b-addr"
)
"""Options that are accepted without effect, because simulated daemons have no processes, logs, users or certificates,
and their servers listen on every address.
"""


def daemon(run: NodeRun) -> int:
    """Start a daemon in the background from its own command line.

    `ovsdb-server` starts the server of the host's Open_vSwitch database.
    """
    _check_options(run)
    if run.name == "ovsdb-server":
        run.node.databases.start()
    else:
        _start(run, run.name.replace("central", "northd"))
    return 0


def ovn_ctl(run: NodeRun) -> int:
    """The lab's ovn-ctl(8). It can start databases but not stop them."""
    _check_options(run)
    command, *rest = _operands(run)
    if not command:
        raise ToolError("missing command name")
    if command == "join":
        return _join(run, "".join(rest[:1]))
    action, _, what = command.partition("_")
    if action not in ACTIONS or what not in (*SERVICES, *DATABASES):
        known = (
            f"the lab's ovn-ctl has join, and {', '.join(ACTIONS)} with _{', _'.join(SERVICES)}, _ovsdb or _ic_ovsdb"
        )
        raise ToolError(f'unknown command "{command}"; {known}', absent=f"the lab's ovn-ctl has no {command}")
    if action == "stop" and what in DATABASES:
        raise unsupported("stopping databases, except with their host")
    if what in SERVICES:
        status = _act(run, action, SERVICES[what])
    elif action == "status":
        status = _print_status(
            run, what, running=bool(run.node.server("unix:ovn_ic_sb_db.sock" if what.startswith("ic") else SOUTHBOUND))
        )
    else:
        status = 0
        central = _central(run.node)
        if what.startswith("ic"):
            central.share()
    options = _options(run)
    for name, port in PORTS.items():
        if action.endswith("start") and options.get(f"db-{name}-create-insecure-remote") == "yes":
            _add_listener(run, name, f"ptcp:{options.get(f'db-{name}-port', port)}")
    return status


def _add_listener(run: NodeRun, database: str, target: str) -> None:
    """Make a database listen at `target`, and keep its other connections."""
    program = f"ovn-{database}ctl"
    table = f"{database.upper().replace('-', '_')}_Global"
    targets = run.call(program, "--bare", "--columns=target", "list", "Connection").split()
    if not any(f"{each}:".startswith(f"{target}:") for each in targets):
        run.call(
            program,
            "--",
            "--id=@c",
            "create",
            "Connection",
            f'target="{target}"',
            "--",
            "add",
            table,
            ".",
            "connections",
            "@c",
        )


def ovs_ctl(run: NodeRun) -> int:
    """ovs-ctl(8)."""
    _check_options(run)
    action = _operands(run)[0].replace("force-reload-kmod", "restart")
    name = _options(run).get("system-id", "random")
    if action == "version":
        run.out.write(version_text("ovsdb-server") + version_text("ovs-vswitchd"))
    elif action == "status":
        _print_status(run, "ovsdb-server", running=run.node.databases.running)
    elif action not in (*ACTIONS, "load-kmod", "enable-protocol"):
        raise ToolError(f'unknown command "{action}"')
    if name != "random":
        run.call("ovs-vsctl", "--no-wait", "set", "Open_vSwitch", ".", f'external_ids:system-id="{name}"')
    return _act(run, action, "ovs-vswitchd")


def _operands(run: NodeRun) -> list[str]:
    return [word for word in run.words if not word.startswith("-")] or [""]


def _options(run: NodeRun) -> dict[str, str]:
    given = (word[2:].partition("=") for word in run.words if word.startswith("--"))
    return {REMOTES.get(name, name): value or "yes" for name, _, value in given}


def _check_options(run: NodeRun) -> None:
    """Refuse every option that the lab does not implement, so that none is silently ignored."""
    for name, value in _options(run).items():
        if not (
            OBEYED.fullmatch(name)
            or NEEDLESS.fullmatch(name)
            or (name == "remote" and value.startswith(("punix:", "db:")))
        ):
            raise unsupported(f"--{name}={value}")
    for word in (word for word in run.words if re.match("-[^-v]", word)):
        raise unsupported(word)


def _act(run: NodeRun, action: str, name: str) -> int:
    node = run.node
    if action == "status":
        return _print_status(run, name, running=name in node.daemons and node.daemons[name].running)
    if action == "stop" and name == "ovn-controller" and "--restart" not in run.words and node.ovn_controller.running:
        run.call("ovn-appctl", "-t", name, "exit")
        node.world.run_until(lambda: not node.ovn_controller.running, node.world.now + LEAVING_S)
    if action in ("stop", "restart") and name in node.daemons:
        node.stop(name)
    if action in ("start", "restart"):
        _start(run, name)
    return 0


def _print_status(run: NodeRun, name: str, *, running: bool) -> int:
    run.out.write(f"{name} is {'running' if running else 'not running'}\n")
    return int(not running)


def _start(run: NodeRun, name: str) -> None:
    """Start a daemon.

    Starting ovn-northd makes the host a central node, unless both of its databases are on other hosts.
    """
    node = run.node
    options = _options(run)
    is_remote = all(not options.get(option, "unix:").startswith("unix:") for option in ("ovnnb-db", "ovnsb-db"))
    if name == "ovn-northd" and (node.central or not is_remote):
        northd = _central(node).ovn_northd
        if not northd.running:
            northd.words = _words(options, ovn_northd.OPTIONS)
    elif name in ("ovn-northd", "ovn-ic", "ovn-controller-vtep"):
        _replace(node, name, options)
    node.databases.start()
    node.start(name)


def _central(node: Node) -> Central:
    """Start the node's OVN databases, and make it a central node if it is not one yet."""
    node.central = node.central or Central(node)
    node.central.databases.start()
    return node.central


def _replace(node: Node, name: str, options: dict[str, str]) -> None:
    """Create ovn-northd, ovn-ic or ovn-controller-vtep with new options.

    An earlier instance on the node is stopped and replaced.
    """
    if name == "ovn-controller-vtep":
        node.databases.add(vtep)
    if name in node.other_daemons:
        node.stop(name)
    module = import_module(f"pyovn.daemons.{name.replace('-', '_')}")
    node.other_daemons[name] = LabDaemon(node, name, module.setup, module.OPTIONS, *_words(options, module.OPTIONS))


def _words(options: dict[str, str], known: Sequence[Option]) -> list[str]:
    return [f"--{option.name}={options[option.name]}" for option in known if option.name in options]


def _join(run: NodeRun, remote: str) -> int:
    options = _options(run)
    run.node.start("ovs-vswitchd")

    def stored(key: str) -> str:
        return (
            run.call("ovs-vsctl", "--if-exists", "get", "Open_vSwitch", ".", f"external_ids:{key}").strip().strip('"')
        )

    remote = remote or stored("ovn-remote") or SOUTHBOUND
    address = options.get("encap-ip") or stored("ovn-encap-ip") or str(IPv4Address(run.node.address))
    kind = options.get("encap-type") or stored("ovn-encap-type") or "geneve"
    ids = {"ovn-remote": remote, "ovn-encap-type": kind, "ovn-encap-ip": address}
    run.node.start("ovn-controller")
    run.call("ovs-vsctl", "set", "Open_vSwitch", ".", *(f'external_ids:{key}="{value}"' for key, value in ids.items()))
    run.node.world.run(JOINING_S)
    run.out.write(
        f"This host uses the southbound database {remote}. Its tunnel endpoint is {address}.\n"
        "VMs can be added to br-int.\n"
    )
    return 0
