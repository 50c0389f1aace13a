"""The command `vm`, at the prompt and among the `commands` of a topology file."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pyovn.core.mistake import Mistake

USAGE = "NAME SETTING..."
KEYS = ("port", "switch", "host", "address", "mac")


class VmRequest(NamedTuple):
    """The arguments of `Cloud.vm`."""

    name: str
    port: str = ""
    switch: str = ""
    host: str = ""
    address: str = ""
    mac: str = ""


def parse_vm_command(words: Sequence[str]) -> VmRequest:
    if not words or "=" in words[0]:
        raise Mistake("usage: vm NAME port=PORT|switch=SWITCH [host=HOST] [address=ADDRESS] [mac=MAC]")
    settings = {}
    for word in words[1:]:
        key, _, value = word.partition("=")
        if key not in KEYS or not value:
            raise Mistake(f"{word}: expected one of {', '.join(f'{each}=…' for each in KEYS)}")
        settings[key] = value
    return VmRequest(words[0], **settings)
