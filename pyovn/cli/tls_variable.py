"""Reads the TLS files in `$OVN_NBCTL_OPTIONS`, so that the subcommands of `pyovn` work wherever `ovn-nbctl` does."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

_OPTIONS = ("--private-key", "--certificate", "--ca-cert", "-p", "-c", "-C")


def tls_words(env: Mapping[str, str]) -> list[str]:
    """The options of the variable that name the key, the certificate and the CA certificate, with their values."""
    words = iter(env.get("OVN_NBCTL_OPTIONS", "").split())
    found = list[str]()
    for word in words:
        if word in _OPTIONS:
            found += word, next(words, "")
        elif word.partition("=")[0] in _OPTIONS or word[:2] in _OPTIONS:
            found.append(word)
    return found
