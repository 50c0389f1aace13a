"""Formats commands, names and lists for the output."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from shlex import quote

from pyovn.diagnostics.trace.network import Datapath, LogicalPort
from pyovn.schemas.nb_settings import SwitchPortOptions

_BLANK = re.compile(r"\b(?:DEVICE|EXTERNAL_IP|HOST|IP|IPV[46]|KEY|MAC|MATCH|NETWORK|NEXTHOP|PORT|ROUTER(?:PORT)?|SUBNET|SWITCH|VLAN|VM)\b")
_DIGITS = re.compile("[0-9]+")


def command(*words: object) -> str:
    """A command line, quoted for the shell."""
    return " ".join(quote(str(word)) for word in words)


def nbctl(*words: object) -> str:
    return command("ovn-nbctl", *words)


def is_complete(remedy: Sequence[str]) -> bool:
    """Whether a remedy is a single `ovn-nbctl` command that can be tried: it has no upper-case placeholder other than CIDR."""
    return len(remedy) == 1 and remedy[0].startswith("ovn-nbctl ") and "--wait" not in remedy[0] and not _BLANK.search(remedy[0])


def set_port(name: str, column: str, value: str) -> str:
    """The command that sets a column of a switch's port, or one key of it."""
    return nbctl("set", "Logical_Switch_Port", name, f"{column}={atom(value)}")


def atom(text: str) -> str:
    """Quote a string as a value for `set` and `add`."""
    return text if re.fullmatch(r"[\w.-]+", text) else json.dumps(text, ensure_ascii=False)


def vsctl(*words: object) -> str:
    return command("ovs-vsctl", *words)


def called(named: Datapath | LogicalPort) -> str:
    """The display name of a switch, a router or a port."""
    return named.friendly or named.name


def pod_name(port: str, ids: Mapping[str, str]) -> str:
    """`NAMESPACE/POD` for the port of a pod; else empty."""
    namespace = ids.get("namespace") if ids.get("pod") == "true" else None
    return f"{namespace}/{port.rpartition(f'{namespace}_')[2]}" if namespace else ""


def machine_names(port: str, ids: Mapping[str, str], options: Mapping[str, str]) -> list[str]:
    """The names of a port's VM: those in `external_ids`, and its DHCP hostname."""
    pairs = (*ids.items(), ("hostname", SwitchPortOptions.hostname(options)))
    noted = (value for key, value in pairs if key.endswith(("name", "pod", "vm")) and not key.endswith("network_name") and value != "true")
    return list(dict.fromkeys(filter(None, (*noted, pod_name(port, ids)))))


def place(datapath: Datapath) -> str:
    """The kind and name of a datapath, such as `switch web`."""
    return f"{'router' if datapath.is_router else 'switch'} {called(datapath)}"


def on_host(command: str, host: str) -> str:
    """Append a shell comment that names the host on which to run a command."""
    return f"{command}  # on {host}"


def some_of(names: Sequence[str], limit: int = 8) -> str:
    """The first few names, and how many more there are."""
    return ", ".join(names[:limit]) + (f" and {len(names) - limit} more" if len(names) > limit else "") or "none"


def counted(number: int, noun: str) -> str:
    """A number with a noun, such as `1 pair` or `2 pairs`."""
    return f"{number:,} {noun}{'' if number == 1 else 's'}"


def nearest(text: str, names: Iterable[str], likeness: float) -> list[str]:
    """Up to three names that are similar to a text, the closest first."""
    from difflib import get_close_matches

    spellings = {name.lower(): name for name in sorted(names)}
    return [spellings[name] for name in get_close_matches(text.lower(), spellings, 3, likeness)]


def in_order(names: Iterable[str]) -> list[str]:
    """Names in natural order, with vm2 before vm10."""
    return sorted(names, key=lambda name: (_DIGITS.sub(lambda found: found[0].zfill(12), name), name))
