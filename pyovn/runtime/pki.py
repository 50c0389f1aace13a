"""Certificate authorities for switches and controllers, in the file layout of upstream's ovs-pki.

`signing.py` does the cryptography. Each function imports it when it runs, so that commands that make no certificate
start quickly.
"""

from __future__ import annotations

import hashlib
import os
import re
import time
import uuid
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path

from pyovn.core.tls_settings import revocation_file
from pyovn.runtime.certificates import Certificate, is_revoked, read_certificate, read_revocations
from pyovn.runtime.io.whole_files import write_whole

AUTHORITIES = {"controller": "controllerca", "switch": "switchca"}
DAYS = 3650
BITS = 2048
UNIT = "Open vSwitch certifier"

MAX_NAME = 64
"""The maximum length of a common name (RFC 5280, appendix A.1)."""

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


@contextmanager
def _about(what: object) -> Iterator[None]:
    """Turn an error of `signing` into a `PkiError` that names a file or an action."""
    try:
        yield
    except ValueError as error:
        raise PkiError(f"{what}: {error}") from None


def _read(file: str | Path) -> str:
    """The text of a PEM file, which may have any other text around its blocks."""
    return Path(file).read_text(errors="replace")


def _subject_of(name: str) -> str:
    """The certificate's subject name: the last component of the path `name`."""
    subject = Path(name).name
    if not 0 < len(subject.encode(errors="replace")) <= MAX_NAME or not subject.isprintable():
        raise PkiError(f"{subject!r}: a certificate's name has 1 to {MAX_NAME} printable characters")
    return subject


def _free(*files: Path, force: bool) -> None:
    """Raise if any of these files exists, unless `force` is set."""
    for file in files:
        if file.exists() and not force:
            raise PkiError(f"{file} already exists and --force not supplied")


def new_key(file: Path, bits: int) -> None:
    from pyovn.runtime import signing

    with _about(file):
        write_whole(file, signing.new_key(bits), is_private=True)


def make_authorities(pki: Path, bits: int, *, force: bool) -> None:
    """Make both authorities, one for switches' certificates and one for controllers'."""
    if pki.exists() and not force:
        raise PkiError(f"{pki} already exists and --force not specified")
    for kind in AUTHORITIES:
        make_authority(pki, kind, bits)


def make_layout(pki: Path, kind: str) -> None:
    """Create the directories and files of a CA, apart from its key and certificate."""
    authority = pki / AUTHORITIES[kind]
    (authority / "private").mkdir(parents=True, exist_ok=True)
    (authority / "private").chmod(0o700)
    (authority / "newcerts").mkdir(exist_ok=True)
    (authority / "index.txt").touch()
    (authority / "ca.cnf").write_text(SIGNING)


def make_authority(pki: Path, kind: str, bits: int) -> None:
    """Create the CA for switches or controllers.

    Its certificate is written last, so its presence means that the CA is complete.
    """
    from pyovn.runtime import signing

    authority = AUTHORITIES[kind]
    private = pki / authority / "private"
    make_layout(pki, kind)
    new_key(private / "cakey.pem", bits)
    (pki / authority / "index.txt").write_text("")
    name = f"OVS {authority} CA Certificate ({time.strftime('%Y %b %d %H:%M:%S')})"
    certificate = signing.new_authority(_read(private / "cakey.pem"), authority, name, DAYS)
    write_whole(pki / authority / "cacert.pem", certificate, is_private=False)


def request(name: str, bits: int, *, force: bool, is_unique: bool) -> None:
    """Create a private key and a certificate request.

    A random id is appended to the common name, unless `is_unique` or the name is too long.
    """
    key = Path(f"{name}-privkey.pem")
    wanted = Path(f"{name}-req.pem")
    _free(key, wanted, force=force)
    subject = _subject_of(name)
    with_id = f"{subject} id:{uuid.uuid4()}"
    common = subject if is_unique or len(with_id.encode()) > MAX_NAME else with_id
    new_key(key, bits)
    wanted.write_text(request_for(key, subject, common))


def request_for(key: Path, subject: str, common: str = "") -> str:
    """The PEM text of a certificate request for an existing key."""
    from pyovn.runtime import signing

    with _about(key):
        return signing.new_request(_read(key), UNIT, common or subject, subject)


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
    certificate.write_text(_sign_request(_read(wanted), _subject_of(name), authority)[0])


def _certificate_and_key(authority: Path) -> tuple[str, str]:
    return _read(authority / "cacert.pem"), _read(authority / "private" / "cakey.pem")


def _sign_request(wanted: str, dns: str, authority: Path) -> tuple[str, Certificate]:
    """Sign the text of a request, and record the result in `newcerts` and `index.txt`, as `openssl ca` does."""
    from pyovn.runtime import signing

    with _about(f"{authority} cannot sign"):
        text = signing.issued(wanted, dns, _certificate_and_key(authority), DAYS)
    copy = authority / "newcerts" / f"{signing.serial_of(text)}.pem"
    copy.parent.mkdir(exist_ok=True)
    write_whole(copy, text, is_private=False)
    certificate = read_certificate(copy)
    subject = "".join(f"/{key}={value}" for key, value in signing.subject_of_certificate(text))
    one_field = subject.encode("unicode_escape").decode()
    with (authority / "index.txt").open("a") as index:
        index.write(f"V\t{_index_time(certificate.ends)}\t\t{certificate.serial}\tunknown\t{one_field}\n")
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
    write_whole(index, "".join("\t".join(fields) + "\n" for fields in entries), is_private=False)


def requested_name(wanted: str) -> str:
    """The host name in a PEM certificate request; empty unless its subject has exactly the form that `request_for`
    produces.
    """
    from pyovn.runtime import signing

    with _about("the request is invalid"):
        subject = signing.subject_of_request(wanted)
    name = dict(subject).get("CN", "")
    is_usual = subject == [("O", signing.ORGANIZATION), ("OU", UNIT), ("CN", name)]
    return name if is_usual and re.fullmatch(r"[\w.-]+", name, re.ASCII) else ""


def certify(wanted: str, host: str, pki: Path, kind: str = "switch") -> tuple[str, Certificate]:
    """Sign a machine's PEM request with the CA of this kind.

    The request must be for exactly `host`; its extensions are not copied.
    """
    if not host or requested_name(wanted) != host:
        raise PkiError(f"the request is not for {host}")
    return _sign_request(wanted, host, authority_of(pki, kind))


def certify_alone(wanted: str, name: str) -> tuple[str, str]:
    """Sign a PEM request with a new CA, whose key is then discarded. Returns the certificate and that of the CA."""
    from pyovn.runtime import signing

    key = signing.new_key(BITS)
    # OpenSSL finds a CA by its subject, so make that unique.
    authority = signing.new_authority(key, uuid.uuid4().hex, name, DAYS)
    with _about("the request is invalid"):
        return signing.issued(wanted, name, (authority, key), DAYS), authority


def renewed(certificate: str, key: str, pki: Path, kind: str) -> str:
    """Issue a new certificate with the same name and key as the one in the file `certificate`.

    Its validity begins now.
    """
    from pyovn.runtime import signing

    with _about(certificate):
        wanted = signing.request_to_renew(_read(certificate), _read(key))
    return _sign_request(wanted, read_certificate(certificate).name, authority_of(pki, kind))[0]


def renewed_authority(pki: Path, kind: str) -> str:
    """Like `renewed`, for an authority's own certificate."""
    from pyovn.runtime import signing

    authority = authority_of(pki, kind)
    with _about(authority):
        return signing.renewed_authority(*_certificate_and_key(authority), DAYS)


def self_sign(name: str, *, force: bool) -> None:
    """Sign a request with its own key."""
    from pyovn.runtime import signing

    certificate = Path(f"{name}-cert.pem")
    _free(certificate, force=force)
    with _about(name):
        text = signing.self_signed(_read(f"{name}-req.pem"), _subject_of(name), _read(f"{name}-privkey.pem"), DAYS)
    certificate.write_text(text)


def is_issued_by(certificate: str, ca_cert: Path) -> bool:
    """Whether a CA has signed the certificate in a file, even if either has expired."""
    from pyovn.runtime import signing

    with _about(f"{certificate} or {ca_cert}"):
        return signing.is_issued_by(_read(certificate), _read(ca_cert))


def verify(name: str, pki: Path, kind: str) -> str:
    """Check that a certificate comes from an authority, is valid now, and has not been revoked."""
    ca_cert = authority_of(pki, kind) / "cacert.pem"
    file = f"{name}-cert.pem"
    if not is_issued_by(file, ca_cert):
        raise PkiError(f"{file}: the certificate was not signed by {ca_cert}")
    for each in (file, ca_cert):
        period = read_certificate(each)
        if time.time() < period.begins:
            raise PkiError(f"{each}: the certificate is not yet valid")
        if time.time() > period.ends:
            raise PkiError(f"{each}: the certificate has expired")
    try:
        revocations = read_revocations(revocation_file(str(ca_cert)))
    except ValueError as error:
        raise PkiError(str(error)) from None
    if is_revoked(certificate := read_certificate(file), revocations):
        raise PkiError(f"{file}: the certificate of {certificate.name} has been revoked")
    return f"{file}: OK\n"


def name_in(certificate: str) -> str:
    """The common name in the PEM text of a certificate."""
    from pyovn.runtime import signing

    return dict(signing.subject_of_certificate(certificate)).get("CN", "")


def serial_in(certificate: str) -> str:
    """The serial number in the PEM text of a certificate."""
    from pyovn.runtime import signing

    return signing.serial_of(certificate)


def der_of(file: str) -> bytes:
    """The first certificate of a PEM file, in the form that TLS sends."""
    from pyovn.runtime import signing

    with _about(file):
        return signing.der_of(_read(file))


def fingerprint(file: str) -> str:
    """The SHA-1 fingerprint of a certificate, or of any other file. As in upstream, only the former is in capitals."""
    try:
        data = Path(file).read_bytes()
    except OSError as error:
        raise PkiError(f"{file}: {error.strerror}") from None
    if b"-BEGIN CERTIFICATE-" in data:
        digest = hashlib.sha1(der_of(file)).hexdigest().upper()
    else:
        digest = hashlib.sha1(data).hexdigest()
    return f"{file}\t{time.ctime(os.path.getmtime(file))}\n\tfingerprint {digest}\n"
