"""`ovn-ctl`, `ovs-ctl`, and the daemons' own command lines: they start and stop the daemons of a node."""

from __future__ import annotations

import re
from collections.abc import Callable
from ipaddress import IPv4Address
from typing import Any

from pyovn.cli.version import version_text
from pyovn.interconnect.interconnect import LOCK, Interconnect
from pyovn.lab.central import Central
from pyovn.lab.daemons.database_daemon import DatabaseDaemon, UsedDatabase
from pyovn.lab.node import Node
from pyovn.lab.ovn_tools.run import NodeRun
from pyovn.lab.shell.arguments import ToolError, unsupported
from pyovn.schemas import ic_nb, ic_sb, nb, sb, vtep
from pyovn.vtep.gateway import Gateway

DAEMONS = ("ovn-central", "ovn-controller", "ovn-controller-vtep", "ovn-ic", "ovn-northd", "ovs-vswitchd", "ovsdb-server")
SERVICES = {"northd": "ovn-northd", "controller": "ovn-controller", "ic": "ovn-ic", "controller_vtep": "ovn-controller-vtep"}
"""What `ovn-ctl` calls each daemon."""
DATABASES = ("ovsdb", "nb_ovsdb", "sb_ovsdb", "ovnnb", "ovnsb", "ic_ovsdb", "ic_nb_ovsdb", "ic_sb_ovsdb")
ACTIONS = ("start", "stop", "restart", "status")
PORTS = {"nb": 6641, "sb": 6642, "ic-nb": 6645, "ic-sb": 6646}
REMOTES = {
    "nb": (nb, "ovnnb_db", "ovnnb-db ovn-northd-nb-db"), "sb": (sb, "ovnsb_db", "ovnsb-db ovn-northd-sb-db"),
    "vtep": (vtep, "db", "vtep-db"),
    "ic-nb": (ic_nb, "ovn_ic_nb_db", "ic-nb-db ovn-ic-nb-db"), "ic-sb": (ic_sb, "ovn_ic_sb_db", "ic-sb-db ovn-ic-sb-db"),
}  # fmt: skip
"""For each database: its schema, its usual socket, and the options that name another remote."""
SOUTHBOUND = "unix:/var/run/ovn/ovnsb_db.sock"
JOINING_S = 2.0
OBEYED = re.compile(r"db-(?:ic-)?[ns]b-(?:create-insecure-remote|port)|system-id|restart|encap-(?:ip|type)|(?:ovn-)?ic-[ns]b-db|vtep-db")
"""The options that have an effect, besides those that name the compiler's databases."""
NEEDLESS = re.compile(
    r"(?:no-)?(?:detach|chdir|monitor|mlockall|self-confinement)|overwrite-pidfile|verbose|enable|(?:ov[ns]-)?user|[\w-]*(?:pidfile|log|"
    r"log-?file|logdir|priority|ssl-[\w-]+)|private-key|certificate|(?:bootstrap-)?ca-cert|db-(?:ic-)?[ns]b-addr"
)
"""Options about processes, logs, users and certificates, which simulated daemons do not have. Servers listen on every address."""


def daemon(run: NodeRun) -> int:
    """A daemon by its own name; it goes to the background. The host's database is always there."""
    _check_options(run)
    if run.name != "ovsdb-server":
        _start(run, run.name.replace("central", "northd"))
    return 0


def ovn_ctl(run: NodeRun) -> int:
    """ovn-ctl(8). Databases that were started once go on running."""
    _check_options(run)
    command, *rest = _operands(run)
    if not command:
        raise ToolError("missing command name")
    if command == "join":
        return _join(run, rest[0] if rest else SOUTHBOUND)
    action, _, what = command.partition("_")
    if action not in ACTIONS or what not in (*SERVICES, *DATABASES):
        known = f"the lab's ovn-ctl has join, and {', '.join(ACTIONS)} with _{', _'.join(SERVICES)}, _ovsdb or _ic_ovsdb"
        raise ToolError(f'unknown command "{command}"; {known}', absent=f"the lab's ovn-ctl has no {command}")
    if action == "stop" and what in DATABASES:
        raise unsupported("stopping databases, except with their host")
    if what in SERVICES:
        status = _act(run, action, SERVICES[what])
    elif action == "status":
        status = _say_status(run, what, running=bool(run.node.server("unix:ovn_ic_sb_db.sock" if what.startswith("ic") else SOUTHBOUND)))
    else:
        status, central = 0, _central(run.node)
        if what.startswith("ic"):
            central.share()
    options = _options(run)
    for name, port in PORTS.items():
        if action.endswith("start") and options.get(f"db-{name}-create-insecure-remote") == "yes":
            run.call(f"ovn-{name}ctl", "set-connection", f"ptcp:{options.get(f'db-{name}-port', port)}")
    return status


def ovs_ctl(run: NodeRun) -> int:
    """ovs-ctl(8)."""
    _check_options(run)
    action, name = _operands(run)[0].replace("force-reload-kmod", "restart"), _options(run).get("system-id", "random")
    if action == "version":
        run.out.write(version_text("ovsdb-server") + version_text("ovs-vswitchd"))
    elif action == "status":
        _say_status(run, "ovsdb-server", running=True)
    elif action not in (*ACTIONS, "load-kmod", "enable-protocol"):
        raise ToolError(f'unknown command "{action}"')
    if name != "random":
        run.call("ovs-vsctl", "--no-wait", "set", "Open_vSwitch", ".", f'external_ids:system-id="{name}"')
    return _act(run, action, "ovs-vswitchd")


def _operands(run: NodeRun) -> list[str]:
    return [word for word in run.words if not word.startswith("-")] or [""]


def _options(run: NodeRun) -> dict[str, str]:
    return {name[2:]: value or "yes" for name, _, value in (word.partition("=") for word in run.words) if name.startswith("--")}


def _check_options(run: NodeRun) -> None:
    """Refuse what a simulated daemon would not obey. The compiler and the agent use the databases of their own host."""
    is_movable = run.name in ("ovn-ic", "ovn-controller-vtep") or _operands(run)[0].endswith(("_ic", "_vtep"))
    for name, value in _options(run).items():
        if any(name in REMOTES[key][2].split() for key in ("nb", "sb")):
            is_fine = is_movable or value.startswith("unix:") or run.node.server(value) in run.node.servers
        else:
            is_fine = bool(OBEYED.fullmatch(name) or NEEDLESS.fullmatch(name)) or (name == "remote" and value.startswith(("punix:", "db:")))
        if not is_fine:
            raise unsupported(f"--{name}={value}")
    for word in (word for word in run.words if re.match("-[^-v]", word)):
        raise unsupported(word)


def _act(run: NodeRun, action: str, name: str) -> int:
    node = run.node
    if action == "status":
        return _say_status(run, name, running=name in node.daemons and node.daemons[name].running)
    if action == "stop" and name == "ovn-controller" and "--restart" not in run.words:
        node.ovn_controller.leave()
    if action in ("stop", "restart") and name in node.daemons:
        node.stop(name)
    if action in ("start", "restart"):
        _start(run, name)
    return 0


def _say_status(run: NodeRun, name: str, *, running: bool) -> int:
    run.out.write(f"{name} is {'running' if running else 'not running'}\n")
    return int(not running)


def _start(run: NodeRun, name: str) -> None:
    if name == "ovn-northd":
        _central(run.node)
    elif name == "ovn-ic":
        _add(run, name, Interconnect, {"nb": None, "sb": LOCK, "ic-nb": None, "ic-sb": None})
    elif name == "ovn-controller-vtep":
        run.node.databases.add(vtep)
        _add(run, name, Gateway, {"vtep": None, "sb": None})
    run.node.start(name)


def _central(node: Node) -> Central:
    """Any node becomes a central one when its databases are started."""
    node.central = node.central or Central(node.world, node.name)
    return node.central


def _add(run: NodeRun, name: str, make: Callable[..., Any], locks: dict[str, str | None]) -> None:
    """Start a daemon that has a store for each database of `locks`, in place of one that has run before."""
    node, options, used = run.node, _options(run), {}
    for key, lock in locks.items():
        schema, socket, names = REMOTES[key]
        remote = next((options[option] for option in names.split() if option in options), f"unix:/var/run/ovn/{socket}.sock")
        used[key] = UsedDatabase(node.reach(remote, schema.SCHEMA), schema.SCHEMA, lock)
    if name in node.other_daemons:
        node.stop(name)
    node.other_daemons[name] = DatabaseDaemon(node.world, make, used)


def _join(run: NodeRun, remote: str) -> int:
    options = _options(run)
    address = options.get("encap-ip", str(IPv4Address(run.node.address)))
    ids = {"ovn-remote": remote, "ovn-encap-type": options.get("encap-type", "geneve"), "ovn-encap-ip": address}
    run.node.start("ovs-vswitchd")
    run.node.start("ovn-controller")
    run.call("ovs-vsctl", "set", "Open_vSwitch", ".", *(f'external_ids:{key}="{value}"' for key, value in ids.items()))
    run.node.world.run(JOINING_S)
    run.out.write(f"This host follows {remote}, and tunnels come to {address}.\nVMs can be added to br-int.\n")
    return 0
