"""The commands that restart upstream's services without an outage."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Iterator

from pyovn.catalogue.fix import line_of
from pyovn.diagnostics.tools.doctor.replaced import SCHEMAS
from pyovn.diagnostics.tools.doctor.services import ovs_ctl
from pyovn.replacement.files import State
from pyovn.replacement.installation import Installation
from pyovn.replacement.processes import Running

_OWN_OPTIONS = "add the options with which it was started"
_OTHER_HALF = {"ovs-vswitchd": "--no-ovsdb-server", "ovsdb-server": "--no-ovs-vswitchd"}
_SERVERS = {
    "ovnsb_relay_db": "sb_relay",
    "ovnnb_db": "nb",
    "ovnsb_db": "sb",
    "ovn_ic_nb_db": "ic_nb",
    "ovn_ic_sb_db": "ic_sb",
}


def is_outdated(process: Running, *, to_pyovn: bool) -> bool:
    """Whether a restart would change a process's program, which it also does after an upgrade of the bundle."""
    if process.is_cluster_member:
        return False
    if to_pyovn:
        return process.executable != os.path.realpath(sys.executable)
    return process.is_pyovn


def restart_commands(installation: Installation, processes: list[Running]) -> Iterator[str]:
    northd = next((each for each in processes if each.program == "ovn-northd" and each.unit), None)
    together = [*installation.running(SCHEMAS), northd] if northd else []
    for process in processes:
        if process not in together or not process.unit:
            yield _command(installation, process)
    if northd:
        # Debian's unit of ovn-northd also stops the database servers, and does not start them again.
        units = dict.fromkeys(each.unit for each in together if each.unit)
        yield f"systemctl stop {northd.unit} && systemctl restart {' '.join(units)}"


def _script(installation: Installation, project: str, name: str) -> str:
    paths = (f"{prefix}/share/{project}/scripts/{name}" for prefix in installation.prefixes)
    return next(filter(os.path.exists, paths), name)


def _command(installation: Installation, process: Running) -> str:
    ovn_ctl = _script(installation, "ovn", "ovn-ctl")
    if _leaves_own_datapath(installation, process):
        # Otherwise the eBPF programs would go on forwarding beside upstream's switch, and ignore its flows.
        restart = f"systemctl restart {process.unit}" if process.unit else _stop_and_start_switch(installation)
        return f"ovs-appctl -t ovs-vswitchd exit --cleanup && {restart}"
    if process.unit:
        return _with_systemd(process, ovn_ctl)
    if process.instance in _OTHER_HALF:
        return _with_ovs_ctl(installation, "restart", process.instance)
    commands = {
        "ovn-controller": f"{ovn_ctl} restart_controller",
        "ovn-northd": f"{ovn_ctl} restart_northd --ovn-manage-ovsdb=no",
        **{instance: f"{ovn_ctl} restart_{short}_ovsdb" for instance, short in _SERVERS.items()},
    }
    if process.instance in commands:
        return f"{commands[process.instance]}  # {_OWN_OPTIONS}"
    return f"# restart {process.instance} in the way that it was started"


def _with_ovs_ctl(installation: Installation, verb: str, daemon: str) -> str:
    script = _script(installation, "openvswitch", "ovs-ctl")
    start = ovs_ctl(installation.host, verb, _OTHER_HALF[daemon], script=script)
    advice = "; ".join(filter(None, (start.details.advice, _OWN_OPTIONS)))
    return line_of(start.but(advice=advice))


def _stop_and_start_switch(installation: Installation) -> str:
    """Wait for a switch that is already ending, and start the next one.

    `ovs-ctl restart` would save the flows of bridges that are gone, and so delete the new bridges' default flows.
    """
    script = _script(installation, "openvswitch", "ovs-ctl")
    # `stop` only has to wait. It would complain that the switch no longer answers.
    stop = f"{shlex.quote(script)} stop --no-ovsdb-server >/dev/null 2>&1"
    start = _with_ovs_ctl(installation, "start", "ovs-vswitchd")
    return f"{stop} && {start}"


def _leaves_own_datapath(installation: Installation, process: Running) -> bool:
    is_restored_switch = process.program == "ovs-vswitchd" and installation.state(process.program) is State.ORIGINAL
    return is_restored_switch and not installation.uses_kernel_module


def _with_systemd(process: Running, ovn_ctl: str) -> str:
    if process.program == "ovn-controller":
        # The unit's own way to stop would remove the chassis, and with it the tunnels and port bindings.
        return f"{ovn_ctl} stop_controller --restart && systemctl restart {process.unit}"
    if process.program == "ovs-vswitchd":
        # Only a reload saves the flows.
        return f"systemctl reload {process.unit}"
    if process.instance == "ovsdb-server":
        # systemd would restart the switch too.
        return f"systemctl restart --job-mode=ignore-dependencies {process.unit}"
    return f"systemctl restart {process.unit}"
