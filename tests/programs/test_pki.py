"""ovs-pki: certificates are signed by the right CA, and private keys are readable only by their owner."""

import io
import shutil

import pytest

from pyovn.programs.ovs_pki import run
from pyovn.runtime.pki import openssl

pytestmark = pytest.mark.skipif(not shutil.which("openssl"), reason="there is no openssl")


@pytest.mark.long
def test_certificate_verifies_only_against_the_ca_that_signed_it(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert run(["-d", "pki", "init"]) == 0
    assert run(["--dir=pki", "req+sign", "host1"]) == 0
    assert run(["-d", "pki", "verify", "host1"]) == 0
    assert "host1-cert.pem: OK" in capsys.readouterr().out
    assert run(["-d", "pki", "verify", "host1", "controller"]) == 1
    keys = [*tmp_path.rglob("*-privkey.pem"), *tmp_path.rglob("cakey.pem")]
    assert [key.stat().st_mode & 0o777 for key in keys] == [0o600] * 3
    # Existing keys and CAs are not overwritten.
    before = (tmp_path / "host1-privkey.pem").read_bytes()
    assert run(["-d", "pki", "req+sign", "host1"]) == 1
    assert run(["-d", "pki", "init"]) == 1
    assert (tmp_path / "host1-privkey.pem").read_bytes() == before


def test_invalid_command_lines_create_no_files(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    for words in (["-d", "pki", "-B", "1024", "init"], ["-d", "pki", "sign", "x"], ["foo"], [], ["-d", "pki", "req"]):
        assert run(words) == 1
    for words in (["req", "x" * 65], ["req", "a\nb"], ["-d", "pki", "req+sign", "x"]):
        assert run(words) == 1
    assert list(tmp_path.iterdir()) == []
    assert "at least 2048" in capsys.readouterr().err


@pytest.fixture(scope="module")
def authorities(tmp_path_factory):
    folder = tmp_path_factory.mktemp("authorities") / "pki"
    assert run(["-d", str(folder), "init"]) == 0
    return folder


def described(name):
    return openssl("x509", "-in", f"{name}-cert.pem", "-noout", "-text", "-nameopt", "sep_multiline")


@pytest.mark.parametrize("name", ["compute-017.rack4.example.org", 'a long name with $HOME, # and "quotes"'])
def test_certificate_name_with_special_characters_is_used_verbatim(name, authorities, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert run(["-d", str(authorities), "req+sign", name]) == 0
    assert f"CN={name}\n" in described(name) and f"DNS:{name}\n" in described(name)


def test_request_can_be_self_signed_or_signed_by_openssl_ca_with_the_generated_ca_cnf(
    authorities, tmp_path, monkeypatch, capsys
):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("sys.stdin", io.StringIO())
    assert run(["-u", "req", "host1"]) == 0
    assert run(["-d", str(authorities), "sign", "host1"]) == 1 and "Match failure" in capsys.readouterr().err
    assert run(["self-sign", "host1"]) == 0
    assert "Version: 3" in described("host1") and "DNS:host1\n" in described("host1")
    monkeypatch.chdir(authorities / "switchca")
    assert "DNS:host1\n" in openssl(
        "ca", "-config", "ca.cnf", "-extensions", "usr_cert", "-batch", "-in", f"{tmp_path}/host1-req.pem"
    )
