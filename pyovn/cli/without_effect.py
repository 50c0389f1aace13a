"""The options and management commands that pyovn accepts but ignores, because scripts for OVN and Open vSwitch use
them.

This is the only such list. Daemons mark these entries as having no effect in `--help`, in `list-commands` and in their
log. ovn-ctl and ovs-ctl print a note when an entry is used, and the manual lists all entries. Any other option or
command that a program accepts must work.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from functools import partial
from typing import NamedTuple

from pyovn.cli.options import Option
from pyovn.core.management import Commands

log = logging.getLogger("main")


class NoEffect(NamedTuple):
    """Ignored options (`--name`, `--name=ARG`, `--name[=ARG]`) and commands (`name`, `name ARG`, `name [ARG]`), the
    programs that accept them, and the reason why they have no effect.
    """

    programs: tuple[str, ...]
    usages: tuple[str, ...]
    reason: str


COMPILERS = ("ovn-northd", "ovn-central")
SERVERS = ("ovsdb-server", "ovn-central")
AGENT = ("ovn-controller",)
SWITCH = ("ovs-vswitchd",)
DAEMONS = (*COMPILERS, *AGENT, *SWITCH, "ovn-ic", "ovn-controller-vtep", "ovsdb-server", "ovs-monitor-ipsec")
CTL = ("ovn-nbctl", "ovn-sbctl", "ovn-ic-nbctl", "ovn-ic-sbctl", "ovs-vsctl", "vtep-ctl")
APPCTL = ("ovs-appctl", "ovn-appctl")

LOG_DESTINATIONS = ("--log-file[=ARG]", "--syslog-method=ARG", "--syslog-target=ARG")
OF_A_FILE = (
    *("file", "schema", "election-timer", "probe-interval-to-active"),
    *(
        f"{server}-{part}"
        for server in ("cluster-local", "cluster-remote", "sync-from")
        for part in ("proto", "addr", "port")
    ),
)
ONE_THREAD = "ovn-northd is incremental and single-threaded"
NO_DPDK = "there are no DPDK devices"
NO_WRAPPER = "valgrind, strace and glibc's checks are for programs in C"
NO_MLOCK = "the switch does not lock its memory"
NO_CONFINEMENT = "sockets and pid files may be in any directory"
_UNCONFINED = tuple(name for name in DAEMONS if name != "ovs-vswitchd")

TABLE = (
    NoEffect(
        (*_UNCONFINED, "ovn-nbctl", "ovn-sbctl", "ovs-ofctl", "ovsdb-client"),
        ("--no-self-confinement",),
        NO_CONFINEMENT,
    ),
    NoEffect(("ovn-northd",), ("--n-threads=ARG", "--dummy-numa=ARG"), ONE_THREAD),
    NoEffect(COMPILERS, ("parallel-build/set-n-threads N_THREADS",), ONE_THREAD),
    NoEffect(
        COMPILERS, ("inc-engine/compute-log-timeout MSECS",), "slow computations are not logged; see `stopwatch/show`"
    ),
    NoEffect(
        (*COMPILERS, *AGENT),
        ("inc-engine/enable-stopwatch [NODE]", "inc-engine/disable-stopwatch [NODE]"),
        "single queries are not timed; see `stopwatch/show`",
    ),
    NoEffect(
        AGENT,
        ("lflow-cache/flush", "flush-lflow-cache"),
        "there is no such cache: only logical flows that change are compiled",
    ),
    NoEffect(AGENT, ("--enable-dummy-vif-plug",), "ovn-controller does not plug VIFs"),
    NoEffect(SWITCH, ("--dpdk[=ARG]", "--dummy-numa=ARG", "--hw-rawio-access"), NO_DPDK),
    NoEffect(SWITCH, ("--mlockall",), NO_MLOCK),
    NoEffect(
        SWITCH, ("revalidator/pause", "revalidator/resume"), "the revalidator is not a thread; it follows every change"
    ),
    NoEffect(
        SWITCH,
        ("bridge/dump-flows --offload-stats", "dpctl/dump-flows pmd=ARG"),
        "there is no hardware offload, and no PMD thread",
    ),
    NoEffect(SWITCH, ("dpctl/ipf-get-status --more",), "waiting fragments are counted, but not listed"),
    NoEffect(
        ("ovs-monitor-ipsec",),
        ("--no-restart-ike-daemon",),
        "strongSwan is a service of its own, and is never restarted",
    ),
    NoEffect(
        ("ovsdb-server",),
        ("--disable-file-column-diff",),
        "files always store column differences, which Open vSwitch reads since 2.15",
    ),
    NoEffect(("ovsdb-server",), ("--disable-file-no-data-conversion",), "it applies only to clustered databases"),
    NoEffect(
        SERVERS,
        ("ovsdb-server/memory-trim-on-compaction on|off",),
        "free memory is always returned to the system after bulk work",
    ),
    NoEffect(SERVERS, ("ovsdb-server/perf-counters-clear",), "there are no such counters; see `coverage/show`"),
    NoEffect(
        ("remotes in --config-file", "Connection and Manager rows"),
        ("dscp",),
        "the server's sockets keep the default traffic class",
    ),
    NoEffect(
        ("ovn-ctl",),
        tuple(f"--{name}-wrapper=ARG" for name in ("ovsdb-nb", "ovsdb-sb", "ovn-northd", "ovn-ic", "ovn-controller")),
        NO_WRAPPER,
    ),
    NoEffect(("ovn-ctl",), ("--ovn-northd-n-threads=ARG",), ONE_THREAD),
    NoEffect(
        ("ovn-ctl",),
        tuple(f"--db-sb-relay-{name}=ARG" for name in OF_A_FILE),
        "a relay has no file, cluster or active server",
    ),
    NoEffect(("ovs-ctl",), ("--ovsdb-server-wrapper=ARG", "--ovs-vswitchd-wrapper=ARG"), NO_WRAPPER),
    NoEffect(("ovs-ctl",), ("--mlockall",), NO_MLOCK),
    NoEffect(("ovs-ctl",), ("--restart-ike-daemon",), "strongSwan is never started or restarted"),
    NoEffect(
        ("ovs-ctl",),
        ("--force-corefiles", "--ulimit-core=ARG", "--dump-hugepages", "--daemon-cwd=ARG"),
        "no core dumps are set up; the log has the stack trace of a crash",
    ),
    NoEffect(("ovs-ctl",), ("load-kmod",), "the kernel loads the openvswitch module when the switch asks for it"),
    NoEffect(
        CTL,
        (*LOG_DESTINATIONS, "--no-syslog"),
        "a command logs on its standard error, unless it is a daemon; "
        "`ovsdb-tool show-log` has the command lines that changed a database",
    ),
    NoEffect(("ovn-trace",), ("--verbose[=ARG]", *LOG_DESTINATIONS), "it has no log, unless it is a daemon"),
    NoEffect(APPCTL, ("--verbose[=ARG]", *LOG_DESTINATIONS, "--rotate[=ARG]"), "it has no log"),
    NoEffect(APPCTL, ("--execute",), "the command is always executed"),
    NoEffect(("ovs-vsctl", "vtep-ctl"), ("--peer-ca-cert=ARG",), "only servers send a CA certificate"),
    NoEffect(("ovs-pki",), ("--log=ARG",), "errors are printed, and nothing else is logged"),
    NoEffect(
        ("ovn-nbctl",), ("fwd-group-del --if-exists",), "a group that does not exist is never an error, as in OVN"
    ),
    NoEffect(
        ("ovn-nbctl",),
        ("lrp-set-gateway-chassis --may-exist",),
        "adding a chassis that the port already has is never an error, as in OVN",
    ),
    NoEffect(("ovn-nbctl",), ("nfg-list NETWORK-FUNCTION-GROUP",), "all groups are listed, as in OVN"),
)


def usages(program: str) -> Iterator[tuple[str, str]]:
    """The ignored options and commands of the named program, each with the reason."""
    return ((usage, row.reason) for row in TABLE if program in row.programs for usage in row.usages)


def options(program: str) -> tuple[Option, ...]:
    """A program's ignored options, each with a help text that says why it has no effect."""
    return tuple(_option(usage, reason) for usage, reason in usages(program) if usage.startswith("--"))


def _option(usage: str, reason: str) -> Option:
    name = usage.removeprefix("--").partition("=")[0].removesuffix("[")
    description = f"has no effect: {reason}"
    if "[=" in usage:
        return Option(name, "optional", help=description)
    if "=" in usage:
        return Option(name, "required", help=description)
    return Option(name, "no", help=description)


def offer_without_effect(commands: Commands, program: str) -> None:
    """Register a daemon's ignored unixctl commands as no-ops. If the table lists a command only because one argument is
    ignored, the daemon later registers its real handler, which replaces the no-op.
    """
    for usage, reason in usages(program):
        name, *arguments = usage.split()
        if not name.startswith("--"):
            shown = " ".join((*arguments, "(no effect)"))
            required = sum(not argument.startswith("[") for argument in arguments)
            commands.register(
                name, partial(_nothing, name, reason), usage=shown, min_args=required, max_args=len(arguments)
            )


def _nothing(name: str, reason: str, _words: list[str]) -> str:
    log.info("%s has no effect: %s", name, reason)
    return ""
