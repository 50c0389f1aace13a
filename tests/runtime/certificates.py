"""Makes and checks certificates with the program `openssl`."""

from __future__ import annotations

import subprocess
from pathlib import Path

from pyovn.core.tls_settings import TlsSettings


def openssl(*words):
    """Run the program `openssl`, which checks pyovn's certificates independently; returns its output."""
    return subprocess.run(["openssl", *words], capture_output=True, text=True, check=True).stdout


def certify(folder: Path, name: str) -> TlsSettings:
    """Create a key and a self-signed certificate, which is also its own CA."""
    subject = ["-subj", f"/CN={name}", "-days", "2", "-keyout", f"{name}-key.pem", "-out", f"{name}.pem"]
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *subject],
        cwd=folder,
        check=True,
        capture_output=True,
    )
    key = str(folder / f"{name}-key.pem")
    certificate = str(folder / f"{name}.pem")
    return TlsSettings(private_key=key, certificate=certificate, ca_cert=certificate)
