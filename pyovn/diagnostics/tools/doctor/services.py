"""Names the services of Kolla-Ansible, MicroOVN and ovn-kubernetes in a fix.

Their daemons are not started by `ovn-ctl` and `ovs-ctl`.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Blank, Fix, Need, chained, command
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.schemas.vswitch_settings import HostIds

_SWITCH = "switch"
_SYSTEM_ID = "--system-id="
_VERBS = ("start", "restart")
_DAEMONS = {("ovs-ctl", verb): _SWITCH for verb in _VERBS} | {
    ("ovn-ctl", f"{verb}_{daemon}"): daemon
    for verb in _VERBS
    for daemon in ("controller", "northd", "nb_ovsdb", "sb_ovsdb")
}
"""The daemon that each program and subcommand starts."""


class _KeepOptions(Need, frozen=True):
    """Start a daemon with the options that it had. A service does that by itself."""

    advice: str
    """The rest of the command's comment."""


def restart(daemon: str, **settings: str) -> Fix:
    """The command that restarts `controller`, `northd`, `nb_ovsdb` or `sb_ovsdb`."""
    return command("ovn-ctl", f"restart_{daemon}", **settings)


def restart_switch(node: Node) -> Fix:
    return ovs_ctl(node, "restart")


def start_switch(node: Node) -> Fix:
    return ovs_ctl(node, "start")


def ovs_ctl(node: Node, verb: str, *options: str, script: str = "ovs-ctl") -> Fix:
    """Without `--system-id`, upstream's `ovs-ctl` erases the chassis name, which takes the host off the network."""
    try:
        # Despite its name, `random` takes the name from system-id.conf if that file exists.
        name = HostIds.system_id(node.settings) or "random"
        advice = ""
    except CannotCheck:
        name = Blank("CHASSIS")
        advice = "CHASSIS is this host's chassis name in `ovn-sbctl show`"
    return command(script, verb, *options, _SYSTEM_ID + name, advice=advice, need=_KeepOptions(""))


def with_its_options(subcommand: str, *options: str, advice: str = "") -> Fix:
    """A command of `ovn-ctl` to which the user must add the daemon's present options."""
    reminder = "with its other options" if options else "with its options"
    comment = f"{reminder}; {advice}" if advice else reminder
    return command("ovn-ctl", subcommand, *options, advice=comment, need=_KeepOptions(advice))


class Installation(NamedTuple):
    title: str
    marks: tuple[str, ...]
    """The files or directories of which a machine with this installation has at least one."""
    restarts: dict[str, Fix]
    """The command that restarts each daemon."""


def _kolla(*containers: str) -> Fix:
    return command("systemctl", "restart", *(f"kolla-{name}-container" for name in containers))


def _snap(service: str) -> Fix:
    return command("snap", "restart", f"microovn.{service}")


_DELETE_POD = command("kubectl", "delete", "pod", "-n", Blank("OVN_NAMESPACE"), Blank("OVNKUBE_POD_OF_THE_NODE"))
INSTALLATIONS = (
    Installation(
        "Kolla-Ansible",
        ("/etc/kolla/ovn-northd", "/etc/kolla/ovn-controller", "/etc/kolla/ovn-nb-db", "/etc/kolla/ovn-sb-db"),
        {
            "controller": _kolla("ovn_controller"),
            "northd": _kolla("ovn_northd"),
            "nb_ovsdb": _kolla("ovn_nb_db"),
            "sb_ovsdb": _kolla("ovn_sb_db"),
            _SWITCH: _kolla("openvswitch_db", "openvswitch_vswitchd"),
        },
    ),
    Installation(
        "MicroOVN",
        ("/var/snap/microovn/common/run",),
        {
            "controller": _snap("chassis"),
            "northd": _snap("ovn-northd"),
            "nb_ovsdb": _snap("ovn-ovsdb-server-nb"),
            "sb_ovsdb": _snap("ovn-ovsdb-server-sb"),
            _SWITCH: _snap("switch"),
        },
    ),
    Installation(
        "ovn-kubernetes",
        ("/var/run/ovn-kubernetes", "/var/run/ovn-ic"),
        dict.fromkeys(("controller", "northd", "nb_ovsdb", "sb_ovsdb"), _DELETE_POD),
    ),
)


def with_own_service(node: Node, finding: Fault) -> Fault:
    """The finding, with the installation's command instead of one that starts a daemon by `ovn-ctl` or `ovs-ctl`."""
    steps = finding.fix.steps if finding.fix else ()
    if not any(map(_daemon_of, steps)):
        return finding
    installation = next((each for each in INSTALLATIONS if any(map(node.system.exists, each.marks))), None)
    if installation is None:
        return finding
    replaced = [_in_installation(step, installation) for step in steps]
    return finding.with_fix(chained(*replaced))


def _daemon_of(step: Fix) -> str:
    """The daemon that a part of a command line starts; empty if there is none."""
    if len(step.words) < 2:
        return ""
    return _DAEMONS.get((step.words[0], step.words[1]), "")


def _in_installation(step: Fix, installation: Installation) -> Fix:
    service = installation.restarts.get(_daemon_of(step))
    if service is None:
        return step
    need = step.details.need
    comments = [need.advice if isinstance(need, _KeepOptions) else step.details.advice]
    # A service knows the chassis name.
    if options := " ".join(word for word in step.words[2:] if not word.startswith(_SYSTEM_ID)):
        comments.insert(
            0, f"after you have set the equivalent of {options} in the configuration of {installation.title}"
        )
    return service.but(host=step.details.host, advice="; ".join(filter(None, comments)))
