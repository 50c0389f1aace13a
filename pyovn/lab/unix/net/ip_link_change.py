"""`ip link add` and `ip link set`: veth pairs, VLANs, bridges and dummy devices; names, addresses and namespaces."""

from __future__ import annotations

from functools import partial
from itertools import count

from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.linux_bridge import LinuxBridge
from pyovn.lab.unix.net.ip_view import IpError, View, settings
from pyovn.lab.unix.shell.arguments import unsupported

MIN_MTU = 68
MAX_MTU = 65535
MAX_VLAN = 4094
VALUES = (
    "address",
    "addr",
    "mtu",
    "netns",
    "name",
    "master",
    "type",
    "dev",
    "link",
    "id",
    "arp",
    "multicast",
    "allmulticast",
    "promisc",
)
FLAGS = ("up", "down", "nomaster")
ALWAYS_ON = ("arp", "multicast")
"""Device flags that the lab cannot turn off. `promisc` and `allmulticast` are accepted but have no effect, because
captures and bridges always get every frame.
"""
KINDS = ("veth", "vlan", "bridge", "dummy")
EXISTS = "RTNETLINK answers: File exists"


def link_settings(words: list[str]) -> tuple[str, dict[str, str]]:
    """Parse the arguments of `ip link` into the device name and the settings."""
    alone, values = settings(words, VALUES, flags=FLAGS)
    for flag in (flag for flag in ALWAYS_ON if values.get(flag, "on") != "on"):
        raise unsupported(f"{flag} {values[flag]}")
    return values.get("dev") or (alone[0] if alone else values.get("name", "")), values


def add_link(view: View, words: list[str], known: set[str]) -> None:
    """Run `ip link add`: create a device or a veth pair. `known` has the names of all namespaces."""
    at = words.index("peer") if "peer" in words else len(words)
    values = link_settings(words[:at])[1]
    kind = values.get("type", "")
    if not kind:
        raise IpError('Not enough information: "type" argument is required', 2)
    if kind not in KINDS:
        raise IpError(
            "Error: Unknown device type.", 2, absent=f"the lab's kernel has no {kind} devices, only {', '.join(KINDS)}"
        )
    created: list[Guest] = []
    try:
        for name, own in map(link_settings, (words[:at], words[at + 1 :]) if kind == "veth" else (words,)):
            created.append(
                _new(view, name, kind, _namespace(own.pop("netns"), known) if "netns" in own else view.namespace)
            )
            set_link(view, created[-1], own, known)
        _connect(view, created, values)
    except IpError:
        for guest in created:
            view.devices.remove(guest)
        raise


def _new(view: View, name: str, kind: str, namespace: str) -> Guest:
    name = name or next(f"{kind}{number}" for number in count() if not view.devices.find(f"{kind}{number}", namespace))
    if view.devices.find(name, namespace):
        raise IpError(EXISTS, 2)
    return view.devices.add(name, 0, lambda frame: None, namespace)


def _connect(view: View, made: list[Guest], values: dict[str, str]) -> None:
    """Wire up new devices: a veth to its peer, a VLAN to its lower device, a bridge to a new `LinuxBridge`."""
    match values["type"]:
        case "veth":
            for end, other in (made, made[::-1]):
                end.peer = other
                end.far = other.hear
        case "vlan":
            lower = view.device(values.get("link", ""))
            vlan = _number(values, "id", MAX_VLAN)
            lower.vlans[vlan], made[0].far = made[0], partial(lower.send_tagged, vlan)
            made[0].mac = values.get("address", lower.mac)
        case "bridge":
            view.devices.bridges[made[0]] = LinuxBridge(made[0])


def set_link(view: View, guest: Guest, values: dict[str, str], known: set[str]) -> None:
    """Apply `ip link set` to a device. As in Linux, the move to another namespace happens before the other changes."""
    name = values.get("name", guest.name)
    namespace = _namespace(values["netns"], known) if "netns" in values else guest.namespace
    if view.devices.find(name, namespace) not in (None, guest):
        raise IpError(EXISTS, 2)
    if namespace != guest.namespace:
        guest.move(namespace)
    guest.name = name
    if mac := values.get("address") or values.get("addr"):
        try:
            guest.mac = mac
        except ValueError:
            raise IpError(f'"{mac}" is invalid lladdr.') from None
    if "mtu" in values:
        if _number(values, "mtu", MAX_MTU) < MIN_MTU:
            raise IpError("Error: mtu less than device minimum.", 2)
        guest.mtu = int(values["mtu"])
    if "master" in values or "nomaster" in values:
        view.devices.release(guest)
    if "master" in values:
        bridge = view.devices.bridges.get(view.device(values["master"]))
        if bridge is None or bridge.own is guest:
            raise IpError("RTNETLINK answers: Operation not supported", 2)
        bridge.add(guest)
    if "up" in values or "down" in values:
        guest.up = "up" in values


def _namespace(name: str, known: set[str]) -> str:
    """Validate the value of `netns`.

    The value 1 (the process id of init) selects the root namespace, which is returned as "".
    """
    if name not in (*known, "1"):
        raise IpError(f'Error: argument "{name}" is wrong: Invalid "netns" value', 255)
    return name if name in known else ""


def _number(values: dict[str, str], name: str, maximum: int) -> int:
    text = values.get(name, "")
    if not text.isdecimal() or int(text) > maximum:
        raise IpError(f'Error: argument "{text}" is wrong: Invalid "{name}" value', 255)
    return int(text)
