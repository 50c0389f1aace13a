"""Checks the certificate files of the local daemons and of their CA."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Blank, Fix, Variable, command
from pyovn.core.tls_settings import EXPIRY_WARNING_S, revocation_file, revocation_marker
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
    host_note,
)
from pyovn.diagnostics.tools.doctor.node import (
    RELAY,
    SOUTHBOUND,
    SWITCH,
    TLS_OPTIONS,
    Node,
)
from pyovn.diagnostics.tools.doctor.system import CannotCheck, MissingFile, error_of
from pyovn.schemas import sb
from pyovn.schemas.vswitch_settings import HostIds

DAY_S = 86400


def certificate_files(node: Node) -> dict[str, set[str]]:
    """The certificate files of the local daemons and their CA, sorted, each with the TLS options that name it."""
    users = [("ovn-controller", SWITCH)] if node.is_host else []
    users += [(server, database) for database, server in node.servers.items()]
    if node.has_northbound_server and not node.servers:
        users += [(server, database) for database, server in node.expected_servers.items()]

    settings = [node.tls_files(daemon, database) for daemon, database in users]
    settings.append(node.tls_options("ovn-northd"))
    if node.has_relay:
        settings.append(_relay_files(node))
        settings.append(node.tls_options(RELAY, prefix="outgoing-"))

    options_by_path: dict[str, set[str]] = {}
    for files in settings:
        for option, path in files.items():
            if option != "private-key" and path != "none":
                options_by_path.setdefault(path, set()).add(option)
    return dict(sorted(options_by_path.items()))


def _relay_files(node: Node) -> dict[str, str]:
    """The relay's TLS files.

    Its table SSL is a copy of the source's, so the files that it names need not exist on this machine.
    """
    rows = []
    with suppress(CannotCheck):
        rows = node.relay_rows(sb.SSL, " ".join(TLS_OPTIONS.values()))
    files = {option: getattr(row, column) for row in rows for option, column in TLS_OPTIONS.items()}
    return {option: path for option, path in files.items() if node.system.exists(path)} | node.tls_options(RELAY)


def certificates(node: Node) -> Iterator[Fault]:
    """Check that no certificate is missing or expires soon, and that no mandatory revocation list is missing."""
    for path, options in certificate_files(node).items():
        if "ca-cert" in options:
            yield from _missing_revocations(node, path)
        try:
            end_s = node.system.certificate_end(path)
        except CannotCheck:
            finding = _unusable_file(node, path)
            if finding is None:
                raise
            yield finding
        else:
            yield from _expiry(node, path, end_s, is_ca="certificate" not in options)


def _unusable_file(node: Node, path: str) -> Fault | None:
    """The finding for a certificate that cannot be loaded, if the file is certainly at fault."""
    read = partial(node.system.read, path)
    error = error_of(read)
    # On other machines than cluster members, the daemon may run in a container, whose files this command cannot see.
    if node.settled_clusters and isinstance(error, MissingFile):
        problem = f"{path} is missing, so this member cannot use TLS"
        fix = command(
            "scp", Blank("MEMBER") + f":{path}", path, advice="and its key; then restart this member's servers"
        )
        return host_fault(problem, "its options or the cluster's table SSL name it", fix)
    if error:
        return None

    _, _, after_end_marker = read().partition("-----END")
    if "CERTIFICATE-----" in after_end_marker:
        return None
    advice = "an invited host can instead join again, after `ovn-ctl invite --replace`"
    fix = command("cp", Blank("BACKUP"), path, advice=advice)
    return host_fault(f"{path} contains no certificate", "the file is empty, truncated or not in PEM format", fix)


def _expiry(node: Node, path: str, end_s: float, *, is_ca: bool) -> Iterator[Fault]:
    """The finding if the first certificate of a file, which is valid until `end_s`, has expired or soon will."""
    left_s = end_s - node.system.now()
    if left_s >= EXPIRY_WARNING_S:
        return

    has_expired = left_s <= 0
    state = "has expired" if has_expired else f"expires in {int(left_s / DAY_S)} days"
    evidence = f"it is valid until {datetime.fromtimestamp(end_s, UTC):%b %e %H:%M:%S %Y} GMT"
    if is_ca and node.system.read(path).count("BEGIN CERTIFICATE") > 1:
        advice = "remove the first certificate, once no daemon has a certificate from that CA"
        fix = command(Variable("$EDITOR"), path, advice=advice)
        yield host_note(f"the first of the CA certificates in {path} {state}", evidence, fix)
    else:
        yield host_fault(f"the certificate {path} {state}", evidence, _renewal(node, path, has_expired=has_expired))


def _missing_revocations(node: Node, ca_cert: str) -> Iterator[Fault]:
    file = revocation_file(ca_cert)
    if node.system.exists(marker := revocation_marker(file)) and not node.system.exists(file):
        problem = f"the revocation list {file} is missing, so a server that starts without it refuses all TLS clients"
        fix = command(
            "cp", Blank("BACKUP"), file, advice="an empty file instead accepts all revoked certificates again"
        )
        yield host_fault(problem, f"{marker} shows that certificates have been revoked", fix)


def _renewal(node: Node, path: str, *, has_expired: bool) -> Fix:
    """The command that renews a certificate.

    The commands of `ovn-ctl` work only for the sets of files that `invite` and `join` write.
    """

    def is_from_invitation(daemon: str, database: str, *names: str) -> bool:
        files = node.tls_files(daemon, database)
        written = [f"{node.ovn_directory}/{name}.pem" for name in names]
        return path in written and [files.get("certificate"), files.get("ca-cert")] == written

    if node.has_northbound_server and is_from_invitation("ovnsb_db", SOUTHBOUND, "central-cert", "pki/switchca/cacert"):
        return command("ovn-ctl", "renew-central", advice="and then on each host: ovn-ctl renew-host")
    has_joined = node.is_host and node.system.exists(f"{node.ovn_directory}/host-cacert.pem")
    if not has_joined or not is_from_invitation("ovn-controller", SWITCH, "host-cert", "central-cacert"):
        advice = "from the CA that issued it; upstream's daemons may then need a restart"
        return command("cp", Blank("NEW_CERTIFICATE"), path, advice=advice)
    if has_expired:
        advice = "then on this host: ovn-ctl join TOKEN"
        return command(
            "ovn-ctl", "invite", "--replace", HostIds.system_id(node.settings), host="the central node", advice=advice
        )
    return command("ovn-ctl", "renew-host", advice="after this on the central node: ovn-ctl renew-central")
