"""Checks that the daemons run, are connected and are up to date."""

from __future__ import annotations

import math
import operator
import re
import shlex
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Blank, Fix, chained, command, parse_line, setting_fix
from pyovn.catalogue.host_facts import IgnoredSetting, fix_for
from pyovn.core.listing import counted
from pyovn.diagnostics.model.network.words import vsctl
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
    host_note,
    require_access,
    symptom,
    unanswered,
)
from pyovn.diagnostics.tools.doctor.node import (
    CONTROLLER_PROTOCOL,
    NORTHBOUND,
    RECOVERY_S,
    SOUTHBOUND,
    SWITCH,
    TLS_OPTIONS,
    Node,
)
from pyovn.diagnostics.tools.doctor.releases import own_release
from pyovn.diagnostics.tools.doctor.services import restart, restart_switch, start_switch, with_its_options
from pyovn.diagnostics.tools.doctor.system import CannotCheck, NoAnswer, UnusableTlsFiles, error_of
from pyovn.schemas import sb, setting, vswitch
from pyovn.schemas.sb_settings import GlobalOptions
from pyovn.schemas.vswitch_settings import HostIds, SwitchSettings

SETTLING_S = 0.5
"""The number of seconds that a daemon gets to catch up before it is reported as behind."""
MINIMUM_FREE_BYTES = 10 << 20
RECONNECTION_S = 2.0
"""How long `ovn-controller` gets to connect again, as it does after a renewal of its certificate."""
_OLDER_DATA = re.compile(r"[^|\n]*(?:behind another server of its cluster|server has stale data).*")
"""The log messages of pyovn's daemons and of upstream's."""
_REFUSED_CLIENT = re.compile(r'RBAC rules for client \\?"(.*?)\\?" role')
_WRITE_FAILURE = re.compile(r"I/O error: (\S+): \w+ failed")


def read_sequence_numbers(node: Node) -> None:
    """Read all sequence numbers now, so that the daemons' `SETTLING_S` periods overlap with each other and with other
    waits.
    """
    databases = []
    if node.is_host:
        databases.append(SWITCH)
    if node.is_central:
        databases.append(NORTHBOUND)
    databases.append(SOUTHBOUND)

    for database in databases:
        with suppress(CannotCheck):
            node.sequence_number(database)


def _missed_number(node: Node, database: str, reached: Callable[[], float]) -> int | None:
    """The database's `nb_cfg` or `next_cfg`, if the daemon's progress `reached()` is still below it after `SETTLING_S`;
    otherwise None.
    """
    wanted, since = node.sequence_number(database)
    if reached() >= wanted:
        return None
    if (elapsed := abs(node.system.now() - since)) < SETTLING_S:
        node.system.sleep(SETTLING_S - elapsed)
    return wanted if reached() < wanted else None


def switch_daemons(node: Node) -> Iterator[Fault]:
    """Check the host's `ovsdb-server` and `ovs-vswitchd`."""
    if error := error_of(lambda: node.settings):
        yield unanswered("the switch's ovsdb-server does not answer", error, restart_switch(node))
    if error := error_of(lambda: node.switch_version):
        yield unanswered("ovs-vswitchd does not answer", error, restart_switch(node))
        return

    if node.is_restart_unfinished:
        problem = (
            "a restart of the switch has been interrupted, unless ovs-ctl is still running; "
            "ovn-controller waits for its end"
        )
        yield host_fault(problem, f"external_ids:{HostIds.ovs_ctl_restores_flows} is set", start_switch(node))
    elif _waits_for_flows(node):
        problem = "ovs-vswitchd waits for its flows to be restored, unless it is just restarting"
        fix = command("ovs-vsctl", "remove", "Open_vSwitch", ".", "other_config", "flow-restore-wait")
        yield host_fault(problem, "flow-restore-wait is true", fix)

    cur_cfg = partial(node.counter, SWITCH, "cur_cfg")
    if next_cfg := _missed_number(node, SWITCH, cur_cfg):
        evidence = f"cur_cfg is {cur_cfg()}, and next_cfg is {next_cfg}"
        yield host_fault(
            "ovs-vswitchd has not applied the latest changes of its database", evidence, restart_switch(node)
        )


def _waits_for_flows(node: Node) -> bool:
    rows = node.rows(vswitch.OpenvSwitch, "other_config")
    return any(SwitchSettings.flow_restore_wait(row.other_config) for row in rows)


def controller_and_settings(node: Node) -> Iterator[Fault]:
    """Check `ovn-controller`, its settings, and its connections to the southbound database and the bridge."""
    yield from controller(node)
    for key, value in sorted(node.settings.items()):
        # The check of the tunnels reports a wrong type.
        wrong = setting.fault(HostIds, key, value) if key != HostIds.ovn_encap_type else ""
        if wrong:
            yield host_fault(wrong, "the Open_vSwitch row has that value", fix_for(IgnoredSetting(key)))


def controller(node: Node) -> Iterator[Fault]:
    """The faults of `ovn-controller` that can lose packets."""
    yield from _daemon_faults(node)
    yield from _unusable_flows(node)
    if node.locks_out_controller:
        bridge = node.integration_bridge
        evidence = (
            f"its protocols are {','.join(node.protocols[bridge])}, and ovn-controller needs {CONTROLLER_PROTOCOL}"
        )
        fix = vsctl("add", "Bridge", bridge, "protocols", CONTROLLER_PROTOCOL)
        yield host_fault(
            f"ovn-controller cannot connect to {bridge}, which refuses its OpenFlow version", evidence, fix
        )


def _unusable_flows(node: Node) -> Iterator[Fault]:
    """The finding for the logical flows that ovn-controller cannot parse. Upstream's has no command that lists them."""
    from pyovn.core.management import UNUSABLE_FLOWS

    if lines := node.reply("ovn-controller", UNUSABLE_FLOWS).splitlines():
        fix = command(
            "ovn-appctl",
            "-t",
            "ovn-controller",
            UNUSABLE_FLOWS,
            advice="lists them; `pyovn problems` finds mistyped rules, else upgrade this host",
        )
        yield host_fault(
            f"ovn-controller leaves out {counted(len(lines), 'logical flow')} that it cannot parse", lines[0], fix
        )


def _daemon_faults(node: Node) -> Iterator[Fault]:
    """The most basic fault of `ovn-controller`. It must answer, be unpaused, connect, register, and keep up."""

    def connection_status() -> str:
        return node.system.ask("ovn-controller", "connection-status").strip()

    if not HostIds.ovn_remote(node.settings):
        fix = setting_fix("", HostIds.ovn_remote, Blank("REMOTE"), advice="the southbound database, as on other hosts")
        evidence = "the Open_vSwitch row has no external_ids:ovn-remote"
        yield host_fault("ovn-controller has no southbound database, because ovn-remote is not set", evidence, fix)
        return
    try:
        status = node.settled(connection_status, lambda status: status == "connected", RECONNECTION_S)
    except CannotCheck as error:
        yield unanswered("ovn-controller does not answer", error, restart("controller"))
        return

    if node.system.ask("ovn-controller", "debug/status").strip() == "paused":
        fix = command("ovn-appctl", "-t", "ovn-controller", "debug/resume")
        yield host_fault("ovn-controller is paused", "its debug/status is `paused`", fix)
    elif status != "connected":
        yield _connection_fault(node, status)
    elif finding := _empty_southbound(node) or own_release(node) or _wrong_certificate(node):
        yield finding
    elif reason := _registration_failure(node):
        fix = command("ovn-ctl", "join", advice="with the corrected settings")
        yield symptom("ovn-controller cannot register this host as a chassis", reason, fix)
    else:
        yield from _refused_rows(node, "ovn-controller")
        if not node.locks_out_controller:
            yield from _late_hosts(node, [HostIds.system_id(node.settings)], restart("controller"))


def _empty_southbound(node: Node) -> Fault | None:
    try:
        if not node.has_empty_southbound:
            return None
    except CannotCheck:
        # Another check reports the database that does not answer.
        return None
    advice = "ovn-northd must fill the database; do not run `ovn-sbctl init`, after which all hosts remove their flows"
    return host_fault(
        "ovn-controller keeps its old flows and applies no changes, because the southbound database is empty",
        "that database has no SB_Global row",
        command("ovn-appctl", "-t", "ovn-northd", "status", host="the central node", advice=advice),
    )


def _connection_fault(node: Node, status: str) -> Fault:
    """Explain why `ovn-controller` is not connected to the southbound database, by trying to connect too."""
    remote = HostIds.ovn_remote(node.settings)
    error = error_of(lambda: node.all_chassis)
    if not error and "ssl:" in remote:
        # On a central node, the other checks use the local socket, which needs no TLS.
        error = error_of(lambda: node.try_southbound(remote))
    tls_fault = _tls_fault(node.client_tls_files(), error) if error else None

    problem = f"ovn-controller is not connected to the southbound database {remote}"
    evidence = f"its connection-status is `{status}`; {error or 'the database answers this command'}"
    require_access(error, evidence)
    if finding := older_cluster(node, "ovn-controller", "sb-cluster-state-reset", problem):
        return finding
    if tls_fault:
        cause, fix = tls_fault
        return host_fault(f"{problem}, because {cause}", evidence, fix)
    advice = "if the address is wrong; else check the server and the network"
    return host_fault(problem, evidence, setting_fix("", HostIds.ovn_remote, Blank("REMOTE"), advice=advice))


def _tls_fault(files: Mapping[str, str], error: CannotCheck) -> tuple[str, Fix] | None:
    """The cause and the fix, if a connection with these TLS files has failed because of a key or certificate.

    The texts are those of OpenSSL and of upstream's clients.
    """
    failure = str(error)
    key, certificate, authority = (files.get(option, Blank("FILE")) for option in TLS_OPTIONS)
    renewal = command("cp", Blank("NEW_CERTIFICATE"), certificate)
    # OpenSSL finds no certificate for a key of another algorithm.
    if re.search("key (values|type) mismatch|no certificate assigned", failure):
        fix = chained(renewal, restart("controller", advice="one for that key; or restore the right key"))
        return f"the key {key} does not match the certificate {certificate}", fix
    if "must be configured to use SSL" in failure:
        fix = vsctl("set-ssl", Blank("KEY"), Blank("CERTIFICATE"), Blank("CA_CERTIFICATE"))
        return "it lacks TLS files", fix
    if isinstance(error, UnusableTlsFiles):
        advice = "restore the one that is missing or damaged; if the daemon runs in a container, run pyovn doctor there"
        return "its TLS files cannot be loaded", command("ls", "-l", key, certificate, authority, advice=advice)
    if re.search("certificate verify failed: certificate (has expired|is not yet valid)", failure):
        return (
            f"the server's certificate or the CA in {authority} is not valid now",
            command("date", advice="if that is right, renew the certificate"),
        )
    if "certificate verify failed" in failure:
        append = command("cat", Blank("SERVER_CA_CERTIFICATE"), shell=f" >> {shlex.quote(authority)}")
        fix = chained(append, restart("controller", advice="if the server is the right one"))
        return f"the CA file {authority} does not cover the server's certificate", fix
    if re.search(r"\balert\b.*(certificate|unknown ca|decrypt error|access denied)", failure):
        fix = chained(renewal, restart("controller", advice="from a CA that the server trusts; also check the clocks"))
        return f"the server refuses the certificate {certificate}", fix
    return None


def older_cluster(node: Node, daemon: str, reset: str, problem: str, target: str = "") -> Fault | None:
    """The finding for a disconnected daemon that rejects a server because it has already seen newer data.

    `reset` is the management command that ends this, and `target` the control socket if the name is not enough.
    """
    if not (lines := _OLDER_DATA.findall(node.recent_log(daemon))):
        return None
    fix = command(
        "ovn-appctl",
        "-t",
        target or daemon,
        reset,
        advice="if you recreated the cluster; else run pyovn doctor on its members",
    )
    return host_fault(
        f"{problem}, because the server has older data than it has seen before", f"its log says `{lines[-1]}`", fix
    )


def _refused_rows(node: Node, daemon: str) -> Iterator[Fault]:
    """The finding for the rows that a daemon cannot write. Upstream's daemons have no command that lists them."""
    # Import here, because the module loads slowly and `pyovn why` on a central node does not need it.
    from pyovn.core.management import LEFT_OUT

    lines = node.reply(daemon, LEFT_OUT).splitlines()
    if failure := next(filter(None, map(_WRITE_FAILURE.search, lines)), None):
        advice = "free some space there, or repair the disk"
        fix = command("df", "-h", failure[1], host="that database's machine", advice=advice)
        yield host_fault(f"a database cannot write the changes of {daemon} to its disk", failure.string, fix)
    elif lines:
        fix = command(
            "ovn-appctl",
            "-t",
            daemon,
            LEFT_OUT,
            advice="lists them all; correct or remove the rows that they conflict with",
        )
        yield host_fault(f"a database refuses {counted(len(lines), 'row')} of {daemon}", lines[0], fix)


def _wrong_certificate(node: Node) -> Fault | None:
    """The finding if RBAC refuses the host's writes because its certificate is not for its `system-id`.

    Without RBAC, any name works.
    """
    name = HostIds.system_id(node.settings)
    remotes = HostIds.ovn_remote(node.settings)
    if not name or "ssl:" not in remotes:
        return None
    try:
        path = node.tls_files("ovn-controller", SWITCH).get("certificate", "")
        common_name = node.system.common_name(path)
        if common_name == name:
            return None
        is_refused = _logs_refusal(node, common_name) or (_has_role(node, remotes) and _is_stuck(node))
    except CannotCheck:
        return None
    if not is_refused:
        return None

    problem = f"the southbound database refuses the writes of ovn-controller, because its certificate is not for {name}"
    advice = f"with the common name {name}; or restore the system-id, if that has changed"
    fix = chained(command("cp", Blank("NEW_CERTIFICATE"), path), restart("controller", advice=advice))
    return host_fault(problem, f"{path} has the common name `{common_name}`, and RBAC requires the system-id", fix)


def _logs_refusal(node: Node, client: str) -> bool:
    return client in _REFUSED_CLIENT.findall(node.recent_log("ovn-controller"))


def _has_role(node: Node, remotes: str) -> bool:
    """Whether the southbound server has a listener with an RBAC role on the port of one of the `remotes`."""
    ports = {remote.strip().rpartition(":")[2] for remote in remotes.split(",")}
    for row in node.rows(sb.Connection, "target role"):
        match row.target.split(":"):
            case ["pssl", port, *_] if row.role and port in ports:
                return True
    return False


def _is_stuck(node: Node) -> bool:
    """Whether the host is unregistered or behind.

    A role alone proves nothing, because the host may use a relay on the same port.
    """
    return node.is_unregistered or any(_late_hosts(node, [HostIds.system_id(node.settings)], restart("controller")))


def _registration_failure(node: Node) -> str:
    """The reason why pyovn's `ovn-controller` cannot register, such as a second machine with its chassis name.

    Empty for upstream's `ovn-controller`, which has no `chassis-status` command.
    """
    # Import late, because loading the module is slow and `pyovn why` on a central node does not need it.
    from pyovn.core.management import CHASSIS_STATUS, CHASSIS_UNREGISTERED

    return node.reply("ovn-controller", CHASSIS_STATUS).partition(CHASSIS_UNREGISTERED)[2]


def all_controllers(node: Node) -> Iterator[Fault]:
    """Check that every other host has reported the current `nb_cfg`. The reason for a delay shows only on that host."""
    own = HostIds.system_id(node.settings) if node.is_host else ""
    others = [row.name for row in node.all_chassis if row.name != own and "is-remote" not in row.other_config]
    return _late_hosts(node, others, command("pyovn", "doctor"))


def _progress(node: Node, names: list[str]) -> dict[str, int]:
    return {row.name: row.nb_cfg for row in node.current_rows(sb.ChassisPrivate, "name nb_cfg") if row.name in names}


def are_all_behind(node: Node, names: list[str]) -> bool:
    """Whether these hosts report their progress, and none of them has applied the latest changes."""
    rows = node.rows(sb.SBGlobal, "options")
    if not any(GlobalOptions.enable_chassis_nb_cfg_update(row.options) for row in rows):
        return False

    def highest_nb_cfg() -> float:
        return max(_progress(node, names).values(), default=math.inf)

    return bool(_missed_number(node, SOUTHBOUND, highest_nb_cfg))


def _late_hosts(node: Node, names: list[str], fix: Fix) -> Iterator[Fault]:
    """The finding for those of some hosts whose `nb_cfg` stays below or above that of the southbound database."""

    def lowest_nb_cfg() -> float:
        return min(_progress(node, names).values(), default=math.inf)

    def hosts_ahead() -> list[str]:
        # Read the hosts' `nb_cfg` values first, because `nb_cfg` may rise between the two reads.
        progress = _progress(node, names)
        current = node.counter(SOUTHBOUND, "nb_cfg")
        return [name for name, reached in progress.items() if reached > current]

    for sb_global in node.rows(sb.SBGlobal, "options"):
        if not GlobalOptions.enable_chassis_nb_cfg_update(sb_global.options):
            raise CannotCheck("hosts do not report their progress, because enable_chassis_nb_cfg_update is false")
        if nb_cfg := _missed_number(node, SOUTHBOUND, lowest_nb_cfg):
            late = [name for name, reached in _progress(node, names).items() if reached < nb_cfg]
            yield _not_applied(node, late, f"below {nb_cfg}", fix)
        elif hosts_ahead():
            node.system.sleep(SETTLING_S)
            if late := hosts_ahead():
                comparison = "above SB_Global.nb_cfg, which has been lowered, for example by a restore"
                yield _not_applied(node, late, comparison, fix)


def _not_applied(node: Node, names: list[str], comparison: str, fix: Fix) -> Fault:
    hosts = node.titles(names)
    problem = f"ovn-controller on {hosts} has not applied the latest changes"
    return symptom(problem, f"its Chassis_Private.nb_cfg is {comparison}", fix.but(host=node.machines(hosts)))


def unanswered_databases(node: Node) -> Iterator[Fault]:
    for database, short in ((NORTHBOUND, "nb"), (SOUTHBOUND, "sb")):
        if error := error_of(partial(node.counter, database, "nb_cfg")):
            yield unanswered(f"the database {database} does not answer", error, restart(f"{short}_ovsdb"))


def central_daemons(node: Node) -> Iterator[Fault]:
    """Check both databases and `ovn-northd`."""
    yield from unanswered_databases(node)
    counter = partial(node.counter, NORTHBOUND)
    if node.expects_northd and (finding := local_northd(node)):
        yield finding
    elif wanted := _missed_number(node, NORTHBOUND, lambda: counter("sb_cfg")):
        evidence = f"NB_Global.sb_cfg is {counter('sb_cfg')}, and nb_cfg is {wanted}"
        yield host_fault("ovn-northd has not compiled the latest changes", evidence, restart("northd"))
    if node.relies_on_other_northd:
        evidence = "this machine is a cluster member, and has no pid file of ovn-northd"
        yield host_note(
            "no ovn-northd runs here, so another machine must run one",
            evidence,
            command("ovn-appctl", "-t", "ovn-northd", "status", host="the others"),
        )
    elif node.expects_northd:
        yield from _northd_connections(node)
        yield from _refused_rows(node, node.northd)


def _northd_connections(node: Node) -> Iterator[Fault]:
    def is_disconnected(short: str) -> bool:
        return node.reply(node.northd, f"{short}-connection-status") == "not connected"

    for database, short, name in ((NORTHBOUND, "nb", "northbound"), (SOUTHBOUND, "sb", "southbound")):
        # In a cluster, ovn-northd has to find the new leader after each election. If there is none, the cluster check
        # reports that.
        cluster = node.settled_clusters.get(database)
        seconds = RECOVERY_S if cluster else SETTLING_S
        if not (cluster and cluster.fault) and node.settled(partial(is_disconnected, short), operator.not_, seconds):
            evidence = f"its {short}-connection-status is `not connected`, and its log has the reason"
            option = f"--ovn-northd-{short}-db=" + Blank("REMOTES")
            fix = with_its_options("restart_northd", option, advice="for a cluster, list all members")
            problem = f"ovn-northd is not connected to the {name} database"
            reset = f"{short}-cluster-state-reset"
            yield older_cluster(node, "ovn-northd", reset, problem) or host_fault(problem, evidence, fix)


def local_northd(node: Node) -> Fault | None:
    """The fault of this machine's `ovn-northd`, if it has one."""
    try:
        status = node.system.ask(node.northd, "status")
    except CannotCheck as error:
        if node.relies_on_other_northd:
            return None
        consequence = "unless another node runs it, changes of the northbound database have no effect"
        fix = restart("northd") if isinstance(error, NoAnswer) else command("ovn-ctl", "start_northd")
        return unanswered(f"ovn-northd does not answer; {consequence}", error, fix)

    return _pause(node, status) if "paused" in status else None


def _pause(node: Node, status: str) -> Fault:
    """The finding for a paused `ovn-northd`. Of several reasons, only the first has a fix that is safe now."""
    from pyovn.core.management import pause_reasons_in

    reasons = pause_reasons_in(status)
    if not reasons:
        return host_fault("ovn-northd is paused", status.strip(), command("ovn-appctl", "-t", node.northd, "resume"))
    first, *later = reasons
    evidence = "its status is `paused`, and it will resume by itself"
    for reason in later:
        evidence += f"; also, {reason.problem}, so the next step is: {reason.fix}"
    machines = node.machines(first.host)
    fix = parse_line(first.fix).but(host=machines, is_host_implied=True)
    return host_fault(f"ovn-northd is paused, because {first.problem}", evidence, fix)


def free_bytes(node: Node, file: str) -> int:
    """The space that is left on a file's file system, without the reserve for root."""
    blocks_and_their_size = node.system.run("stat", "-f", "-c", "%a %S", file).split()
    return math.prod(map(int, blocks_and_their_size))


def disk_space(node: Node) -> Iterator[Fault]:
    """Check that the local databases have space for changes. Without it, their servers still answer."""
    for file in node.database_files:
        free = free_bytes(node, file)
        if free < MINIMUM_FREE_BYTES:
            state = "nearly full" if free else "full, so the database may refuse every change"
            fix = command("df", "-h", file, advice="free some space on that file system")
            yield host_fault(f"the disk of {file} is {state}", f"{free >> 10} KiB are free", fix)
