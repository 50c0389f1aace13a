"""Reads the cases in `scripts/`, which give values to the commands and options of `--help`.

A case is a paragraph. It begins with a comment that names it, and that ends with `(since VERSION)` if earlier releases
lack its commands. Each further line is a command. A comment after it states its exit status, unless that is 0.
"""

import re
from typing import NamedTuple

from tests.previous.hosts import HERE

_KEYS = "--private-key=client-privkey.pem --certificate=client-cert.pem --ca-cert=pki/controllerca/cacert.pem"
_ABBREVIATIONS = {
    "$KEYS": _KEYS,
    "$TLS": f"{_KEYS} --ssl-protocols=TLSv1.2,TLSv1.3 --ssl-ciphers=HIGH --ssl-server-name=server",
    "$PATIENT": "--no-leader-only --timeout=120",
}
FILES = "--nb=nb.db --sb=sb.db"
SERVERS = "--nb=$NB --sb=$SB"


class Case(NamedTuple):
    name: str
    since: str
    steps: list[tuple[str, int]]


def read_cases(name, databases=""):
    """The cases of a script, with `databases` in place of `$DATABASES`."""
    text = (HERE / f"scripts/{name}.sh").read_text()
    text = re.sub(r"\\\n *", "", text)
    text = text.replace("$DATABASES", databases)
    for abbreviation, words in _ABBREVIATIONS.items():
        text = text.replace(abbreviation, words)
    return [_case(*paragraph.splitlines()) for paragraph in text.split("\n\n")]


def _case(heading, *lines):
    name, since = re.fullmatch(r"# (.*?)(?: \(since (.*)\))?", heading).groups("0")
    steps = []
    for line in lines:
        command, _, status = line.partition("  # ")
        steps.append((command, int(status or 0)))
    return Case(name, since, steps)


ON_FILES = [*read_cases("questions", FILES), *read_cases("without_servers")]
ON_SERVERS = [
    *read_cases("questions", SERVERS),
    *read_cases("host"),
    *read_cases("clients"),
    *read_cases("nbctl"),
]
