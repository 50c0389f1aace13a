"""`systemctl` and `service`. As on real hosts, the services of OVN and Open vSwitch run `ovn-ctl` and `ovs-ctl`."""

from __future__ import annotations

import re
from dataclasses import replace
from functools import partial

from pyovn.lab.unix.shell import Outcome, Program, Shell
from pyovn.lab.unix.shell.arguments import ToolError, parse

OPTION_FILES = ("/etc/sysconfig/ovn", "/etc/sysconfig/ovn-northd", "/etc/default/ovn-central")
_SERVICES = {
    "ovs-ctl {}": "openvswitch-switch openvswitch ovs-vswitchd ovsdb-server",
    "ovn-ctl {}_controller": "ovn-host ovn-controller",
    "ovn-ctl {}_northd $OVN_NORTHD_OPTS $OVN_CTL_OPTS": "ovn-central ovn-northd",
    "ovn-ctl {}_ovsdb": "ovn-ovsdb-server-nb ovn-ovsdb-server-sb ovn-nb-ovsdb ovn-sb-ovsdb",
    "ovn-ctl {}_ic": "ovn-ic",
    "ovn-ctl {}_ic_ovsdb": "ovn-ic-db",
}
UNITS = {unit: line for line, units in _SERVICES.items() for unit in units.split()}
"""For each service, the command line that implements it. `{}` is replaced by `start`, `stop`, `restart` or `status`."""
UNIT_FOLDERS = ("/etc/systemd/system", "/usr/lib/systemd/system")
CHANGES = {
    "start": "start",
    "stop": "stop",
    "reload": "start",
    **dict.fromkeys(("restart", "try-restart", "force-reload"), "restart"),
}
STATES = {"enable": "enabled", "disable": "disabled", "mask": "masked", "unmask": "disabled"}
NOW = {"enable": "start", "disable": "stop", "mask": "stop"}


class Systemd:
    """The services of one host: those of OVN and Open vSwitch, and any for which a page has written a unit file."""

    def __init__(self, shell: Shell) -> None:
        self._shell = shell
        self._started: set[str] = set()
        """The started services that a page defined with a unit file."""
        self._states: dict[str, str] = {}
        """The result of `is-enabled` for each service that was enabled or disabled."""

    def programs(self) -> dict[str, Program]:
        """The programs by name, with the scripts of /etc/init.d."""
        scripts: dict[str, Program] = {f"/etc/init.d/{unit}": partial(self._init_script, unit) for unit in UNITS}
        return {"systemctl": self._systemctl, "service": self._service, **scripts}

    def _init_script(self, unit: str, words: list[str], namespace: str, stdin: str) -> Outcome:
        return self._service([unit, *words], namespace, stdin)

    def _service(self, words: list[str], namespace: str, stdin: str) -> Outcome:
        if len(words) < 2:
            return Outcome(err="Usage: service < option > | --status-all | [ service_name [ command ] ]\n", status=1)
        return self._act(words[1], words[0])

    def _systemctl(self, words: list[str], namespace: str, stdin: str) -> Outcome:
        try:
            options = parse(words, "lq", "", {"now": "now", "no-pager": "no-pager", "full": "l", "quiet": "q"})
        except ToolError as error:
            return Outcome(err=f"systemctl: {error}\n", status=error.status)
        action, *units = options.operands or ["list-units"]
        if action in ("list-units", "list-unit-files"):
            return Outcome(
                "".join(
                    f"  {unit}.service loaded active running\n"
                    for unit in UNITS
                    if not self._run("status", unit).status
                )
            )
        if not units and action not in ("daemon-reload", "reset-failed"):
            return Outcome(err=f"systemctl: the lab does not support {action} without a unit\n", status=1)
        actions = [action, *([NOW[action]] if "now" in options and action in NOW else [])]
        outcome = sum((self._act(each, unit.removesuffix(".service")) for unit in units for each in actions), Outcome())
        return replace(outcome, out="") if "q" in options else outcome

    def _act(self, action: str, unit: str) -> Outcome:
        if unit not in UNITS and not self._unit_file(unit):
            if action in ("stop", "disable", "mask") or unit.endswith((".target", ".timer")):
                return Outcome()
            return Outcome(
                err=f"Unit {unit}.service could not be found.\n", status=5, absent=f"the lab has no service {unit}"
            )
        if action in CHANGES and action != "stop" and self._states.get(unit) == "masked":
            return Outcome(err=f"Failed to {action} {unit}.service: Unit {unit}.service is masked.\n", status=1)
        if action in CHANGES:
            outcome = self._run(CHANGES[action], unit)
            return outcome if outcome.status else Outcome()
        if action in STATES:
            self._states[unit] = STATES[action]
        if action in (*STATES, "reset-failed"):
            return Outcome()
        if action == "is-enabled":
            state = self._states.get(unit, "enabled" if unit in UNITS else "disabled")
            return Outcome(f"{state}\n", status=int(state != "enabled"))
        if action not in ("status", "is-active"):
            return Outcome(err=f"Unknown command verb {action}.\n", status=1)
        state, status = ("inactive (dead)", 3) if self._run("status", unit).status else ("active (running)", 0)
        long = f"● {unit}.service\n     Loaded: loaded\n     Active: {state}"
        return Outcome(f"{long if action == 'status' else state.split()[0]}\n", status=status)

    def _unit_file(self, unit: str) -> str:
        return next(
            filter(None, (self._shell.files.texts.get(f"{directory}/{unit}.service") for directory in UNIT_FOLDERS)), ""
        )

    def _run(self, action: str, unit: str) -> Outcome:
        text = self._unit_file(unit).replace("\\\n", " ")
        if not text:
            files = list(OPTION_FILES)
            lines = [UNITS[unit].format(action)]
        elif action == "status":
            return Outcome(status=int(unit not in self._started))
        else:
            keys = []
            if action != "start":
                keys.append("ExecStop")
            if action != "stop":
                keys += ["ExecStartPre", "ExecStart", "ExecStartPost"]
            files = _values(text, "EnvironmentFile")
            lines = [line for key in keys for line in _values(text, key)]
            if action == "stop":
                self._started.discard(unit)
            else:
                self._started.add(unit)
        return self._shell.call(
            ["sh", "-c", "\n".join([*(self._shell.files.texts.get(file, "") for file in files), *lines])]
        )


def _values(text: str, key: str) -> list[str]:
    return re.findall(rf"^{key}=-?(.*)", text, re.MULTILINE)
