"""The commands `netdev-dummy/…`: frames, states and addresses of dummy devices."""

from __future__ import annotations

from ipaddress import ip_interface

from pyovn.core.management import MANY, CommandError, Commands
from pyovn.packet.compose import compose
from pyovn.vswitch.host.dummy.devices import Dummies, DummyDevice
from pyovn.vswitch.model.underlay import add_address
from pyovn.vswitch.text.flow_keys import parse_flow_key

MIN_FRAME = 14
MIN_LENGTH = 60


def offer_dummies(commands: Commands, dummies: Dummies) -> None:
    """Register the `netdev-dummy/…` commands."""

    def device_of(name: str, problem: str) -> DummyDevice:
        if name not in dummies.devices:
            raise CommandError(problem)
        return dummies.devices[name]

    def receive(words: list[str]) -> str:
        device = device_of(words[0], "no such dummy netdev")
        frames = words[1:]
        if frames[0] == "--qid":
            if len(frames) < 3 or not frames[1].isdecimal() or int(frames[1]) >= device.queues:
                raise CommandError("bad rx queue id.")
            frames = frames[2:]
        for frame in _frames(frames):
            dummies.receive(device.name, frame)
            dummies.settle()
        return ""

    def set_admin_state(words: list[str]) -> str:
        state = words[-1].lower()
        if state not in ("up", "down"):
            raise CommandError("Invalid Admin State")
        names = [device_of(words[0], "Unknown Dummy Interface").name] if len(words) > 1 else list(dummies.devices)
        for name in names:
            dummies.set_up(name, state == "up")
        return "OK"

    def conn_state(words: list[str]) -> str:
        if words:
            device = dummies.devices.get(words[0])
            return f"{words[0]}: {device.state if device is not None else 'unknown'}\n"
        shown = ((device.name, device.state) for device in dummies.devices.values())
        return "".join(f"{name}: {state}\n" for name, state in shown if state != "unknown")

    def add_ip(words: list[str]) -> str:
        device = device_of(words[0], "Unknown Dummy Interface")
        try:
            own = ip_interface(words[1])
        except ValueError as error:
            raise CommandError(str(error)) from None
        add_address(dummies.underlay, device.name, own.ip, own.network)
        return "OK"

    usage = "name [--qid queue_id] packet|flow [--len packet_len]"
    commands.register("netdev-dummy/receive", receive, usage=usage, min_args=2, max_args=MANY)
    commands.register("netdev-dummy/set-admin-state", set_admin_state, usage="[netdev] up|down", min_args=1, max_args=2)
    commands.register("netdev-dummy/conn-state", conn_state, usage="[netdev]", max_args=1)
    commands.register("netdev-dummy/ip4addr", add_ip, usage="[netdev] ipaddr/mask-prefix-len", min_args=2, max_args=2)
    commands.register("netdev-dummy/ip6addr", add_ip, usage="[netdev] ip6addr", min_args=2, max_args=2)


def _frames(words: list[str]) -> list[bytes]:
    """The frames described by arguments: hexadecimal digits, or flow keys with an optional length."""
    frames = []
    rest = list(words)
    while rest:
        word = rest.pop(0)
        length = 0
        if rest[:1] == ["--len"]:
            length = int(rest[1]) if len(rest) > 1 and rest[1].isdecimal() else 0
            rest = rest[2:]
            if length < MIN_LENGTH:
                raise CommandError("too small packet len")
        frames.append(_from_digits(word) or _from_key(word, length))
    return frames


def _from_digits(word: str) -> bytes | None:
    try:
        frame = bytes.fromhex(word)
    except ValueError:
        return None
    return frame if len(frame) >= MIN_FRAME else None


def _from_key(word: str, length: int) -> bytes:
    """The frame for a flow key, padded to a length if one is given."""
    try:
        key = parse_flow_key(word)
    except ValueError as error:
        raise CommandError(str(error)) from None
    flow = key.flow()
    if not length:
        return compose(flow)
    bare = compose(flow, b"")
    if len(bare) > length:
        raise CommandError(f"the packet has {len(bare)} bytes, which is more than {length}")
    return compose(flow, bytes(length - len(bare))).ljust(length, b"\0")
