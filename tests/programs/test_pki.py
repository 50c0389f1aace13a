"""ovs-pki: certificates are signed by the right CA, and private keys are readable only by their owner."""

import io
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from pyovn.programs.ovs_pki import run
from pyovn.runtime import pki
from tests.runtime.certificates import openssl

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


@pytest.mark.parametrize("key", ["rsa:2048", "ec -pkeyopt ec_paramgen_curve:P-256", "ed25519"])
def test_ca_that_openssl_has_made_signs_and_is_renewed(key, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("pki/switchca/private").mkdir(parents=True)
    ca_cert = "pki/switchca/cacert.pem"
    files = f"-keyout pki/switchca/private/cakey.pem -out {ca_cert}"
    names_serial = "-addext authorityKeyIdentifier=keyid:always,issuer:always"
    openssl(*f"req -x509 -newkey {key} -nodes -text -subj /C=US/CN=old {files} {names_serial}".split())
    assert run(["-d", "pki", "req+sign", "before"]) == 0
    Path("renewed.pem").write_text(pki.renewed_authority(Path("pki"), "switch"))
    shutil.copy(ca_cert, "old.pem")
    shutil.copy("renewed.pem", ca_cert)
    assert run(["-d", "pki", "req+sign", "büro"]) == 0
    for name in ("before", "büro"):
        assert run(["-d", "pki", "verify", name]) == 0
        for trusted in ("old.pem", "renewed.pem"):
            openssl("verify", "-CAfile", trusted, f"{name}-cert.pem")


@pytest.mark.reference
def test_upstream_and_pyovn_sign_each_others_requests_with_each_others_cas(tmp_path, monkeypatch, capsys):
    def upstream(*words):
        program = f"{os.environ['PYOVN_REFERENCE']}/bin/ovs-pki"
        return subprocess.check_output([program, f"--log={tmp_path}/log", *words], text=True)

    def ours(*words):
        assert run(words) == 0
        return capsys.readouterr().out

    monkeypatch.chdir(tmp_path)
    for number, (maker, other) in enumerate([(upstream, ours), (ours, upstream)]):
        folder = f"--dir={tmp_path}/pki{number}"
        maker(folder, "init")
        maker("req", f"a{number}")
        other(folder, "--batch", "sign", f"a{number}")
        maker(folder, "req+sign", f"b{number}")
        for name in (f"a{number}", f"b{number}"):
            assert upstream(folder, "verify", name) == ours(folder, "verify", name) == f"{name}-cert.pem: OK\n"
            for file in (f"{name}-cert.pem", f"{name}-req.pem"):
                assert upstream("fingerprint", file).split()[-1] == ours("fingerprint", file).split()[-1]


def test_unusable_files_get_one_line(authorities, tmp_path, monkeypatch, capsys):
    def refusal(*words):
        capsys.readouterr()
        assert run(["-d", "pki", "--batch", "--force", *words]) == 1
        (line,) = capsys.readouterr().err.splitlines()
        return line

    monkeypatch.chdir(tmp_path)
    shutil.copytree(authorities, "pki")
    assert run(["-d", "pki", "req+sign", "a"]) == 0
    for file in ("b-req.pem", "b-cert.pem"):
        Path(file).write_bytes(b"\xff-----BEGIN CERTIFICATE-----\n")
    assert "expected a certificate" in refusal("sign", "b")
    assert "expected a certificate" in refusal("verify", "b")

    # The CA has the right name, but another key.
    subject = openssl("x509", "-in", "pki/switchca/cacert.pem", "-noout", "-subject", "-nameopt", "compat")
    twin = "req -x509 -newkey rsa:2048 -nodes -keyout twin.key -out pki/switchca/cacert.pem -subj"
    openssl(*twin.split(), subject.strip().removeprefix("subject="))
    assert "was not signed by" in refusal("verify", "a")
    assert "the private key is not that of" in refusal("sign", "a")

    shutil.copy(authorities / "switchca/cacert.pem", "pki/switchca")
    monkeypatch.setattr("time.time", lambda: 2.0**32)
    assert "has expired" in refusal("verify", "a")


def test_no_program_imports_cryptography_at_its_start():
    programs = sorted(path.stem for path in Path(pki.__file__).parents[1].glob("programs/*.py"))
    imports = "; ".join(f"import pyovn.programs.{name}" for name in programs if not name.startswith("_"))
    code = f"import sys; {imports}; assert 'cryptography' not in sys.modules"
    subprocess.run([sys.executable, "-c", code], check=True)
