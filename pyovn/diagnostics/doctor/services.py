"""Names the services of Kolla-Ansible, MicroOVN and ovn-kubernetes in a fix. Their daemons are not started by `ovn-ctl` and `ovs-ctl`."""

from __future__ import annotations

import re
from typing import NamedTuple

from pyovn.diagnostics.doctor.node import Node
from pyovn.diagnostics.doctor.system import Finding

_START = re.compile(r"\b(?:ovn-ctl (?:re)?start_(controller|northd|nb_ovsdb|sb_ovsdb)|ovs-ctl (?:re)?start)(?![\w-])((?: --\S+)*)")
"""Matches a command that starts a daemon, and its options."""
_SWITCH = "switch"


class Installation(NamedTuple):
    title: str
    marks: tuple[str, ...]
    """The files or directories of which a machine with this installation has at least one."""
    restarts: dict[str, str]
    """The command that restarts each daemon."""


def _kolla(*containers: str) -> str:
    return " ".join(("systemctl restart", *(f"kolla-{name}-container" for name in containers)))


_DELETE_POD = "kubectl delete pod -n OVN_NAMESPACE OVNKUBE_POD_OF_THE_NODE"
INSTALLATIONS = (
    Installation(
        "Kolla-Ansible",
        ("/etc/kolla/ovn-northd", "/etc/kolla/ovn-controller", "/etc/kolla/ovn-nb-db", "/etc/kolla/ovn-sb-db"),
        {
            "controller": _kolla("ovn_controller"), "northd": _kolla("ovn_northd"), "nb_ovsdb": _kolla("ovn_nb_db"),
            "sb_ovsdb": _kolla("ovn_sb_db"), _SWITCH: _kolla("openvswitch_db", "openvswitch_vswitchd"),
        },
    ),
    Installation(
        "MicroOVN",
        ("/var/snap/microovn/common/run",),
        {
            "controller": "snap restart microovn.chassis", "northd": "snap restart microovn.ovn-northd",
            "nb_ovsdb": "snap restart microovn.ovn-ovsdb-server-nb", "sb_ovsdb": "snap restart microovn.ovn-ovsdb-server-sb",
            _SWITCH: "snap restart microovn.switch",
        },
    ),
    Installation(
        "ovn-kubernetes",
        ("/var/run/ovn-kubernetes", "/var/run/ovn-ic"),
        dict.fromkeys(("controller", "northd", "nb_ovsdb", "sb_ovsdb"), _DELETE_POD),
    ),
)  # fmt: skip


def with_own_service(node: Node, finding: Finding) -> Finding:
    """The finding, with the installation's command instead of one that starts a daemon by `ovn-ctl` or `ovs-ctl`."""
    if (start := _START.search(finding.fix)) is None:
        return finding
    installation = next((each for each in INSTALLATIONS if any(map(node.system.exists, each.marks))), None)
    if installation is None or not (restart := installation.restarts.get(start[1] or _SWITCH)):
        return finding
    line, _, comment = finding.fix.replace(start[0], restart).partition("  # ")
    if start[2]:
        comment = f"after you have set the equivalent of{start[2]} in the configuration of {installation.title}; {comment}"
    comment = re.sub(r"with its (?:other )?options(?:[,;] |$)", "", comment).rstrip("; ")
    return finding._replace(fix=f"{line}  # {comment}" if comment else line)
