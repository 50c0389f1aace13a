"""`ovn-ctl invite` with a real southbound server on loopback: a token works once, only for its name and central node,
and until it expires.
"""

import errno
import json
import os
import shutil
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from pyovn.runtime import pki
from pyovn.runtime.io.whole_files import write_whole
from pyovn.services.commands import ServiceError
from pyovn.services.invitation import Application, Refusal, Token, format_token, parse_token
from pyovn.services.join import apply, redeem
from pyovn.services.open_invitations import UNKNOWN
from tests.runtime.central import Central, running_central
from tests.runtime.certificates import openssl
from tests.runtime.processes import command
from tests.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.skipif(not shutil.which("openssl"), reason="there is no openssl")]

EARLIER = Path(__file__).parents[1] / "api/data/invitations.json"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with running_central(tmp_path_factory.mktemp("central")) as made:
        yield made


@pytest.fixture
def central(server):
    yield server
    server.forget_hosts()


def request_for(folder, name):
    pki.request(f"{folder}/{name}", pki.BITS, force=True, is_unique=True)
    return Path(folder, f"{name}-req.pem").read_text()


def test_invitation_server_writes_to_a_new_log_after_a_rotation(central, tmp_path):
    tokens = central.invite("before"), central.invite("after")
    redeem(tokens[0], tmp_path / "before")
    (log,) = central.folder.rglob("ovn-invitations.log")
    log.rename(tmp_path / "rotated")
    log.touch()
    redeem(tokens[1], tmp_path / "after")
    eventually(lambda: "after has received its certificate" in log.read_text())


@pytest.mark.essential
def test_invited_host_gets_a_certificate_once_and_rbac_restricts_its_writes(central, tmp_path):
    token = central.invite("host1")
    remote, (key, certificate, authority) = redeem(token, tmp_path)
    assert pki.name_in(Path(certificate).read_text()) == "host1" and Path(key).stat().st_mode & 0o777 == 0o600
    assert not any(Path(key).read_bytes() in content for content in central.files().values())
    client = f"--db={remote}", f"--private-key={key}", f"--certificate={certificate}", f"--ca-cert={authority}"
    assert central.run("ovn-sbctl", *client, "list", "SB_Global").returncode == 0
    assert "permission error" in central.run("ovn-sbctl", *client, "set", "SB_Global", ".", "nb_cfg=7").stderr
    assert "CN=host1" in (central.folder / "ovn/pki/switchca/index.txt").read_text()
    eventually(lambda: not central.is_listening())
    with pytest.raises(ServiceError, match="has been used"):
        redeem(token, tmp_path / "again")


def test_only_one_of_concurrent_requests_gets_the_certificate(central, tmp_path):
    token = central.invite("host1")
    other = central.invite("host2")
    request = request_for(tmp_path, "host1")
    with ThreadPoolExecutor(6) as pool:
        tries = [pool.submit(apply, token, request) for _ in range(6)]
    assert sorted(str(each.exception()) for each in tries) == ["None", *[UNKNOWN] * 5]
    assert pki.name_in(apply(other, request_for(tmp_path, "host2")).certificate) == "host2"


def test_invalid_token_or_certificate_request_is_refused_and_leaves_the_invitation_usable(central, tmp_path):
    token = central.invite("host1")
    before = central.files()
    wrong = {
        "is unknown": format_token(token._replace(secret=token.secret[::-1])),
        "is not the central node": format_token(token._replace(fingerprint="0" * 64)),
        "the request is not for host1": format_token(token._replace(host="host2")),
        "nor a complete token": format_token(token)[:-9],
        "neither a remote": format_token(token._replace(host="../host1")),
    }
    host = Central(tmp_path)
    for reason, text in wrong.items():
        done = host.run("ovn-ctl", "join", text)
        assert (done.returncode, done.stderr.count("\n")) == (1, 1) and reason in done.stderr
    with pytest.raises(ServiceError, match="expected a certificate request"):
        apply(token, "no request")
    with socket.create_connection((token.address, token.port)) as stranger:
        stranger.sendall(b"GET / HTTP/1.0\r\n\r\n")
        assert list(tmp_path.iterdir()) == [] and central.files() == before
        assert redeem(token, tmp_path).remote == f"ssl:127.0.0.1:{central.ports[0]}"


@pytest.fixture
def small_disk(tmp_path):
    (folder := tmp_path / "disk").mkdir()
    if subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=1M", "none", folder], capture_output=True, check=False
    ).returncode:
        pytest.skip("cannot mount a file system")
    yield folder
    subprocess.run(["umount", folder], check=True)


def fill(folder):
    with pytest.raises(OSError, match="No space left"):
        (folder / "filler").write_bytes(bytes(2 << 20))


def test_join_on_a_full_disk_keeps_the_token_and_the_old_certificate(central, small_disk):
    first = redeem(central.invite("host1"), small_disk / "ovn")
    token = central.invite("host1", "--replace")
    host = Central(small_disk)
    before = host.files()
    fill(small_disk)
    assert "No space left" in host.refusal("join", format_token(token))
    assert host.files() == before and central.accepts(first)
    (small_disk / "filler").unlink()
    assert central.accepts(redeem(token, small_disk / "ovn"))


def test_join_keeps_the_token_if_the_disk_of_the_hosts_database_is_full(central, small_disk, tmp_path):
    token = central.invite("host1")
    host = Central(tmp_path / "host")
    fill(small_disk)
    line = ["ovn-ctl", "join", "--timeout=0", format_token(token)]
    done = subprocess.run(
        [*command(line[0]), *line[1:]], env=host.env | {"OVS_DBDIR": str(small_disk)}, capture_output=True, check=False
    )
    assert done.returncode == 1 and b"No space left" in done.stderr
    assert central.accepts(redeem(token, tmp_path / "later"))


def test_failed_write_keeps_the_old_file_and_leaves_no_other(small_disk):
    write_whole(file := small_disk / "cert.pem", "old", is_private=False)
    fill(small_disk)
    with pytest.raises(OSError, match="No space left") as failure:
        write_whole(file, "new", is_private=False)
    assert (
        sorted(os.listdir(small_disk)) == ["cert.pem", "filler"]
        and file.read_text() == "old"
        and "cert.pem" in str(failure.value)
    )


def test_host_is_told_if_the_disk_of_the_central_node_is_full(central, tmp_path, monkeypatch):
    token = central.invite("host1")
    request = request_for(tmp_path, "host1")

    def fail(*_):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", fail)
        assert "No space left" in central.invitations.answer(Application(token.secret, request)).reason
    assert pki.name_in(apply(token, request).certificate) == "host1"


def test_an_invitation_expires(central, tmp_path, monkeypatch):
    token = central.invite("host1", "--valid-for=600")
    later = time.time() + 601
    monkeypatch.setattr(time, "time", lambda: later)
    assert isinstance(central.invitations.answer(Application(token.secret, request_for(tmp_path, "host1"))), Refusal)
    assert not central.invitations.expire()
    monkeypatch.undo()
    eventually(lambda: not central.is_listening())


def test_invitations_are_listed_and_cancelled(central, tmp_path):
    token = central.invite("host1")
    _ = central.invite("host2")
    assert [line.partition(": valid until ")[0] for line in central.must("list-invitations").splitlines()] == [
        "host1",
        "host2",
    ]
    central.must("cancel-invitation", "host1")
    assert "host1" not in central.must("list-invitations")
    with pytest.raises(ServiceError, match=UNKNOWN):
        redeem(token, tmp_path)


def test_inviting_a_name_in_use_warns_and_revokes_earlier_certificates_only_with_replace(central, tmp_path):
    token = central.invite("host1")
    spare = central.invite("host1")
    first = redeem(token, tmp_path / "first")
    with pytest.raises(ServiceError, match="has been used"):
        redeem(spare, tmp_path / "spare")
    central.sbctl("chassis-add", "host2", "geneve", "192.0.2.2")
    assert "the chassis host2 exists" in central.ctl("invite", "host2", *central.options).stderr
    done = central.ctl("invite", "host1", *central.options)
    assert done.returncode == 0 and "Warning: the name is in use: host1 has a valid certificate" in done.stderr
    renewed = redeem(parse_token(done.stdout.strip()), tmp_path / "renewed")
    done = central.ctl("invite", "host1", "--replace", *central.options)
    assert "Warning" not in done.stderr and central.accepts(first) and central.accepts(renewed)
    second = redeem(parse_token(done.stdout.strip()), tmp_path / "second")
    assert central.accepts(second) and not central.accepts(first) and not central.accepts(renewed)


def test_invite_replaces_a_running_server_that_cannot_read_its_invitations(central, tmp_path):
    central.invite("host1")
    (file,) = central.invitations.folder.glob("server-*")
    file.write_text(earlier := json.dumps([*json.loads(file.read_text())[:2], 0]))
    assert central.accepts(redeem(central.invite("host2"), tmp_path)) and file.read_text() != earlier


def test_token_for_a_hostname_yields_a_certificate_for_that_hosts_chassis_name(central, tmp_path):
    central.sbctl("chassis-add", "4f1c", "geneve", "192.0.2.2", "--", "set", "Chassis", "4f1c", "hostname=host2")
    token = central.invite("host2")
    with pytest.raises(ServiceError, match="the request is not for host2 or 4f1c"):
        redeem(token, tmp_path, "other")
    assert pki.name_in(Path(redeem(token, tmp_path, "4f1c").tls_files[1]).read_text()) == "4f1c"


def test_invite_warns_of_each_listener_without_tls_and_says_how_to_close_it(central):
    central.sbctl(
        "--id=@c",
        "create",
        "Connection",
        'target="ptcp:0:127.0.0.1"',
        "--",
        "add",
        "SB_Global",
        ".",
        "connections",
        "@c",
    )
    central.start_server("nb", "--db-nb-create-insecure-remote=yes", "--db-nb-addr=127.0.0.1", "--db-nb-port=0")
    northbound, southbound = (
        line for line in central.ctl("invite", "host1", *central.options).stderr.splitlines() if "Warning" in line
    )
    central.must("stop_nb_ovsdb")
    assert (
        "OVN_Northbound accepts anybody at ptcp:0:127.0.0.1" in northbound
        and "--db-nb-create-insecure-remote" in northbound
    )
    central.sbctl(*southbound.partition("run: ovn-sbctl ")[2].split())
    assert "Warning" not in central.ctl("invite", "host1", *central.options).stderr


def test_the_switch_database_is_reported_if_it_listens_without_tls(central):
    def warnings():
        return [
            line for line in central.ctl("invite", "host1", *central.options).stderr.splitlines() if "Warning" in line
        ]

    central.run("ovs-ctl", "--no-ovs-vswitchd", "--system-id=random", "start").check_returncode()
    try:
        central.run("ovs-vsctl", "--no-wait", "set-manager", "ptcp:0:127.0.0.1").check_returncode()
        (warning,) = warnings()
        assert "Open_vSwitch accepts anybody at ptcp:0:127.0.0.1" in warning
        central.run(*warning.partition("run: ")[2].split()).check_returncode()
        assert warnings() == []
    finally:
        central.run("ovs-ctl", "stop")


def test_replacing_the_hosts_ca_warns_that_all_hosts_need_invitations(central):
    assert "Warning" not in central.ctl("invite", "host1", *central.options).stderr
    (central.folder / "ovn/pki/switchca").rename(central.folder / "ovn/pki/switchca.old")
    assert "invite all hosts again" in central.ctl("invite", "host1", *central.options).stderr


def test_invitation_from_an_earlier_release_can_be_redeemed_after_a_database_restart(tmp_path):
    """The sample has the files that `invite host1` of 26.3.3 wrote, with a later expiry, and its token.

    Its keys are only for this test.
    """
    sample = json.loads(EARLIER.read_text())
    with running_central(tmp_path / "central", is_started=False) as central:
        for name, text in sample["files"].items():
            file = central.folder / "ovn" / name.replace("PORT", str(central.ports[1]))
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
        central.start_server("sb")
        central.must("stop_sb_ovsdb")
        assert not central.is_listening()
        central.start_server("sb")
        _, (_, certificate, _) = redeem(Token(*sample["token"])._replace(port=central.ports[1]), tmp_path / "host")
        openssl("verify", "-no_check_time", "-CAfile", str(central.folder / "ovn/pki/switchca/cacert.pem"), certificate)


BAD_COMMANDS = (
    "invite", "invite ../a", f"invite {'a' * 65}", "invite a b", "invite a --valid-for=0", "invite a --db-sb-addr=x",
    "invite a --db-sb-port=x",
    "invite a --invite-port=65536", "invite a --invite-remote=192.0.2.1", "list-invitations a",
    "list-invitations --all", "cancel-invitation", "cancel-invitation ../a", "cancel-invitation nobody", "remove-host",
    "remove-host a b", "remove-host *", "remove-host nobody", "remove-host host1 --dry-run", "list-certificates a",
    "renew-central a", "renew-central --valid-for=soon", "renew-central --invite-port=0",
    "renew-central --db-sb-addr=x", "renew-central --days=9", "renew-host", "renew-host a",
    "renew-host --invite-port=x", 'join --ovn-controller-system-id=a"b',
)  # fmt: skip


def test_invalid_command_line_prints_one_error_line_and_changes_nothing(central, tmp_path):
    central.invite("host1")
    before = central.files()
    for line in BAD_COMMANDS:
        for machine in (central, Central(tmp_path)):
            machine.refusal(*line.split())
    assert list(tmp_path.iterdir()) == [] and central.files() == before


def test_invitation_for_another_port_or_address_adds_a_listener(central, tmp_path):
    central.invite("host1")
    with running_central(tmp_path / "spare", is_started=False) as spare:
        first = central.ports[0]
        second = spare.ports[0]
        try:
            assert (
                redeem(central.invite("host2", f"--db-sb-port={second}"), tmp_path).remote == f"ssl:127.0.0.1:{second}"
            )
            central.must("cancel-invitation", "host1")
            eventually(lambda: not central.is_listening())
            central.invite("host3", "--db-sb-addr=127.0.0.2")
            targets = [f"pssl:{first}:127.0.0.1", f"pssl:{second}:127.0.0.1", f"pssl:{first}:127.0.0.2"]
            assert sorted(central.sbctl("--bare", "--columns=target", "list", "Connection").split()) == sorted(targets)
        finally:
            central.sbctl("del-connection")
    with socket.create_server(("127.0.0.1", 0)) as other:
        assert "choose another" in central.refusal(
            "invite", "host4", "--db-sb-addr=127.0.0.1", f"--db-sb-port={other.getsockname()[1]}"
        )


def test_invitation_that_cannot_use_its_port_changes_nothing(tmp_path):
    with running_central(tmp_path) as central, socket.create_server(("127.0.0.1", 0)) as other:
        for port, reason in ((other.getsockname()[1], "already in use"), (central.ports[0], "must differ")):
            assert reason in central.refusal("invite", "host1", *central.options, f"--invite-port={port}")
            assert central.sbctl("get-connection") == central.sbctl("get-ssl") == ""
            assert not list(tmp_path.rglob("*.pem"))


def test_invitation_warns_of_a_remote_on_this_node_at_which_the_database_does_not_listen(central):
    right = f"ssl:127.0.0.1:{central.ports[0]}"
    wrong = "ssl:127.0.0.1:1"
    relay = "ssl:127.0.0.2:1"
    done = central.ctl("invite", "host1", *central.options, f"--invite-remote={right},{wrong},{relay}")
    (warning,) = (line for line in done.stderr.splitlines() if line.startswith("Warning"))
    assert f"does not listen for hosts at {wrong}." in warning and right.replace("ssl:127.0.0.1", "pssl") in warning


def test_node_that_has_only_the_certificates_of_the_cas_refuses_to_invite(tmp_path):
    with running_central(tmp_path) as central:
        central.invite("host1")
        central.must("cancel-invitation", "host1")
        shutil.rmtree(central.folder / "ovn/pki/switchca/private")
        assert "run this on the central node that has invited the hosts" in central.refusal(
            "invite", "host2", *central.options
        )
        assert central.must("list-invitations") == ""
