"""sysctl(8).

Of the IPv4 and IPv6 settings, only forwarding can be changed. Settings outside `net.ipv4` and `net.ipv6` are stored but
have no effect.
"""

from __future__ import annotations

import re

from pyovn.lab.devices import FORWARDING
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolError, parse, unsupported

DEFAULTS = dict.fromkeys((*FORWARDING.values(), "net.ipv4.conf.all.rp_filter", "net.ipv6.conf.all.disable_ipv6"), "0")
_AS_IT_IS = re.compile(
    r"net\.ipv[46]\.conf\.[^.]+\.(?:rp_filter|disable_ipv6|proxy_arp|send_redirects|accept_redirects|accept_dad)=0"
)
"""Settings that are accepted, because the lab's hosts already behave that way."""


def sysctl(call: Call) -> Outcome:
    """Set and show the settings of a namespace."""
    options = parse(call.words, "wnapq", "", {"system": "system", "write": "w", "all": "a", "load": "p"})
    stored = call.names.devices.settings
    files = call.names.files
    words = options.operands
    if "p" in options or "system" in options:
        paths = words or [path for path in sorted(files.texts) if path.startswith("/etc/sysctl.")]
        words = [
            line
            for path in paths
            for line in files.read(path).splitlines()
            if "=" in line and not line.startswith(("#", ";"))
        ]
    names = []
    for word in words:
        name, equals, value = (part.strip() for part in word.partition("="))
        names.append(name.replace("/", "."))
        setting = f"{names[-1]}={value}"
        if (
            equals
            and setting.startswith("net.ipv")
            and names[-1] not in FORWARDING.values()
            and not _AS_IT_IS.fullmatch(setting)
        ):
            raise unsupported(setting)
        if equals:
            stored[call.namespace, names[-1]] = value
    known = DEFAULTS | {name: value for (namespace, name), value in stored.items() if namespace == call.namespace}
    for name in set(names) - known.keys():
        raise ToolError(f"cannot stat /proc/sys/{name.replace('.', '/')}: No such file or directory", 255)
    shown = names
    if "a" in options:
        shown = sorted(known)
    elif "q" in options:
        shown = []
    return Outcome("".join(f"{known[name]}\n" if "n" in options else f"{name} = {known[name]}\n" for name in shown))
