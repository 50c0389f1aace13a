"""ifconfig(8) of net-tools."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.lab.guest.guest import Guest
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolError, unsupported

FLAGS = {"UP": 1, "BROADCAST": 2, "RUNNING": 64, "MULTICAST": 4096}


def ifconfig(call: Call) -> Outcome:
    """`ifconfig [-a] [DEVICE [ADDRESS | up | down | mtu N | hw ether MAC]…]`: show or configure network devices."""
    words = [word for word in call.words if word != "-a"]
    if not words:
        return Outcome("".join(_text(guest) for guest in call.devices if guest.up or "-a" in call.words))
    if words[0] == "lo":
        if set(words[1:]) - {"up", "down", "127.0.0.1"}:
            raise unsupported("settings of lo other than up and down; use ip")
        if len(words) == 1:
            return call.run(["ip", "address", "show", "lo"])
        return call.run(["ip", "link", "set", "lo", "down" if "down" in words else "up"])
    guest = call.names.devices.find(words[0], call.namespace)
    if guest is None:
        raise ToolError(f"{words[0]}: error while getting interface information: No such device")
    if len(words) == 1:
        return Outcome(_text(guest))
    try:
        _change(guest, words[1:])
    except (ValueError, IndexError) as error:
        raise ToolError(f"{' '.join(words[1:])}: {error}") from None
    return Outcome()


def _change(guest: Guest, words: list[str]) -> None:
    rest = iter(words)
    for word in rest:
        if word in ("up", "down"):
            guest.up = word == "up"
        elif word == "mtu":
            guest.mtu = int(next(rest, ""))
        elif word == "hw":
            next(rest, "")
            guest.mac = next(rest, "")
        elif word == "netmask":
            own = guest.addresses[-1]
            guest.stack.routing.withdraw(own)
            guest.add_address(f"{own.ip}/{next(rest, '')}")
        elif word == "broadcast":
            next(rest, "")
        elif word not in ("inet", "inet6", "add", "promisc"):
            _set_address(guest, word)


def _set_address(guest: Guest, text: str) -> None:
    """Set an address. An IPv4 address replaces the previous one, and 0 removes it."""
    for own in guest.addresses:
        if own.version == 4 and ":" not in text:
            guest.stack.routing.withdraw(own)
    guest.up = True
    if text not in ("0", "0.0.0.0"):
        if "/" not in text:
            text += "/64" if ":" in text else "/24"
        guest.add_address(text)


def _text(guest: Guest) -> str:
    return "\n".join(_lines(guest)) + "\n\n"


def _lines(guest: Guest) -> Iterator[str]:
    names = [name for name in FLAGS if guest.up or name not in ("UP", "RUNNING")]
    yield f"{guest.name}: flags={sum(FLAGS[name] for name in names)}<{','.join(names)}>  mtu {guest.mtu}"
    for own in sorted(guest.addresses, key=lambda interface: interface.version):
        if own.version == 4:
            yield f"        inet {own.ip}  netmask {own.network.netmask}  broadcast {own.network.broadcast_address}"
        else:
            scope = "0x20<link>" if own.ip.is_link_local else "0x0<global>"
            yield f"        inet6 {own.ip}  prefixlen {own.network.prefixlen}  scopeid {scope}"
    yield f"        ether {guest.mac}  txqueuelen 1000  (Ethernet)"
    for side, counted in (("RX", guest.received), ("TX", guest.sent)):
        yield f"        {side} packets {counted.packets}  bytes {counted.bytes} ({counted.bytes:.1f} B)"
        errors = "overruns 0  frame 0" if side == "RX" else "overruns 0  carrier 0  collisions 0"
        yield (
            f"        {side} errors 0  dropped 0  {errors}"
            if side == "RX"
            else f"        {side} errors 0  dropped 0 {errors}"
        )
