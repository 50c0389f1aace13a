"""The commands `bond/…` (ovs-vswitchd(8), BOND COMMANDS)."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.core.machine import NEVER
from pyovn.packet.address import format_mac
from pyovn.packet.ethernet import mac_from_text
from pyovn.vswitch.commands.command import Command, CommandRefused
from pyovn.vswitch.model.bonds import HASHES, Bond, Member, Mode, address_hash
from pyovn.vswitch.switch import Switch


def list_bonds(switch: Switch, words: list[str], now: float) -> str:
    """`bond/list`: print each bond with its mode and members."""
    lines = ["bond\ttype\trecircID\tmembers"]
    for bond in switch.ofproto.bonds.every.values():
        lines.append(f"{bond.config.name}\t{bond.config.mode.value}\t0\t{', '.join(bond.members)}")
    return "\n".join(lines) + "\n"


def show_bonds(switch: Switch, words: list[str], now: float) -> str:
    """`bond/show [PORT]`: print the settings and member states of one bond, or of all bonds."""
    wanted = [_bond(switch, words[0])] if words else switch.ofproto.bonds.every.values()
    return "".join(f"{line}\n" for bond in wanted for line in (*_details(bond), *_members(bond, now), ""))


def _details(bond: Bond) -> Iterator[str]:
    config = bond.config
    active = bond.active
    yield f"---- {config.name} ----"
    yield f"bond_mode: {config.mode.value}"
    yield f"bond may use recirculation: {'yes' if bond.spreads is Mode.BALANCE_TCP else 'no'}, Recirc-ID : -1"
    yield f"bond-hash-basis: {config.basis}"
    yield "lb_output action: disabled, bond-id: -1"
    if config.mode is Mode.BALANCE_SLB:
        yield f"all members active: {'true' if config.all_active else 'false'}"
    yield f"updelay: {round(config.updelay_s * 1000)} ms"
    yield f"downdelay: {round(config.downdelay_s * 1000)} ms"
    if bond.is_negotiated:
        yield "lacp_status: negotiated"
    elif config.has_lacp:
        yield "lacp_status: configured"
    else:
        yield "lacp_status: off"
    yield f"lacp_fallback_ab: {'true' if config.lacp_fallback_ab else 'false'}"
    missing = " (no such member)" if config.primary and config.primary not in bond.members else ""
    yield f"active-backup primary: {config.primary or '<none>'}{missing}"
    yield f"active member mac: {format_mac(active.mac if active else 0)}({active.name if active else 'none'})"


def _members(bond: Bond, now: float) -> Iterator[str]:
    for name, member in bond.members.items():
        yield ""
        yield f"member {name}: {'enabled' if member.enabled else 'disabled'}"
        if member.port is bond.active:
            yield "  active member"
        if member.turns_at != NEVER:
            yield (
                f"  {'downdelay' if member.enabled else 'updelay'} expires in "
                f"{round((member.turns_at - now) * 1000)} ms"
            )
        yield f"  may_enable: {'true' if member.link else 'false'}"


def migrate(switch: Switch, words: list[str], now: float) -> str:
    """`bond/migrate PORT HASH MEMBER`: move a MAC hash of an SLB bond to another member."""
    bond = _bond(switch, words[0])
    if bond.config.mode is not Mode.BALANCE_SLB:
        raise CommandRefused("not an SLB bond")
    if not words[1].isdecimal():
        raise CommandRefused("bad hash")
    member = _member(bond, words[2])
    if not member.enabled:
        raise CommandRefused("cannot migrate to disabled member")
    bond.moved[int(words[1]) % HASHES] = member.port.name
    switch.ofproto.bonds.at = 0.0
    return "migrated"


def set_active(switch: Switch, words: list[str], now: float) -> str:
    """`bond/set-active-member PORT MEMBER`: make an enabled member the active one."""
    bond = _bond(switch, words[0])
    member = _member(bond, words[1])
    if not member.enabled:
        raise CommandRefused("cannot make disabled member active")
    if bond.active is member.port:
        return "no change"
    bond.active = member.port
    switch.ofproto.bonds.at = 0.0
    return "done"


def enable(switch: Switch, words: list[str], now: float) -> str:
    """`bond/enable-member PORT MEMBER`: enable a member until its link state changes."""
    return _override(switch, words, True)


def disable(switch: Switch, words: list[str], now: float) -> str:
    """`bond/disable-member PORT MEMBER`: disable a member until its link state changes."""
    return _override(switch, words, False)


def _override(switch: Switch, words: list[str], enabled: bool) -> str:
    """Enable or disable a member until its link state changes."""
    _member(_bond(switch, words[0]), words[1]).override = enabled
    switch.ofproto.bonds.at = 0.0
    return "enabled" if enabled else "disabled"


def hash_of(switch: Switch, words: list[str], now: float) -> str:
    """`bond/hash MAC [VLAN] [BASIS]`: print the SLB hash of a source address."""
    try:
        address = mac_from_text(words[0])
    except ValueError:
        raise CommandRefused("invalid mac") from None
    for word, name in zip(words[1:], ("vlan", "basis")):
        if not word.isdecimal():
            raise CommandRefused(f"invalid {name}")
    vlan, basis = (*map(int, words[1:]), 0, 0)[:2]
    return str(address_hash(address, vlan, basis))


def _bond(switch: Switch, name: str) -> Bond:
    bond = switch.ofproto.bonds.every.get(name)
    if bond is None:
        raise CommandRefused("no such bond")
    return bond


def _member(bond: Bond, name: str) -> Member:
    member = bond.members.get(name)
    if member is None:
        raise CommandRefused("no such member")
    return member


COMMANDS = (
    Command("bond/list", "", 0, 0, list_bonds),
    Command("bond/show", "[port]", 0, 1, show_bonds),
    Command("bond/migrate", "port hash member", 3, 3, migrate),
    Command("bond/hash", "mac [vlan] [basis]", 1, 3, hash_of),
    *(Command(f"bond/set-active-{word}", f"port {word}", 2, 2, set_active) for word in ("member", "slave")),
    *(Command(f"bond/enable-{word}", f"port {word}", 2, 2, enable) for word in ("member", "slave")),
    *(Command(f"bond/disable-{word}", f"port {word}", 2, 2, disable) for word in ("member", "slave")),
)
