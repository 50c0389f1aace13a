"""The systemd units of a host, a central node and a relay, with the same names and start order as Debian's packages.

Each daemon has its own unit, which restarts it after a failure or a watchdog timeout. Group units, such as
`ovn-central`, combine the daemons' units. Users enable, start and reload the group units, and each group has an options
file in /etc/default.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from shlex import quote, split
from typing import NamedTuple

WATCHDOG_S = 180
"""The systemd watchdog timeout. It must exceed the longest iteration of a daemon's event loop, which is ovn-northd's
first run on a very large network.
"""

HEAD = """\
# Written by ovn-ctl install-units, which may write it again. Options are in {options}.
[Unit]
Description={title}
"""

GROUP = """\
Wants={members}
After={members}
PropagatesReloadTo={members}
{order}

[Service]
Type=oneshot
RemainAfterExit=yes
EnvironmentFile=-{options}
ExecStart=/bin/true
ExecReload=/bin/true
{stop}
TimeoutStopSec=300

[Install]
WantedBy=multi-user.target
"""
"""A group starts after its members, so systemd stops it before them, and `systemctl stop` waits only for the group. The
group therefore runs its members' stop commands itself. It cannot use `systemctl` for that, which would cancel the
members' jobs in a restart.
"""

MEMBER = f"""\
PartOf={{group}}.service
{{order}}
StartLimitIntervalSec=0

[Service]
Type=forking
NotifyAccess=all
EnvironmentFile=-{{options}}
ExecCondition={{includes}}
ExecStart={{start}}
ExecStop={{stop}}
ExecReload={{restart}}
TimeoutSec=300
WatchdogSec={WATCHDOG_S}
Restart=on-failure
RestartSec=2
LimitNOFILE=1048576
OOMScoreAdjust=-900
"""

BEFORE_NETWORK = """\
DefaultDependencies=no
After=local-fs.target network-pre.target systemd-journald.socket
Before=network.target networking.service shutdown.target
Conflicts=shutdown.target"""
"""Open vSwitch starts before networking and stops after it, because the host's address may be on a bridge."""

BEFORE_CONTAINERS = """\
After=network.target
Before=podman-restart.service"""
"""OVN starts before podman's containers, because the CNI plugin needs OVN's daemons and podman tries only
once at boot.
"""


class Group(NamedTuple):
    """A systemd unit that starts and stops several daemons' units together."""

    title: str
    script: str
    command: str
    """The script's command, with `{}` in place of the verb (start, stop, restart)."""
    variable: str
    order: str


class Member(NamedTuple):
    """The unit of a daemon."""

    title: str
    group: str
    daemon: str
    needs: str = ""
    """The units for this unit's `Wants=` and `After=`. If one of them fails, this daemon keeps running and
    reconnects.
    """


GROUPS = {
    "openvswitch-switch": Group("Open vSwitch", "ovs-ctl", "{}", "OVS_CTL_OPTS", BEFORE_NETWORK),
    "openvswitch-ipsec": Group("Open vSwitch IPsec", "ovs-ctl", "{}-ovs-ipsec", "OVS_CTL_OPTS", "After=network.target"),
    "ovn-central": Group(
        "Open Virtual Network central node", "ovn-ctl", "{}_northd", "OVN_CTL_OPTS", BEFORE_CONTAINERS
    ),
    "ovn-host": Group("Open Virtual Network host", "ovn-ctl", "{}_controller", "OVN_CTL_OPTS", BEFORE_CONTAINERS),
    "ovn-relay": Group(
        "Open Virtual Network relay", "ovn-ctl", "{}_sb_relay_ovsdb", "OVN_CTL_OPTS", "After=network.target"
    ),
}

UPKEEP, MEMBER_RELAY = "ovn-member", "ovsdb-server-hosts"
"""The daemons that a central node runs only as a member of a cluster."""

MEMBERS = {
    "ovsdb-server": Member("Open vSwitch database", "openvswitch-switch", "ovsdb-server"),
    "ovs-vswitchd": Member("Open vSwitch switch", "openvswitch-switch", "ovs-vswitchd", "ovsdb-server"),
    "ovs-monitor-ipsec": Member(
        "Open vSwitch IPsec monitor", "openvswitch-ipsec", "ovs-monitor-ipsec", "ovsdb-server strongswan"
    ),
    "ovn-ovsdb-server-nb": Member("OVN northbound database", "ovn-central", "ovsdb-server-nb"),
    "ovn-ovsdb-server-sb": Member("OVN southbound database", "ovn-central", "ovsdb-server-sb"),
    "ovn-member": Member("OVN cluster membership", "ovn-central", UPKEEP, "ovn-ovsdb-server-sb"),
    "ovn-ovsdb-server-hosts": Member("OVN cluster's relay for hosts", "ovn-central", MEMBER_RELAY, "ovn-member"),
    "ovn-northd": Member("OVN northd", "ovn-central", "ovn-northd", "ovn-ovsdb-server-nb ovn-ovsdb-server-sb"),
    "ovn-controller": Member("OVN controller", "ovn-host", "ovn-controller", "openvswitch-switch"),
    "ovn-ovsdb-server-sb-relay": Member("OVN southbound relay", "ovn-relay", "ovsdb-server-sb-relay"),
}


def units(folder: str) -> Iterator[tuple[str, str]]:
    """The file names and contents of all units; `folder` is the directory of ovn-ctl and ovs-ctl."""
    for name, group in GROUPS.items():
        own = [unit for unit, member in MEMBERS.items() if member.group == name]
        stop = "\n".join(f"ExecStop=-{_command(MEMBERS[unit], folder, 'stop')}" for unit in reversed(own))
        fields = {
            "title": group.title,
            "options": options_file(name),
            "members": _services(" ".join(own)),
            "order": group.order,
        }
        yield f"{name}.service", (HEAD + GROUP).format(stop=stop, **fields)
    for name, member in MEMBERS.items():
        yield f"{name}.service", _member(member, folder)


def _command(member: Member, folder: str, verb: str) -> str:
    group = GROUPS[member.group]
    return f"{folder}/{group.script} --supervised={member.daemon} {group.command.format(verb)} ${group.variable}"


def _member(member: Member, folder: str) -> str:
    group = GROUPS[member.group]
    lines = {verb: _command(member, folder, verb) for verb in ("includes", "start", "stop", "restart")}
    order = [group.order, *(f"{key}={_services(member.needs)}" for key in ("Wants", "After") if member.needs)]
    return (HEAD + MEMBER).format(
        title=member.title, options=options_file(member.group), group=member.group, order="\n".join(order), **lines
    )


def _services(names: str) -> str:
    return " ".join(f"{name}.service" for name in names.split())


def options_file(unit: str) -> str:
    """The file with a unit's options."""
    return f"/etc/default/{unit}"


def with_options(text: str, unit: str, options: Sequence[str]) -> str:
    """The text of a unit's options file, with its earlier options replaced by `options`."""
    variable = GROUPS[unit].variable
    # Quote twice, because systemd removes quotes both when it reads the file and when it splits the variable into
    # words.
    value = _quoted(" ".join(word if quote(word) == word else _quoted(word) for word in options))
    kept = _assignment(unit).sub("", text.replace("\\\n", "")).splitlines()
    return "\n".join((*kept, f"{variable}={value}", ""))


def options_in(text: str, unit: str) -> list[str]:
    """The options in the text of a unit's options file; none if its quotes do not match."""
    try:
        return split(" ".join(split("".join(_value(text, unit)))))
    except ValueError:
        return []


def has_appended_comment(text: str, unit: str) -> bool:
    """Whether a comment follows the quoted options in a unit's options file. systemd makes it a part of the last
    option.
    """
    quoted, rest = _value(text, unit)
    return bool(quoted) and rest.startswith("#")


def _assignment(unit: str) -> re.Pattern[str]:
    """The pattern of a unit's variable. Its groups are the quoted start of the value, which can span lines, and the
    rest of the line.
    """
    return re.compile(
        rf"""^[ \t]*{GROUPS[unit].variable}[ \t]*=[ \t]*((?:(?:"(?:\\.|[^"\\])*"|'[^']*')[ \t]*)*)(.*)\n?""",
        re.MULTILINE,
    )


def _value(text: str, unit: str) -> tuple[str, str]:
    """The two parts of the last `_assignment` in a unit's options file."""
    values: list[tuple[str, str]] = _assignment(unit).findall(text.replace("\\\n", ""))
    return values[-1] if values else ("", "")


def _quoted(text: str) -> str:
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'
