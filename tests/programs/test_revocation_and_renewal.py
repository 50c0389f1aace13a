"""`ovn-ctl remove-host`, `renew-central` and `renew-host`, with a real southbound server on loopback."""

import shutil
import time
from contextlib import contextmanager
from pathlib import Path

import pytest

from pyovn.core.tls_settings import TlsSettings
from pyovn.runtime import pki
from pyovn.runtime.certificates import Certificate, read_certificate
from pyovn.runtime.io.tls import Tls
from pyovn.services import join
from pyovn.services.join import Membership, redeem
from tests.runtime.central import Central, is_served, running_central
from tests.runtime.certificates import openssl

pytestmark = [
    pytest.mark.long,
    pytest.mark.essential,
    pytest.mark.skipif(not shutil.which("openssl"), reason="there is no openssl"),
]

DAY_S = 86400


@contextmanager
def valid_for(days):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(pki, "DAYS", days)
        yield


@pytest.fixture(scope="module")
def central(tmp_path_factory):
    """A central node whose CAs expire in 20 days, and whose own certificate expires in 40."""
    with running_central(tmp_path_factory.mktemp("central")) as made:
        with valid_for(20):
            pki.make_authorities(made.folder / "ovn/pki", pki.BITS, force=False)
        with valid_for(40):
            signed_without_record(made, made.folder / "ovn", "central", "controller")
        yield made


def signed_without_record(central, folder, name, kind="switch"):
    """Issue a certificate without recording it in the CA, as releases before 26.3.6 did."""
    authorities = central.folder / "ovn/pki"
    pki.request(f"{folder}/{name}", pki.BITS, force=True, is_unique=True)
    pki.sign(f"{folder}/{name}", authorities, kind, force=True)
    (
        pki.authority_of(authorities, kind) / f"newcerts/{read_certificate(f'{folder}/{name}-cert.pem').serial}.pem"
    ).unlink()
    return Membership(
        "", (f"{folder}/{name}-privkey.pem", f"{folder}/{name}-cert.pem", f"{authorities}/controllerca/cacert.pem")
    )


def test_remove_host_disconnects_that_host_and_keeps_the_others_connected(central, tmp_path):
    staying = redeem(central.invite("staying"), tmp_path / "staying")
    leaving = signed_without_record(central, tmp_path, "4f1c")
    central.sbctl("chassis-add", "4f1c", "geneve", "192.0.2.2", "--", "set", "Chassis", "4f1c", "hostname=leaving")
    central.invite("leaving")
    with central.connect(staying) as kept, central.connect(leaving) as ended:
        assert is_served(kept) and is_served(ended)
        assert central.ctl("remove-host", "leaving").stderr == ""
        assert is_served(kept) and not is_served(ended)
    assert not central.accepts(leaving)
    assert central.sbctl("list", "Chassis") == central.must("list-invitations") == ""
    assert "4f1c: revoked\n" in central.must("list-certificates")
    assert central.accepts(redeem(central.invite("4f1c"), tmp_path / "again")) and not central.accepts(leaving)

    central.sbctl(
        "chassis-add", "two words", "geneve", "192.0.2.3", "--", "set", "Chassis", "two words", "hostname=odd"
    )
    assert "chassis-del" in central.refusal("remove-host", "odd")

    stopped = signed_without_record(central, tmp_path, "stopped")
    assert "--force" in central.refusal("remove-host", "stopped") and central.accepts(stopped)
    central.must("remove-host", "--force", "stopped")
    assert not central.accepts(stopped)


def test_expiry_is_reported_until_the_certificates_are_renewed(central, tmp_path, monkeypatch):
    monkeypatch.setattr(join, "external_id", lambda *_: f"ssl:127.0.0.1:{central.ports[0]}")
    host = Central(tmp_path / "host")
    removed = Central(tmp_path / "removed")
    renew = ("renew-host", f"--invite-port={central.ports[1]}")
    membership = redeem(central.invite("host"), host.folder / "ovn")
    redeem(central.invite("removed"), removed.folder / "ovn")
    central.must("remove-host", "removed")
    (warning,) = central.must("status_sb_ovsdb").splitlines()[1:]
    assert (
        "switchca/cacert.pem expires at" in warning
        and warning.strip() in (central.folder / "ovsdb-server-sb.log").read_text()
    )
    assert central.must("list-certificates").count("which is soon") == 2
    assert "run `ovn-ctl renew-central`" in host.refusal(*renew)

    central.invite("later")
    assert "the tokens for later" in central.refusal("renew-central")
    central.must("cancel-invitation", "later")
    with central.connect(membership) as stream:
        central.must("renew-central", *central.options)
        assert is_served(stream) and central.accepts(membership)
    assert "expires" not in central.must("status_sb_ovsdb") and "Hosts can renew" in central.must("list-invitations")
    assert "has been revoked" in removed.refusal(*renew)

    before = read_certificate(membership.tls_files[1])
    host.must(*renew)
    assert read_certificate(membership.tls_files[1]).serial != before.serial and central.accepts(membership)
    in_nine_years = "-attime", str(int(time.time()) + 9 * 365 * DAY_S)
    _, own, central_ca, host_ca = map(str, join.tls_files(host.folder / "ovn"))
    for authority, certificate in ((host_ca, own), (central_ca, f"{central.folder}/ovn/central-cert.pem")):
        openssl("verify", *in_nine_years, "-CAfile", authority, certificate)
    assert pki.name_in(Path(own).read_text()) == "host"
    central.must("remove-host", "host")
    assert not central.accepts(membership)


def test_revoked_host_stays_refused_when_the_revocation_list_is_damaged(tmp_path):
    settings = TlsSettings(ca_cert=f"{tmp_path}/ca.pem")
    file = tmp_path / "ca.pem.revoked"
    old = Certificate("a", "01", 9, 0)
    kept = Certificate("a", "02", 9, 0)
    later = Certificate("a", "03", 10, 0)
    other = Certificate("b", "04", 9, 0)
    tls = Tls(settings)
    for text in ("a 9 02\n", "a\n"):
        file.write_text(text)
        assert [bool(tls.refusal(each)) for each in (old, kept, later, other)] == [True, False, False, False]
    assert "cannot be read" in Tls(settings).refusal(other)


def test_error_for_an_empty_certificate_names_the_file(tmp_path):
    (file := tmp_path / "host-cert.pem").touch()
    with pytest.raises(OSError, match=r"host-cert\.pem: no certificate can be read from this file$"):
        read_certificate(file)


def test_revocations_stay_in_force_while_the_ca_directory_is_missing(tmp_path):
    (directory := tmp_path / "switchca").mkdir()
    (directory / "cacert.pem").touch()
    (directory / "cacert.pem.revoked").write_text("host2 100\n")
    tls = Tls(TlsSettings(ca_cert=str(directory / "cacert.pem")))
    client = Certificate("host2", "01", 50, 200)
    assert "revoked" in tls.refusal(client)
    directory.rename(tmp_path / "switchca.old")
    assert "revoked" in tls.refusal(client)


def test_status_of_northd_reports_its_expiring_certificate(central, tmp_path):
    key = str(tmp_path / "key.pem")
    certificate = str(tmp_path / "northd.pem")
    openssl(
        "req",
        "-x509",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-subj",
        "/CN=northd",
        "-days",
        "3",
        "-keyout",
        key,
        "-out",
        certificate,
    )
    files = (
        f"--ovn-northd-ssl-key={key}",
        f"--ovn-northd-ssl-cert={certificate}",
        f"--ovn-northd-ssl-ca-cert={certificate}",
    )
    central.must("start_northd", "--ovn-manage-ovsdb=no", *files)
    try:
        assert f"{certificate} expires at" in central.ctl("status_northd", "--ovn-manage-ovsdb=no").stdout
    finally:
        central.must("stop_northd", "--ovn-manage-ovsdb=no")


def test_hosts_can_renew_after_the_central_node_has_changed_its_address(tmp_path):
    with running_central(tmp_path / "central") as central:
        central.invite("host")
        central.must("stop_sb_ovsdb")
        central.must("cancel-invitation", "host")
        (server,) = central.invitations.folder.glob("server-*")
        server.rename(server.with_name(server.name.replace("127.0.0.1", "192.0.2.9")))
        central.start_server("sb")
        done = central.run("ovn-ctl", "renew-central", f"--invite-port={central.ports[1]}")
        assert done.returncode == 0, done.stderr
        assert central.is_listening()


def test_host_that_uses_only_relays_renews_at_the_node_that_invited_it(tmp_path, monkeypatch):
    monkeypatch.setattr(join, "external_id", lambda *_: "ssl:127.0.0.2:6642")
    with running_central(tmp_path / "central") as central:
        host = Central(tmp_path / "host")
        renew = ("renew-host", f"--invite-port={central.ports[1]}")
        membership = redeem(central.invite("host"), host.folder / "ovn")
        central.must("renew-central", *central.options)
        before = read_certificate(membership.tls_files[1])
        host.must(*renew)
        assert read_certificate(membership.tls_files[1]).serial != before.serial and central.accepts(membership)

        # An earlier release did not record the address.
        (host.folder / "ovn/central-address").unlink()
        assert "127.0.0.2" in (refusal := host.refusal(*renew)) and "--db-sb-addr" in refusal
        assert "not an IP address" in host.refusal(*renew, "--db-sb-addr=x")
        host.must(*renew, "--db-sb-addr=127.0.0.1")
        host.must(*renew)


@pytest.mark.long
@pytest.mark.essential
def test_revoked_host_stays_refused_when_the_revocation_list_disappears(tmp_path):
    with running_central(tmp_path / "central") as central:
        staying, leaving = (redeem(central.invite(name), tmp_path / name) for name in ("staying", "leaving"))
        central.must("remove-host", "leaving")
        assert not central.accepts(leaving)
        file = Path(central.invitations.authorities.revocation_file)
        log = central.folder / "ovsdb-server-sb.log"
        backup = file.rename(tmp_path / "backup")
        assert central.accepts(staying) and not central.accepts(leaving)
        assert log.read_text().count(f"|ERR|{file} is missing") == 1
        assert (
            f"{file} is missing" in central.must("status_sb_ovsdb")
            and f"{file} is missing" in central.ctl("status_northd").stderr
        )
        restarted = central.run("ovn-ctl", "restart_sb_ovsdb", "--no-monitor")
        assert restarted.returncode == 0 and restarted.stderr.count(f"{file} is missing") == 1
        assert not central.accepts(staying) and not central.accepts(leaving)
        assert log.read_text().count(f"|ERR|{file} is missing") == 2
        assert "is missing" in central.refusal("remove-host", "staying")
        backup.rename(file)
        assert central.accepts(staying) and not central.accepts(leaving)


@pytest.mark.long
def test_start_protects_the_revocation_list_of_an_earlier_release(tmp_path):
    with running_central(tmp_path, is_started=False) as central:
        authorities = central.invitations.authorities
        (file := Path(authorities.revocation_file)).parent.mkdir(parents=True)
        file.write_text("host2 100\n")
        central.start_server("sb")
        file.unlink()
        assert Tls(TlsSettings(ca_cert=str(authorities.ca_cert("switch")))).refusal(Certificate("host2", "01", 50, 200))


def test_server_needs_a_revocation_list_only_after_it_has_seen_one(tmp_path):
    settings = TlsSettings(ca_cert=f"{tmp_path}/ca.pem")
    file = tmp_path / "ca.pem.revoked"
    idle = Tls(settings)
    client = Certificate("host2", "01", 50, 200)
    assert idle.refusal(client) == "" and list(tmp_path.iterdir()) == []
    file.write_text("host2 100\n")
    assert "revoked" in Tls(settings).refusal(client)
    file.unlink()
    assert "cannot be read" in Tls(settings).refusal(client) and "cannot be read" in idle.refusal(client)
    file.touch()
    assert idle.refusal(client) == ""


@pytest.mark.long
def test_ovs_pki_and_openssl_know_which_certificates_are_revoked(tmp_path):
    def verify(name):
        return central.run("ovs-pki", f"--dir={authorities.folder}", "verify", str(tmp_path / name / "host"))

    with running_central(tmp_path / "central") as central:
        authorities = central.invitations.authorities
        first = redeem(central.invite("host1"), tmp_path / "first")
        redeem(central.invite("host1", "--replace"), tmp_path / "second")
        assert verify("second").returncode == 0
        assert (
            (refused := verify("first")).returncode == 1 and "has been revoked" in refused.stderr and not refused.stdout
        )
        script = (
            f"cd {authorities.folder}/switchca && openssl ca -config ca.cnf -gencrl -crldays 1 | openssl "
            "crl -noout -text"
        )
        crl = central.program(["sh", "-c", script]).stdout
        assert crl.count("Serial Number") == 1 and read_certificate(first.tls_files[1]).serial in crl
        Path(authorities.revocation_file).unlink()
        assert (refused := verify("first")).returncode == 1 and "is missing" in refused.stderr
