"""Reads the certificate fields that pyovn needs, and the list of revoked host certificates.

The list is the file `CA-CERT.revoked` beside a CA's certificate. It revokes by name, because a CRL needs serial
numbers, and a CA may have no record of the certificates that it has signed. A line `NAME SECONDS [SERIAL...]` revokes
the certificates for NAME whose validity began at or before that Unix time, except those with the listed serial numbers.
Certificates that are signed later are valid.

A CA that has never revoked anything has no list. Once it has one, the file `CA-CERT.has-revocations` makes a missing
list an error.
"""

from __future__ import annotations

import os
import ssl
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from pyovn.core.tls_settings import revocation_marker


class Certificate(NamedTuple):
    """The name, serial number and validity period (in Unix time) of a certificate."""

    name: str
    """The common name, without the id that ovs-pki adds."""
    serial: str
    begins: int
    ends: int


def certificate_of(fields: Mapping[str, Any]) -> Certificate:
    """The certificate that `SSLSocket.getpeercert` describes."""
    begins, ends = (ssl.cert_time_to_seconds(fields[key]) for key in ("notBefore", "notAfter"))
    return Certificate(_common_name(fields).partition(" id:")[0], fields["serialNumber"], begins, ends)


def _common_name(fields: Mapping[str, Any]) -> str:
    return next((value for part in fields["subject"] for key, value in part if key == "commonName"), "")


def read_certificate(file: str | Path) -> Certificate:
    """The first certificate of a PEM file; `OSError` if there is none."""
    return certificate_of(_read_fields(file))


def read_common_name(file: str) -> str:
    """The whole common name of a PEM file's certificate, with any id."""
    return _common_name(_read_fields(file))


def read_host_name(file: str) -> str:
    """The DNS name of a PEM file's certificate that equals its common name, or else its first; empty if it has none."""
    fields = _read_fields(file)
    names: list[str] = [value for kind, value in fields.get("subjectAltName", ()) if kind == "DNS"]
    common_name = _common_name(fields)
    return common_name if common_name in names else next(iter(names), "")


def _read_fields(file: str | Path) -> Mapping[str, Any]:
    # Use a private function of `ssl`: the standard library has no other reader of certificate files, and `cryptography`
    # would add 12 MB to each daemon.
    module: Any = ssl
    try:
        fields: Mapping[str, Any] = module._ssl._test_decode_cert(str(file))
    except ssl.SSLError:
        raise OSError(f"{file}: no certificate can be read from this file") from None
    return fields


class Revocation(NamedTuple):
    """An entry of the revocation list: certificates whose validity began up to `until` are revoked, except the serial
    numbers in `kept`.
    """

    until: int
    kept: tuple[str, ...] = ()


def mark_revocations(file: str) -> None:
    """If a revocation list exists without its marker, as after an upgrade or on a relay, create the marker where that
    is permitted.
    """
    if os.path.exists(file):
        with suppress(OSError):
            open(revocation_marker(file), "x").close()


def read_revocations(file: str, *, is_required: bool = False) -> dict[str, Revocation]:
    """The entries of a revocation list by name; empty if there has never been one.

    Raises `ValueError` for a malformed line, and for a missing list that has a marker or `is_required`.
    """
    try:
        text = Path(file).read_text()
    except FileNotFoundError:
        if is_required or os.path.islink(file) or os.path.exists(revocation_marker(file)):
            advice = "restore it, or create an empty file to accept all revoked certificates again"
            raise ValueError(f"{file} is missing, although certificates have been revoked; {advice}") from None
        return {}
    return parse_revocations(text, file)


def parse_revocations(text: str, file: str) -> dict[str, Revocation]:
    """The entries in the text of a list; `file` names it in the `ValueError` for a malformed line."""
    lines = [line.split() for line in text.splitlines()]
    for number, words in enumerate(lines, 1):
        if words and not "".join(words[1:2]).isdecimal():
            raise ValueError(f"{file}:{number}: expected NAME SECONDS [SERIAL...]")
    return {name: Revocation(int(until), tuple(kept)) for name, until, *kept in filter(None, lines)}


def format_revocations(revocations: Mapping[str, Revocation]) -> str:
    return "".join(" ".join((name, str(until), *kept)) + "\n" for name, (until, kept) in sorted(revocations.items()))


def merged_revocations(first: Mapping[str, Revocation], second: Mapping[str, Revocation]) -> dict[str, Revocation]:
    """The later entry for each name in two lists. Entries of the same time keep the certificates that either keeps."""
    merged = dict(first)
    for name, entry in second.items():
        known = merged.setdefault(name, entry)
        if entry.until > known.until:
            merged[name] = entry
        elif entry.until == known.until and entry != known:
            merged[name] = Revocation(entry.until, tuple(sorted({*known.kept, *entry.kept})))
    return merged


def is_revoked(certificate: Certificate, revocations: Mapping[str, Revocation]) -> bool:
    """Whether a list revokes a certificate."""
    line = revocations.get(certificate.name)
    return line is not None and certificate.begins <= line.until and certificate.serial not in line.kept
