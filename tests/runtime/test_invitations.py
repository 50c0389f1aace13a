"""`ovn-ctl invite` with a real southbound server on loopback: a token works once, for its name, until it expires, and only there."""

import shutil
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from pyovn.programs import ovn_ctl
from pyovn.programs.services.commands import ServiceError
from pyovn.programs.services.invitation import Application, Refusal, format_token, parse_token
from pyovn.programs.services.invitation_server import Invitations
from pyovn.programs.services.join import apply, redeem
from pyovn.runtime import pki
from tests.runtime.processes import Place
from tests.waiting import eventually

pytestmark = pytest.mark.skipif(not shutil.which("openssl"), reason="there is no openssl")


class Central(Place):
    @property
    def env(self):
        return {**super().env, "OVN_SYSCONFDIR": str(self.folder), "OVS_SYSCONFDIR": str(self.folder)}

    @property
    def invitations(self):
        return Invitations(self.folder / "ovn/pki")

    def ctl(self, *words):
        return self.program([sys.executable, "-m", "pyovn.programs.ovn_ctl", *words])

    def invite(self, host, *options):
        ports = f"--db-sb-port={self.ports[0]}", f"--invite-port={self.ports[1]}"
        done = self.ctl("invite", host, "--db-sb-addr=127.0.0.1", *ports, *options)
        assert done.returncode == 0, done.stderr
        return parse_token(done.stdout.strip())

    def is_listening(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.ports[1])) == 0

    def files(self):
        return {path: path.read_bytes() for path in (self.folder / "ovn").rglob("*") if path.is_file()}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    made = Central(tmp_path_factory.mktemp("central"))
    # A socket that is bound but does not listen keeps its port from others, and yet lets a server with SO_REUSEADDR have it.
    with socket.socket() as first, socket.socket() as second:
        for holder in (first, second):
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            holder.bind(("127.0.0.1", 0))
        made.ports = first.getsockname()[1], second.getsockname()[1]
        try:
            assert made.ctl("start_sb_ovsdb", "--no-monitor").returncode == 0
            yield made
        finally:
            made.ctl("stop_sb_ovsdb")


@pytest.fixture
def central(server):
    yield server
    for file in server.invitations.folder.glob("*.json"):
        file.unlink(missing_ok=True)
    eventually(lambda: not server.is_listening())


def request_for(folder, name):
    pki.request(f"{folder}/{name}", pki.BITS, force=True, is_unique=True)
    return Path(folder, f"{name}-req.pem").read_text()


def test_a_host_gets_tls_and_may_write_only_its_own_rows(central, tmp_path):
    token = central.invite("host1")
    remote, (key, certificate, authority) = redeem(token, tmp_path)
    assert pki.name_in(Path(certificate).read_text()) == "host1" and Path(key).stat().st_mode & 0o777 == 0o600
    assert not any(Path(key).read_bytes() in content for content in central.files().values())
    client = f"--db={remote}", f"--private-key={key}", f"--certificate={certificate}", f"--ca-cert={authority}"
    assert central.run("ovn-sbctl", *client, "list", "SB_Global").returncode == 0
    assert "permission error" in central.run("ovn-sbctl", *client, "set", "SB_Global", ".", "nb_cfg=7").stderr
    eventually(lambda: not central.is_listening())
    with pytest.raises(ServiceError, match="has been used, or has expired"):
        redeem(token, tmp_path / "again")


def test_of_many_that_try_at_once_one_gets_the_certificate(central, tmp_path):
    token, other, request = central.invite("host1"), central.invite("host2"), request_for(tmp_path, "host1")
    with ThreadPoolExecutor(6) as pool:
        tries = [pool.submit(apply, token, request) for _ in range(6)]
    assert sorted(str(each.exception()) for each in tries) == ["None", *["the invitation is unknown, has been used, or has expired"] * 5]
    assert pki.name_in(apply(other, request_for(tmp_path, "host2")).certificate) == "host2"


def test_a_wrong_token_or_request_changes_nothing(central, tmp_path):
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
        done = host.ctl("join", text)
        assert (done.returncode, done.stderr.count("\n")) == (1, 1) and reason in done.stderr
    with pytest.raises(ServiceError, match="openssl req"):
        apply(token, "no request")
    with socket.create_connection((token.address, token.port)) as stranger:
        stranger.sendall(b"GET / HTTP/1.0\r\n\r\n")
        assert list(tmp_path.iterdir()) == [] and central.files() == before
        assert redeem(token, tmp_path).remote == f"ssl:127.0.0.1:{central.ports[0]}"


def test_an_invitation_expires(central, tmp_path, monkeypatch):
    token, later = central.invite("host1", "--valid-for=600"), time.time() + 601
    monkeypatch.setattr(time, "time", lambda: later)
    assert isinstance(central.invitations.answer(Application(token.secret, request_for(tmp_path, "host1"))), Refusal)
    assert not central.invitations.expire()
    monkeypatch.undo()
    eventually(lambda: not central.is_listening())


@pytest.mark.parametrize("words", [[], ["a b"], ["../a"], ["a" * 65], ["a", "--valid-for=0"], ["a", "--db-sb-addr=x"]])
def test_a_wrong_command_line_makes_nothing(words, tmp_path, capsys):
    assert ovn_ctl.run(["invite", *words], Central(tmp_path).env) == 1
    assert list(tmp_path.iterdir()) == [] and capsys.readouterr().err.count("\n") == 1
