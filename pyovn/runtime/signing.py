"""Makes keys, certificate requests and certificates, as PEM texts, with the library `cryptography`.

That library loads slowly, and the tools' installations lack it. So import this module only in the function that needs
it. Every function raises `ValueError` for a text that it cannot use.
"""

from __future__ import annotations

import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any, cast

from pyovn.core.role import reach_packages

# `ovs-pki` and `ovn-ctl` start without libraries.
reach_packages()

from cryptography import x509  # noqa: E402
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm  # noqa: E402
from cryptography.hazmat.primitives import hashes, serialization  # noqa: E402
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, padding, rsa  # noqa: E402
from cryptography.x509.oid import NameOID  # noqa: E402

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.types import CertificateIssuerPrivateKeyTypes as _PrivateKey

ORGANIZATION = "Open vSwitch"
"""CAs that upstream's ovs-pki has created sign only requests with this organization."""

_PEM = serialization.Encoding.PEM
_SIGNS_CERTIFICATES = x509.KeyUsage(
    digital_signature=False,
    content_commitment=False,
    key_encipherment=False,
    data_encipherment=False,
    key_agreement=False,
    key_cert_sign=True,
    crl_sign=True,
    encipher_only=False,
    decipher_only=False,
)


def new_key(bits: int) -> str:
    key = rsa.generate_private_key(public_exponent=65537, key_size=bits)
    return key.private_bytes(_PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()).decode()


def new_request(key_text: str, unit: str, common_name: str, dns_name: str) -> str:
    key = _load_key(key_text)
    builder = x509.CertificateSigningRequestBuilder().subject_name(_name(unit, common_name))
    for extension in _alternative_names(dns_name):
        builder = builder.add_extension(extension, critical=False)
    return builder.sign(key, _hash_for(key)).public_bytes(_PEM).decode()


def new_authority(key_text: str, unit: str, common_name: str, days: int) -> str:
    """A CA's certificate, signed with its own key."""
    key = _load_key(key_text)
    name = _name(unit, common_name)
    builder = _builder(name, name, days).public_key(key.public_key())
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    builder = builder.add_extension(_SIGNS_CERTIFICATES, critical=True)
    builder = builder.add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    return _signed(builder, key)


def renewed_authority(certificate_text: str, key_text: str, days: int) -> str:
    """A CA's certificate with a new validity period. Each of the two verifies what the other has signed."""
    old, key = _load_authority(certificate_text, key_text)
    builder = _builder(old.subject, old.subject, days).public_key(key.public_key())
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    for extension in old.extensions:
        # The authority key identifier may name the old serial number.
        if not isinstance(extension.value, x509.BasicConstraints | x509.AuthorityKeyIdentifier):
            builder = builder.add_extension(extension.value, extension.critical)
    return _signed(builder, key)


def issued(request_text: str, dns_name: str, authority: tuple[str, str], days: int) -> str:
    """A certificate for a request, whose extensions are not copied. `authority` is a CA's certificate and key."""
    request = _load_request(request_text)
    issuer, key = _load_authority(*authority)
    builder = _member(request, issuer.subject, dns_name, days)
    for extension in issuer.extensions:
        if isinstance(extension.value, x509.SubjectKeyIdentifier):
            identifier = x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(extension.value)
            builder = builder.add_extension(identifier, critical=False)
    return _signed(builder, key)


def self_signed(request_text: str, dns_name: str, key_text: str, days: int) -> str:
    request = _load_request(request_text)
    key = _load_key(key_text)
    _require_same_key(request, key)
    return _signed(_member(request, request.subject, dns_name, days), key)


def request_to_renew(certificate_text: str, key_text: str) -> str:
    """A request with the subject of a certificate, for its key."""
    certificate = _load_certificate(certificate_text)
    key = _load_key(key_text)
    _require_same_key(certificate, key)
    builder = x509.CertificateSigningRequestBuilder().subject_name(certificate.subject)
    return builder.sign(key, _hash_for(key)).public_bytes(_PEM).decode()


def subject_of_request(text: str) -> list[tuple[str, str]]:
    """The attributes of a request's subject, such as `("CN", "host1")`."""
    return _attributes(_load_request(text).subject)


def subject_of_certificate(text: str) -> list[tuple[str, str]]:
    return _attributes(_load_certificate(text).subject)


def serial_of(certificate_text: str) -> str:
    """A certificate's serial number, as whole bytes in upper-case hexadecimal."""
    number = _load_certificate(certificate_text).serial_number
    return number.to_bytes((number.bit_length() + 7) // 8).hex().upper()


def der_of(certificate_text: str) -> bytes:
    return _load_certificate(certificate_text).public_bytes(serialization.Encoding.DER)


def is_issued_by(certificate_text: str, authority_text: str) -> bool:
    """Whether a CA has signed a certificate. The validity periods do not matter."""
    certificate = _load_certificate(certificate_text)
    authority = _load_certificate(authority_text)
    if certificate.issuer != authority.subject:
        return False
    # `Certificate.verify_directly_issued_by` does this since version 40, but Debian 12 has version 38.
    key: Any = authority.public_key()
    signed = certificate.signature, certificate.tbs_certificate_bytes
    try:
        algorithm = certificate.signature_hash_algorithm
        if isinstance(key, ed25519.Ed25519PublicKey | ed448.Ed448PublicKey):
            key.verify(*signed)
        elif algorithm and isinstance(key, rsa.RSAPublicKey):
            key.verify(*signed, padding.PKCS1v15(), algorithm)
        elif algorithm and isinstance(key, ec.EllipticCurvePublicKey):
            key.verify(*signed, ec.ECDSA(algorithm))
        elif algorithm:  # DSA, whose classes the library has deprecated.
            key.verify(*signed, algorithm)
        else:
            return False
    except InvalidSignature, UnsupportedAlgorithm:
        return False
    return True


def _name(unit: str, common_name: str) -> x509.Name:
    values = {
        NameOID.ORGANIZATION_NAME: ORGANIZATION,
        NameOID.ORGANIZATIONAL_UNIT_NAME: unit,
        NameOID.COMMON_NAME: common_name,
    }
    return x509.Name([x509.NameAttribute(oid, value) for oid, value in values.items()])


def _attributes(name: x509.Name) -> list[tuple[str, str]]:
    return [(attribute.rfc4514_attribute_name, str(attribute.value)) for attribute in name]


def _alternative_names(dns_name: str) -> Iterator[x509.SubjectAlternativeName]:
    # A certificate can hold a DNS name only in ASCII (RFC 5280, 4.2.1.6).
    if dns_name.isascii():
        yield x509.SubjectAlternativeName([x509.DNSName(dns_name)])


def _builder(subject: x509.Name, issuer: x509.Name, days: int) -> x509.CertificateBuilder:
    """A certificate with a new serial number, and a validity period that begins now."""
    now = datetime.now(UTC)
    builder = x509.CertificateBuilder().subject_name(subject).issuer_name(issuer).serial_number(uuid.uuid4().int)
    return builder.not_valid_before(now).not_valid_after(now + timedelta(days=days))


def _member(
    request: x509.CertificateSigningRequest, issuer: x509.Name, dns_name: str, days: int
) -> x509.CertificateBuilder:
    builder = _builder(request.subject, issuer, days).public_key(request.public_key())
    extensions: list[x509.ExtensionType] = [
        x509.BasicConstraints(ca=False, path_length=None),
        *_alternative_names(dns_name),
        x509.SubjectKeyIdentifier.from_public_key(request.public_key()),
    ]
    for extension in extensions:
        builder = builder.add_extension(extension, critical=False)
    return builder


def _signed(builder: x509.CertificateBuilder, key: _PrivateKey) -> str:
    return builder.sign(key, _hash_for(key)).public_bytes(_PEM).decode()


def _hash_for(key: _PrivateKey) -> hashes.SHA512 | None:
    return None if isinstance(key, ed25519.Ed25519PrivateKey | ed448.Ed448PrivateKey) else hashes.SHA512()


@contextmanager
def _reading(what: str) -> Iterator[None]:
    """Replace the library's errors, whose types vary and whose texts are about its parser."""
    try:
        yield
    except ValueError, TypeError, KeyError, UnsupportedAlgorithm, x509.InvalidVersion:
        raise ValueError(f"expected {what} in PEM format") from None


def _load_key(text: str) -> _PrivateKey:
    with _reading("a private key without a passphrase"):
        key = serialization.load_pem_private_key(text.encode(), password=None)
    if not hasattr(key, "sign"):
        raise ValueError("this kind of private key cannot sign")
    return cast("_PrivateKey", key)


def _load_certificate(text: str) -> x509.Certificate:
    with _reading("a certificate"):
        certificate = x509.load_pem_x509_certificate(text.encode())
        # The library parses these parts only when they are used.
        _ = certificate.subject, certificate.issuer, certificate.public_key()
    return certificate


def _load_request(text: str) -> x509.CertificateSigningRequest:
    with _reading("a certificate request"):
        request = x509.load_pem_x509_csr(text.encode())
        _ = request.subject, request.public_key()
        is_signed = request.is_signature_valid
    if not is_signed:
        raise ValueError("the signature of the certificate request is invalid")
    return request


def _load_authority(certificate_text: str, key_text: str) -> tuple[x509.Certificate, _PrivateKey]:
    certificate = _load_certificate(certificate_text)
    key = _load_key(key_text)
    _require_same_key(certificate, key)
    return certificate, key


def _require_same_key(holder: x509.Certificate | x509.CertificateSigningRequest, key: _PrivateKey) -> None:
    form = _PEM, serialization.PublicFormat.SubjectPublicKeyInfo
    if holder.public_key().public_bytes(*form) != key.public_key().public_bytes(*form):
        raise ValueError(f"the private key is not that of {holder.subject.rfc4514_string()}")
