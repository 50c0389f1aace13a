"""Changes one entry of a list for a fix, and keeps the others.

`lsp-set-addresses` and `lsp-set-port-security` replace the whole column, so a fix must repeat every entry that it does
not change. Pass the entries as they are configured, with keywords such as `dynamic`.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from pyovn.catalogue.fix import Blank, Fix, address_atom, atom, joined, nbctl
from pyovn.packet.address import format_mac, parse_mac
from pyovn.packet.address_list import canonical_ip, parse_address_list, split_words


def with_entry(entries: Sequence[str], new: str, *, instead_of: str | None = None) -> tuple[str, ...]:
    """The entries with a new one, which replaces `instead_of` or else is added."""
    edited = [new if entry == instead_of else entry for entry in entries]
    return tuple(dict.fromkeys([*edited, new]))


def entries_listing(entries: Sequence[str], address: str) -> list[str]:
    """The entries that have a MAC or IP address, in any spelling."""
    return [entry for entry in entries if _canonical(address) in map(_canonical, split_words(entry))]


def with_address(entries: Sequence[str], new: str, *, instead_of: str) -> tuple[str, ...]:
    """The entries with one MAC or IP address replaced. An empty `new` removes it."""
    old = _canonical(instead_of)
    for entry in entries_listing(entries, old):
        words = (new if _canonical(word) == old else word for word in split_words(entry))
        entries = with_entry(entries, joined(" ", filter(None, words)), instead_of=entry)
    return tuple(entries)


def with_further_ip(entries: Sequence[str], ip: str, mac: str = "") -> tuple[str, ...]:
    """The entries with an IP address added to the first static one, or else in a new entry for `mac`."""
    for entry in entries:
        parsed = parse_address_list(entry)
        if parsed is not None and not parsed.rest:
            return with_entry(entries, joined(" ", [entry, ip]), instead_of=entry)
    return with_entry(entries, joined(" ", [mac or Blank("MAC"), ip]))


def address_fix(port: str, entries: Sequence[str], new: str, *, instead_of: str) -> Fix | None:
    """The command that replaces one address of a port; None if the port has it only through a keyword."""
    if not entries_listing(entries, instead_of):
        return None
    return nbctl("lsp-set-addresses", port, *with_address(entries, new, instead_of=instead_of))


def network_replacement(port: str, old: str, new: str) -> Fix:
    """The command that replaces one of the `networks` of a router port."""
    table = "Logical_Router_Port"
    return nbctl("add", table, port, "networks", address_atom(new), "--", "remove", table, port, "networks", atom(old))


def with_member(entries: Iterable[str], new: str, *, instead_of: str) -> str:
    """A setting whose entries are separated by commas, with one of them replaced."""
    return joined(",", dict.fromkeys(new if entry == instead_of else entry for entry in entries))


def _canonical(word: str) -> str:
    mac = parse_mac(word)
    return canonical_ip(word.partition("/")[0]) if mac is None else format_mac(mac)
