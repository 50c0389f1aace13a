"""Checks that the daemons run, are connected and are up to date, and that their certificates are valid."""

from __future__ import annotations

import math
import operator
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial

from pyovn.catalogue.fix import Blank, Fix, with_blanks
from pyovn.core.listing import counted
from pyovn.core.tls_settings import EXPIRY_WARNING_S, revocation_file, revocation_marker
from pyovn.diagnostics.doctor.node import (
    CONTROLLER_PROTOCOL,
    NORTHBOUND,
    RECOVERY_S,
    RELAY,
    SOUTHBOUND,
    SWITCH,
    TLS_OPTIONS,
    Node,
)
from pyovn.diagnostics.doctor.services import restart, restart_switch, with_its_options
from pyovn.diagnostics.doctor.symptoms import Symptom
from pyovn.diagnostics.doctor.system import UNUSABLE_TLS_FILES, CannotCheck, Finding, NoAnswer, Note, failure_of
from pyovn.diagnostics.network.words import command, vsctl
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import GlobalOptions
from pyovn.schemas.vswitch_settings import HostIds, SwitchSettings

SETTLING_S = 0.5
"""The number of seconds that a daemon gets to catch up before it is reported as behind."""
DAY_S = 86400
MINIMUM_FREE_BYTES = 10 << 20
RECONNECTION_S = 2.0
"""How long `ovn-controller` gets to connect again, as it does after a renewal of its certificate."""
_OLDER_DATA = re.compile(r"[^|\n]*(?:behind another server of its cluster|server has stale data).*")
"""The log messages of pyovn's daemons and of upstream's."""
_REMOTE_FIX = with_blanks(
    "ovs-vsctl set Open_vSwitch . external_ids:ovn-remote=REMOTE  # if the address is wrong; "
    "else check the server and the network",
    "REMOTE",
)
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


def switch_daemons(node: Node) -> Iterator[Finding]:
    """Check the host's `ovsdb-server` and `ovs-vswitchd`."""
    if reason := failure_of(lambda: node.settings):
        yield Finding("the switch's ovsdb-server does not answer", reason, restart_switch())
    if reason := failure_of(lambda: node.switch_version):
        yield Finding("ovs-vswitchd does not answer", reason, restart_switch())
        return
    if node.is_restart_unfinished:
        problem = (
            "a restart of the switch has been interrupted, unless ovs-ctl is still running; "
            "ovn-controller waits for its end"
        )
        yield Finding(problem, f"external_ids:{HostIds.ovs_ctl_restores_flows} is set", command("ovs-ctl", "start"))
    elif any(
        SwitchSettings.flow_restore_wait(row.other_config) for row in node.rows(vswitch.OpenvSwitch, "other_config")
    ):
        fix = "ovs-vsctl remove Open_vSwitch . other_config flow-restore-wait"
        yield Finding(
            "ovs-vswitchd waits for its flows to be restored, unless it is just restarting",
            "flow-restore-wait is true",
            fix,
        )
    counter = partial(node.counter, SWITCH)
    if wanted := _missed_number(node, SWITCH, lambda: counter("cur_cfg")):
        evidence = f"cur_cfg is {counter('cur_cfg')}, and next_cfg is {wanted}"
        yield Finding("ovs-vswitchd has not applied the latest changes of its database", evidence, restart_switch())


def controller(node: Node) -> Iterator[Finding]:
    """Check `ovn-controller`, and its connections to the southbound database and the integration bridge."""
    yield from _daemon_faults(node)
    yield from _unusable_flows(node)
    if node.locks_out_controller:
        bridge = node.integration_bridge
        evidence = (
            f"its protocols are {','.join(node.protocols[bridge])}, and ovn-controller needs {CONTROLLER_PROTOCOL}"
        )
        fix = vsctl("add", "Bridge", bridge, "protocols", CONTROLLER_PROTOCOL)
        yield Finding(f"ovn-controller cannot connect to {bridge}, which refuses its OpenFlow version", evidence, fix)


def _unusable_flows(node: Node) -> Iterator[Finding]:
    """The finding for the logical flows that ovn-controller cannot parse. Upstream's has no command that lists them."""
    from pyovn.core.management import UNUSABLE_FLOWS

    if lines := node.reply("ovn-controller", UNUSABLE_FLOWS).splitlines():
        fix = (
            f"ovn-appctl -t ovn-controller {UNUSABLE_FLOWS}  # lists them; "
            "`pyovn problems` finds mistyped rules, else upgrade this host"
        )
        yield Finding(
            f"ovn-controller leaves out {counted(len(lines), 'logical flow')} that it cannot parse", lines[0], fix
        )


def _daemon_faults(node: Node) -> Iterator[Finding]:
    try:
        status = node.settled(
            lambda: node.system.ask("ovn-controller", "connection-status").strip(), "connected".__eq__, RECONNECTION_S
        )
    except CannotCheck as error:
        yield Finding("ovn-controller does not answer", str(error), restart("controller"))
        return
    if node.system.ask("ovn-controller", "debug/status").strip() == "paused":
        yield Finding(
            "ovn-controller is paused", "its debug/status is `paused`", "ovn-appctl -t ovn-controller debug/resume"
        )
    elif status != "connected":
        remote = HostIds.ovn_remote(node.settings)
        # On a central node, the other checks use the local socket, which needs no TLS.
        failure = failure_of(lambda: node.all_chassis) or (
            failure_of(lambda: node.try_southbound(remote)) if "ssl:" in remote else ""
        )
        evidence = f"its connection-status is `{status}`; {failure or 'the database answers this command'}"
        cause, fix = _tls_fault(node.client_tls_files(), failure) or ("", _REMOTE_FIX)
        problem = f"ovn-controller is not connected to the southbound database {remote}"
        full_problem = f"{problem}, because {cause}" if cause else problem
        yield _older_cluster(node, "ovn-controller", "sb", problem) or Finding(full_problem, evidence, fix)
    elif finding := _wrong_certificate(node):
        yield finding
    elif reason := _registration_failure(node):
        yield Symptom(
            "ovn-controller cannot register this host as a chassis",
            reason,
            "ovn-ctl join  # with the corrected settings",
        )
    else:
        yield from _refused_rows(node, "ovn-controller")
        if not node.locks_out_controller:
            yield from _late_hosts(node, [HostIds.system_id(node.settings)], restart("controller"))


def _tls_fault(files: Mapping[str, str], failure: str) -> tuple[str, str] | None:
    """The cause and the fix, if a connection with these TLS files has failed because of a key or certificate."""
    key, own, authority = (files.get(option, Blank("FILE")) for option in TLS_OPTIONS)
    replace = command("cp", Blank("NEW_CERTIFICATE"), own) + " && "
    # OpenSSL finds no certificate for a key of another algorithm.
    if re.search("key (values|type) mismatch|no certificate assigned", failure):
        fix = replace + restart("controller", advice="one for that key; or restore the right key")
        return f"the key {key} does not match the certificate {own}", fix
    if "must be configured to use SSL" in failure:
        return "it lacks TLS files", with_blanks(
            "ovs-vsctl set-ssl KEY CERTIFICATE CA_CERTIFICATE", "KEY", "CERTIFICATE", "CA_CERTIFICATE"
        )
    if failure.startswith(UNUSABLE_TLS_FILES):
        advice = "restore the one that is missing or damaged; if the daemon runs in a container, run pyovn doctor there"
        return "its TLS files cannot be loaded", f"{command('ls', '-l', key, own, authority)}  # {advice}"
    if re.search("certificate verify failed: certificate (has expired|is not yet valid)", failure):
        return (
            f"the server's certificate or the CA in {authority} is not valid now",
            "date  # if that is right, renew the certificate",
        )
    if "certificate verify failed" in failure:
        append = with_blanks(f"cat SERVER_CA_CERTIFICATE >> {command(authority)} && ", "SERVER_CA_CERTIFICATE")
        fix = append + restart("controller", advice="if the server is the right one")
        return f"the CA file {authority} does not cover the server's certificate", fix
    if re.search(r"\balert\b.*(certificate|unknown ca|decrypt error|access denied)", failure):
        fix = replace + restart("controller", advice="from a CA that the server trusts; also check the clocks")
        return f"the server refuses the certificate {own}", fix
    return None


def _older_cluster(node: Node, daemon: str, short: str, problem: str) -> Finding | None:
    """The finding for a disconnected daemon that rejects a server because it has already seen newer data."""
    if not (lines := _OLDER_DATA.findall(node.recent_log(daemon))):
        return None
    fix = (
        f"ovn-appctl -t {daemon} {short}-cluster-state-reset  # if you recreated the cluster; "
        "else run pyovn doctor on its members"
    )
    return Finding(
        f"{problem}, because the server has older data than it has seen before", f"its log says `{lines[-1]}`", fix
    )


def _refused_rows(node: Node, daemon: str) -> Iterator[Finding]:
    """The finding for the rows that a daemon cannot write. Upstream's daemons have no command that lists them."""
    # Import here, because the module loads slowly and `pyovn why` on a central node does not need it.
    from pyovn.core.management import LEFT_OUT

    lines = node.reply(daemon, LEFT_OUT).splitlines()
    if failure := next(filter(None, map(_WRITE_FAILURE.search, lines)), None):
        fix = (
            command("df", "-h", failure[1])
            + "  # on that database's machine; free some space there, or repair the disk"
        )
        yield Finding(f"a database cannot write the changes of {daemon} to its disk", failure.string, fix)
    elif lines:
        fix = f"ovn-appctl -t {daemon} {LEFT_OUT}  # lists them all; correct or remove the rows that they conflict with"
        yield Finding(f"a database refuses {counted(len(lines), 'row')} of {daemon}", lines[0], fix)


def _wrong_certificate(node: Node) -> Finding | None:
    """The finding if RBAC refuses the host's writes because its certificate is not for its `system-id`.

    Without RBAC, any name works.
    """
    name = HostIds.system_id(node.settings)
    remotes = HostIds.ovn_remote(node.settings)
    if not name or "ssl:" not in remotes:
        return None
    with suppress(CannotCheck):
        path = node.tls_files("ovn-controller", SWITCH).get("certificate", "")
        subject = node.system.run(
            "openssl", "x509", "-noout", "-subject", "-nameopt", "multiline,utf8,-esc_msb", "-in", path
        )
        given = next(iter(re.findall(r"^\s*commonName\s*= (.*)", subject, re.MULTILINE)), "")
        if given != name and (_logs_refusal(node, given) or (_has_role(node, remotes) and _is_stuck(node))):
            problem = (
                "the southbound database refuses the writes of ovn-controller, because its certificate is "
                f"not for {name}"
            )
            advice = f"with the common name {name}; or restore the system-id, if that has changed"
            fix = command("cp", Blank("NEW_CERTIFICATE"), path) + " && " + restart("controller", advice=advice)
            return Finding(problem, f"{path} has the common name `{given}`, and RBAC requires the system-id", fix)
    return None


def _logs_refusal(node: Node, client: str) -> bool:
    return client in _REFUSED_CLIENT.findall(node.recent_log("ovn-controller"))


def _has_role(node: Node, remotes: str) -> bool:
    """Whether the southbound server has a listener with an RBAC role on the port of one of the `remotes`."""
    ports = {remote.strip().rpartition(":")[2] for remote in remotes.split(",")}
    targets = (row.target.split(":") for row in node.rows(sb.Connection, "target role") if row.role)
    return any(method == "pssl" and not ports.isdisjoint(rest[:1]) for method, *rest in targets)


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


def all_controllers(node: Node) -> Iterator[Finding]:
    """Check that every other host has reported the current `nb_cfg`. The reason for a delay shows only on that host."""
    own = HostIds.system_id(node.settings) if node.is_host else ""
    others = [row.name for row in node.all_chassis if row.name != own and "is-remote" not in row.other_config]
    return _late_hosts(node, others, command("pyovn", "doctor"))


def _progress(node: Node, names: list[str]) -> dict[str, int]:
    return {row.name: row.nb_cfg for row in node.current_rows(sb.ChassisPrivate, "name nb_cfg") if row.name in names}


def are_all_behind(node: Node, names: list[str]) -> bool:
    """Whether these hosts report their progress, and none of them has applied the latest changes."""
    reports = any(GlobalOptions.enable_chassis_nb_cfg_update(top.options) for top in node.rows(sb.SBGlobal, "options"))
    return reports and bool(
        _missed_number(node, SOUTHBOUND, lambda: max(_progress(node, names).values(), default=math.inf))
    )


def _late_hosts(node: Node, names: list[str], fix: Fix) -> Iterator[Finding]:
    progress = partial(_progress, node, names)

    def ahead() -> list[str]:
        # Read the hosts' `nb_cfg` values first, because `nb_cfg` may rise between the two reads.
        numbers = progress()
        current = node.counter(SOUTHBOUND, "nb_cfg")
        return [name for name, reached in numbers.items() if reached > current]

    for top in node.rows(sb.SBGlobal, "options"):
        if not GlobalOptions.enable_chassis_nb_cfg_update(top.options):
            raise CannotCheck("hosts do not report their progress, because enable_chassis_nb_cfg_update is false")
        if wanted := _missed_number(node, SOUTHBOUND, lambda: min(progress().values(), default=math.inf)):
            late = [name for name, reached in progress().items() if reached < wanted]
            yield _not_applied(node.titles(late), f"below {wanted}", fix)
        elif ahead():
            node.system.sleep(SETTLING_S)
            if late := ahead():
                yield _not_applied(
                    node.titles(late), "above SB_Global.nb_cfg, which has been lowered, for example by a restore", fix
                )


def _not_applied(hosts: str, comparison: str, fix: Fix) -> Finding:
    problem = f"ovn-controller on {hosts} has not applied the latest changes"
    return Symptom(problem, f"its Chassis_Private.nb_cfg is {comparison}", fix.but(host=hosts))


def central_daemons(node: Node) -> Iterator[Finding]:
    """Check both databases and `ovn-northd`."""
    for database, short in ((NORTHBOUND, "nb"), (SOUTHBOUND, "sb")):
        if reason := failure_of(partial(node.counter, database, "nb_cfg")):
            yield Finding(f"the database {database} does not answer", reason, restart(f"{short}_ovsdb"))
    counter = partial(node.counter, NORTHBOUND)
    if node.expects_northd and (finding := local_northd(node)):
        yield finding
    elif wanted := _missed_number(node, NORTHBOUND, lambda: counter("sb_cfg")):
        evidence = f"NB_Global.sb_cfg is {counter('sb_cfg')}, and nb_cfg is {wanted}"
        yield Finding("ovn-northd has not compiled the latest changes", evidence, restart("northd"))
    if node.relies_on_other_northd:
        evidence = "this machine is a cluster member, and has no pid file of ovn-northd"
        yield Note(
            "no ovn-northd runs here, so another machine must run one",
            evidence,
            "ovn-appctl -t ovn-northd status  # on the others",
        )
    elif node.expects_northd:
        yield from _northd_connections(node)
        yield from _refused_rows(node, "ovn-northd")


def _northd_connections(node: Node) -> Iterator[Finding]:
    def is_disconnected(short: str) -> bool:
        return node.reply("ovn-northd", f"{short}-connection-status") == "not connected"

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
            yield _older_cluster(node, "ovn-northd", short, problem) or Finding(problem, evidence, fix)


def local_northd(node: Node) -> Finding | None:
    """The fault of this machine's `ovn-northd`, if it has one."""
    try:
        status = node.system.ask("ovn-northd", "status")
    except CannotCheck as error:
        if node.relies_on_other_northd:
            return None
        problem = (
            "ovn-northd does not answer; unless another node runs it, changes of the northbound database have no effect"
        )
        return Finding(
            problem,
            str(error),
            restart("northd") if isinstance(error, NoAnswer) else command("ovn-ctl", "start_northd"),
        )
    return (
        Finding("ovn-northd is paused", status.strip(), "ovn-appctl -t ovn-northd resume")
        if "paused" in status
        else None
    )


def free_bytes(node: Node, file: str) -> int:
    """The space that is left on a file's file system, without the reserve for root."""
    return math.prod(map(int, node.system.run("stat", "-f", "-c", "%a %S", file).split()))


def disk_space(node: Node) -> Iterator[Finding]:
    """Check that the local databases have space for changes. Without it, their servers still answer."""
    for file in node.database_files:
        if (free := free_bytes(node, file)) < MINIMUM_FREE_BYTES:
            problem = f"the disk of {file} is " + (
                "nearly full" if free else "full, so the database may refuse every change"
            )
            yield Finding(
                problem,
                f"{free >> 10} KiB are free",
                command("df", "-h", file) + "  # free some space on that file system",
            )


def certificate_files(node: Node) -> dict[str, set[str]]:
    """The certificate files of the local daemons and of their CA in sorted order, each with the TLS options that name
    it.
    """
    users = [("ovn-controller", SWITCH)] if node.is_host else []
    users += [(server, database) for database, server in node.servers.items()]
    if node.has_northbound_server and not node.servers:
        users += [(server, database) for database, server in node.expected_servers.items()]
    settings = [*(node.tls_files(daemon, database) for daemon, database in users), node.tls_options("ovn-northd")]
    if node.has_relay:
        settings.append(_relay_files(node))
    named = {
        (path, option)
        for each in settings
        for option, path in each.items()
        if option != "private-key" and path != "none"
    }
    return {path: {option for other, option in named if other == path} for path, _ in sorted(named)}


def _relay_files(node: Node) -> dict[str, str]:
    """The relay's TLS files.

    Its table SSL is a copy of the source's, so the files that it names need not exist on this machine.
    """
    rows = []
    with suppress(CannotCheck):
        rows = node.relay_rows(sb.SSL, " ".join(TLS_OPTIONS.values()))
    files = {option: getattr(row, column) for row in rows for option, column in TLS_OPTIONS.items()}
    return {option: path for option, path in files.items() if node.system.exists(path)} | node.tls_options(RELAY)


def certificates(node: Node) -> Iterator[Finding]:
    """Check that each certificate file has a certificate that does not expire soon, and that no mandatory revocation
    list is missing.
    """
    for path, options in certificate_files(node).items():
        if "ca-cert" in options:
            yield from _missing_revocations(node, path)
        try:
            end_s = node.system.certificate_end(path)
        except CannotCheck:
            # On other machines the daemon may run in a container, whose files this command cannot see.
            if node.settled_clusters and failure_of(partial(node.system.read, path)).endswith(
                "No such file or directory"
            ):
                fix = (
                    command("scp", Blank("MEMBER") + f":{path}", path)
                    + "  # and its key; then restart this member's servers"
                )
                yield Finding(
                    f"{path} is missing, so this member cannot use TLS",
                    "its options or the cluster's table SSL name it",
                    fix,
                )
                continue
            if (
                failure_of(partial(node.system.read, path))
                or "CERTIFICATE-----" in node.system.read(path).partition("-----END")[2]
            ):
                raise
            fix = (
                command("cp", Blank("BACKUP"), path)
                + "  # an invited host can instead join again, after `ovn-ctl invite --replace`"
            )
            yield Finding(f"{path} contains no certificate", "the file is empty, truncated or not in PEM format", fix)
            continue
        days = (end_s - node.system.now()) / DAY_S
        if days * DAY_S < EXPIRY_WARNING_S:
            state = f"expires in {int(days)} days" if days > 0 else "has expired"
            evidence = f"it is valid until {datetime.fromtimestamp(end_s, UTC):%b %e %H:%M:%S %Y} GMT"
            if "certificate" not in options and node.system.read(path).count("BEGIN CERTIFICATE") > 1:
                fix = (
                    f"$EDITOR {command(path)}  # remove the first certificate, once no daemon has a "
                    "certificate from that CA"
                )
                yield Note(f"the first of the CA certificates in {path} {state}", evidence, fix)
            else:
                yield Finding(f"the certificate {path} {state}", evidence, _renewal(node, path, has_expired=days <= 0))


def _missing_revocations(node: Node, ca_cert: str) -> Iterator[Finding]:
    file = revocation_file(ca_cert)
    if node.system.exists(marker := revocation_marker(file)) and not node.system.exists(file):
        problem = f"the revocation list {file} is missing, so a server that starts without it refuses all TLS clients"
        fix = command("cp", Blank("BACKUP"), file) + "  # an empty file instead accepts all revoked certificates again"
        yield Finding(problem, f"{marker} shows that certificates have been revoked", fix)


def _renewal(node: Node, path: str, *, has_expired: bool) -> str:
    """The command that renews a certificate.

    The commands of `ovn-ctl` work only for the sets of files that `invite` and `join` write.
    """

    def is_from_invitation(daemon: str, database: str, *names: str) -> bool:
        files = node.tls_files(daemon, database)
        written = [f"{node.ovn_directory}/{name}.pem" for name in names]
        return path in written and [files.get("certificate"), files.get("ca-cert")] == written

    if node.has_northbound_server and is_from_invitation("ovnsb_db", SOUTHBOUND, "central-cert", "pki/switchca/cacert"):
        return "ovn-ctl renew-central  # and then on each host: ovn-ctl renew-host"
    has_joined = node.is_host and node.system.exists(f"{node.ovn_directory}/host-cacert.pem")
    if not has_joined or not is_from_invitation("ovn-controller", SWITCH, "host-cert", "central-cacert"):
        return (
            command("cp", Blank("NEW_CERTIFICATE"), path)
            + "  # from the CA that issued it; upstream's daemons may then need a restart"
        )
    if has_expired:
        invite = command("ovn-ctl", "invite", "--replace", HostIds.system_id(node.settings))
        return f"{invite}  # on the central node, and then on this host: ovn-ctl join TOKEN"
    return "ovn-ctl renew-host  # after this on the central node: ovn-ctl renew-central"
