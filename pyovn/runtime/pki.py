"""Certificate authorities for switches and controllers, in the file layout of upstream's ovs-pki.

`openssl` does the cryptography.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import time
import uuid
from collections.abc import Collection, Mapping
from pathlib import Path
from tempfile import NamedTemporaryFile, TemporaryDirectory

from pyovn.core.tls_settings import revocation_file
from pyovn.runtime.certificates import Certificate, is_revoked, read_certificate, read_revocations

AUTHORITIES = {"controller": "controllerca", "switch": "switchca"}
DAYS = "3650"
BITS = 2048
UNIT = "Open vSwitch certifier"

MAX_NAME = 64
"""The maximum length of a common name (RFC 5280, appendix A.1)."""

REQUEST = """\
[req]
prompt = no
utf8 = yes
distinguished_name = name
[name]
O = Open vSwitch
OU = {unit}
CN = {name}
[authority]
basicConstraints = critical, CA:true
keyUsage = critical, keyCertSign, cRLSign
subjectKeyIdentifier = hash
[request]
subjectAltName = @names
[member]
basicConstraints = CA:false
subjectAltName = @names
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid
[names]
DNS = {dns}
"""
"""The configuration of `openssl req`. The organization must be "Open vSwitch", because CAs created by upstream's
ovs-pki sign only such requests.
"""

SIGNING = f"""\
[ca]
default_ca = authority
[authority]
certificate = cacert.pem
private_key = private/cakey.pem
database = index.txt
new_certs_dir = newcerts
rand_serial = yes
unique_subject = no
default_days = {DAYS}
default_md = sha512
copy_extensions = copy
policy = subject
[subject]
organizationName = match
organizationalUnitName = optional
commonName = supplied
[usr_cert]
basicConstraints = CA:false
"""
"""A CA's `ca.cnf`. pyovn does not use it, but upstream's ovs-pki needs it to sign with this CA."""


class PkiError(Exception):
    """An error, with its message for the user."""


def openssl(*words: str, text: str = "") -> str:
    """Run openssl with `text` as its input; returns its output."""
    if shutil.which("openssl") is None:
        raise PkiError("openssl is missing (Debian: apt install openssl)")
    done = subprocess.run(
        ["openssl", *words], input=text, capture_output=True, text=True, errors="replace", check=False
    )
    if done.returncode:
        lines = done.stderr.strip().splitlines()
        reason = next((line for line in lines if "error" in line.lower()), "failed")
        raise PkiError(f"openssl {words[0]}: {reason}")
    return done.stdout


def _configuration(folder: str, unit: str, name: str, dns: str) -> str:
    file = Path(folder, "openssl.cnf")
    file.write_text(REQUEST.format(unit=unit, name=_quoted(name), dns=_quoted(dns)))
    return str(file)


def _quoted(text: str) -> str:
    """Quote a value so that openssl's configuration parser takes it literally."""
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'


def _subject_of(name: str) -> str:
    """The certificate's subject name: the last component of the path `name`."""
    subject = Path(name).name
    if not 0 < len(subject) <= MAX_NAME or not subject.isprintable():
        raise PkiError(f"{subject!r}: a certificate's name has 1 to {MAX_NAME} printable characters")
    return subject


def _free(*files: Path, force: bool) -> None:
    """Raise if any of these files exists, unless `force` is set."""
    for file in files:
        if file.exists() and not force:
            raise PkiError(f"{file} already exists and --force not supplied")


def _new_key(file: Path, bits: int) -> None:
    """Make a private key that only its owner can read, also while it is written."""
    file.unlink(missing_ok=True)
    before = os.umask(0o077)
    try:
        openssl("genrsa", "-out", str(file), str(bits))
        file.chmod(0o600)
    finally:
        os.umask(before)


def make_authorities(pki: Path, bits: int, *, force: bool) -> None:
    """Make both authorities, one for switches' certificates and one for controllers'."""
    if pki.exists() and not force:
        raise PkiError(f"{pki} already exists and --force not specified")
    for kind in AUTHORITIES:
        make_authority(pki, kind, bits)


def make_authority(pki: Path, kind: str, bits: int) -> None:
    """Create the CA for switches or controllers.

    Its certificate is written last, so its presence means that the CA is complete.
    """
    authority = AUTHORITIES[kind]
    private = pki / authority / "private"
    private.mkdir(parents=True, exist_ok=True)
    private.chmod(0o700)
    _new_key(private / "cakey.pem", bits)
    (pki / authority / "newcerts").mkdir(exist_ok=True)
    (pki / authority / "index.txt").write_text("")
    (pki / authority / "ca.cnf").write_text(SIGNING)
    with TemporaryDirectory() as folder:
        name = f"OVS {authority} CA Certificate ({time.strftime('%Y %b %d %H:%M:%S')})"
        configuration = _configuration(folder, authority, name, "none")
        certificate = openssl(
            "req",
            "-x509",
            "-new",
            "-config",
            configuration,
            "-extensions",
            "authority",
            "-sha512",
            "-days",
            DAYS,
            "-key",
            str(private / "cakey.pem"),
        )
    write(pki / authority / "cacert.pem", certificate, is_private=False)


def request(name: str, bits: int, *, force: bool, is_unique: bool) -> None:
    """Create a private key and a certificate request.

    A random id is appended to the common name, unless `is_unique` or the name is too long.
    """
    key = Path(f"{name}-privkey.pem")
    wanted = Path(f"{name}-req.pem")
    _free(key, wanted, force=force)
    subject = _subject_of(name)
    with_id = f"{subject} id:{uuid.uuid4()}"
    common = subject if is_unique or len(with_id) > MAX_NAME else with_id
    _new_key(key, bits)
    wanted.write_text(request_for(key, subject, common))


def request_for(key: Path, subject: str, common: str = "") -> str:
    """The PEM text of a certificate request for an existing key."""
    with TemporaryDirectory() as folder:
        configuration = _configuration(folder, UNIT, common or subject, subject)
        return openssl("req", "-new", "-config", configuration, "-reqexts", "request", "-key", str(key))


def authority_of(pki: Path, kind: str) -> Path:
    """The directory of the CA for switches or controllers."""
    if kind not in AUTHORITIES:
        raise PkiError("type argument must be 'switch' or 'controller'")
    folder = pki / AUTHORITIES[kind]
    if not (folder / "cacert.pem").exists():
        raise PkiError(f"{pki} does not exist (need to run 'init' or use '--dir'?)")
    return folder


def sign(name: str, pki: Path, kind: str, *, force: bool) -> None:
    """Sign NAME-req.pem with the CA of this kind, and write NAME-cert.pem."""
    authority = authority_of(pki, kind)
    wanted = Path(f"{name}-req.pem")
    certificate = Path(f"{name}-cert.pem")
    if not wanted.exists():
        raise PkiError(f"{wanted} does not exist")
    _free(certificate, force=force)
    certificate.write_text(_sign_request(wanted.read_text(), _subject_of(name), authority)[0])


def _fresh() -> tuple[str, ...]:
    """The options of `openssl x509` for a new serial number and a validity period that begins now."""
    return "-set_serial", f"0x{uuid.uuid4().hex}", "-sha512", "-days", DAYS


def _sign_request(wanted: str, dns: str, authority: Path) -> tuple[str, Certificate]:
    """Sign the text of a request, and record the result in `newcerts` and `index.txt`, as `openssl ca` does."""
    signer = "-CA", str(authority / "cacert.pem"), "-CAkey", str(authority / "private" / "cakey.pem")
    with TemporaryDirectory() as folder:
        extensions = "-extfile", _configuration(folder, "", "", dns), "-extensions", "member"
        text = openssl("x509", "-req", *signer, *extensions, *_fresh(), text=wanted)
    output = openssl("x509", "-noout", "-serial", "-subject", "-nameopt", "compat", text=text)
    serial, subject = (line.partition("=")[2] for line in output.splitlines())
    copy = authority / "newcerts" / f"{serial}.pem"
    copy.parent.mkdir(exist_ok=True)
    write(copy, text, is_private=False)
    certificate = read_certificate(copy)
    with (authority / "index.txt").open("a") as index:
        index.write(f"V\t{_index_time(certificate.ends)}\t\t{serial}\tunknown\t{subject}\n")
    return text, certificate


def _index_time(seconds: float) -> str:
    when = time.gmtime(seconds)
    return time.strftime(f"{'%y' if when.tm_year < 2050 else '%Y'}%m%d%H%M%SZ", when)


def record_revoked(authority: Path, serials: Collection[str]) -> None:
    """Mark certificates as revoked in a CA's `index.txt`, from which `openssl ca -gencrl` makes a CRL."""
    index = authority / "index.txt"
    if not index.exists():
        return
    entries = [line.split("\t") for line in index.read_text().splitlines()]
    for fields in entries:
        if len(fields) > 3 and fields[0] == "V" and fields[3] in serials:
            fields[0], fields[2] = "R", _index_time(time.time())
    write(index, "".join("\t".join(fields) + "\n" for fields in entries), is_private=False)


def requested_name(wanted: str) -> str:
    """The host name in a PEM certificate request; empty unless its subject has exactly the form that `request_for`
    produces.
    """
    subject = openssl("req", "-noout", "-subject", "-nameopt", "RFC2253", text=wanted).strip()
    found = re.fullmatch(rf"subject=CN=([\w.-]+),OU={UNIT},O=Open vSwitch", subject)
    return found[1] if found else ""


def certify(wanted: str, host: str, pki: Path) -> tuple[str, Certificate]:
    """Sign a host's PEM request with the switch CA.

    The request must be for exactly `host`; its extensions are not copied.
    """
    if not host or requested_name(wanted) != host:
        raise PkiError(f"the request is not for {host}")
    return _sign_request(wanted, host, authority_of(pki, "switch"))


def renewed(certificate: str, key: str, pki: Path, kind: str) -> str:
    """Issue a new certificate with the same name and key as the one in the file `certificate`.

    Its validity begins now.
    """
    wanted = openssl("x509", "-x509toreq", "-in", certificate, "-signkey", key)
    return _sign_request(wanted, read_certificate(certificate).name, authority_of(pki, kind))[0]


def renewed_authority(pki: Path, kind: str) -> str:
    """Like `renewed`, for an authority's own certificate."""
    authority = authority_of(pki, kind)
    return openssl(
        "x509", "-in", str(authority / "cacert.pem"), "-signkey", str(authority / "private" / "cakey.pem"), *_fresh()
    )


def write(file: Path, text: str, *, is_private: bool) -> None:
    """Replace a file atomically and durably.

    A private file is readable only by its owner, even while it is being written.
    """
    write_all({file: text}, private=file if is_private else None)


def write_all(texts: Mapping[Path, str], *, private: Path | None = None, owner: tuple[int, int] = (-1, -1)) -> None:
    """Like `write`, for several files, none of which is replaced until all have been written.

    `owner` has the user and group ids for the `private` one.
    """
    written: dict[Path, Path] = {}
    try:
        for file, text in texts.items():
            with NamedTemporaryFile("w", encoding="utf-8", dir=file.parent, prefix=".", delete=False) as new:
                written[file] = Path(new.name)
                new.write(text)
                new.flush()
                os.fchmod(new.fileno(), 0o600 if file == private else 0o644)
                os.fchown(new.fileno(), *(owner if file == private else (-1, -1)))
                os.fsync(new.fileno())
        for file, temporary in written.items():
            temporary.replace(file)
    except OSError as error:
        raise OSError(error.errno, error.strerror, str(file)) from None
    finally:
        for temporary in written.values():
            temporary.unlink(missing_ok=True)
    for parent in {file.parent for file in texts}:
        folder = os.open(parent, os.O_RDONLY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)


def self_sign(name: str, *, force: bool) -> None:
    """Sign a request with its own key."""
    certificate = Path(f"{name}-cert.pem")
    _free(certificate, force=force)
    with TemporaryDirectory() as folder:
        openssl(
            "x509",
            "-req",
            "-in",
            f"{name}-req.pem",
            "-signkey",
            f"{name}-privkey.pem",
            "-sha512",
            "-days",
            DAYS,
            "-extfile",
            _configuration(folder, "", "", _subject_of(name)),
            "-extensions",
            "member",
            "-out",
            str(certificate),
        )


def verify(name: str, pki: Path, kind: str) -> str:
    """Check that a certificate comes from an authority, and has not been revoked."""
    ca_cert = authority_of(pki, kind) / "cacert.pem"
    file = f"{name}-cert.pem"
    output = openssl("verify", "-CAfile", str(ca_cert), file)
    try:
        revocations = read_revocations(revocation_file(str(ca_cert)))
    except ValueError as error:
        raise PkiError(str(error)) from None
    if is_revoked(certificate := read_certificate(file), revocations):
        raise PkiError(f"{file}: the certificate of {certificate.name} has been revoked")
    return output


def name_in(certificate: str) -> str:
    """The host name of a PEM certificate: the DNS name that equals its common name, or else its first DNS name; empty
    if it has no DNS names.
    """
    output = openssl(
        "x509", "-noout", "-subject", "-nameopt", "sep_multiline", "-ext", "subjectAltName", text=certificate
    )
    names: list[str] = re.findall(r"DNS:([^,\n]+)", output)
    return next((name for name in names if f" CN={name}\n" in output), "".join(names[:1]))


def fingerprint(file: str) -> str:
    """The SHA-1 fingerprint of a certificate, or of any other file."""
    try:
        text = Path(file).read_text()
    except OSError as error:
        raise PkiError(f"{file}: {error.strerror}") from None
    if "-BEGIN CERTIFICATE-" in text:
        found = (
            openssl("x509", "-noout", "-in", file, "-fingerprint", "-sha1").partition("=")[2].strip().replace(":", "")
        )
    else:
        found = openssl("dgst", "-sha1", "-r", file).split()[0]
    return f"{file}\t{time.ctime(os.path.getmtime(file))}\n\tfingerprint {found}\n"
