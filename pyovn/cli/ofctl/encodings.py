"""The commands of ovs-ofctl for developers of controllers: each decodes matches or actions from the standard input,
prints them, and shows how they are encoded again.
"""

from __future__ import annotations

from itertools import zip_longest

from pyovn.cli.ofctl.decoding import digits_of
from pyovn.openflow.actions.check import check_actions, check_structure
from pyovn.openflow.actions.instruction import decode_instructions, encode_instructions
from pyovn.openflow.actions.registry import decode_actions, encode_actions
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.match import ANY, Match
from pyovn.openflow.messages.flow_mods import normalized_with_log
from pyovn.openflow.messages.flow_parts import cookie_entry, split_cookie
from pyovn.openflow.ports import parse_table
from pyovn.openflow.text.action_text import format_actions
from pyovn.openflow.text.match_text import format_match, parse_match
from pyovn.openflow.text.message_text import hex_dump
from pyovn.openflow.text.tokens import pairs, parse_hex, parse_number, require
from pyovn.openflow.text.wire_text import format_entries, parse_entries
from pyovn.openflow.versions import OF10, OF11, OF12, VERSION_NAMES
from pyovn.openflow.wire.fixed_match import STRUCTURES, decode_fixed, encode_fixed, read_fixed
from pyovn.openflow.wire.oxm import decode_fields, encode_fields, encode_match

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from pyovn.cli.ofctl.call import OfctlCall


def _version(name: str, first: int, error: str) -> int:
    found = [version for version, known in VERSION_NAMES.items() if known.lower() == name.lower() and version >= first]
    require(found, f"{name}: {error}")
    return found[0]


def _lines(call: OfctlCall) -> Iterator[str]:
    return filter(None, (line.partition("#")[0].strip() for line in call.text("-").splitlines()))


def _bytes(text: str) -> bytes:
    return parse_hex(text, "Trailing garbage in hex data")


def _differences(before: bytes, after: bytes, prefix: str = "") -> str:
    both = zip_longest(before.hex(" ").split(), after.hex(" ").split(), fillvalue="(none)")
    return "".join(f"{prefix}{at:2}: {old} -> {new}\n" for at, (old, new) in enumerate(both) if old != new)


def _entries(call: OfctlCall, version: int) -> None:
    for line in call.text("-").splitlines():
        if not line or line.startswith("#"):
            call.out(line + "\n")
            continue
        data = parse_entries(line.partition("#")[0].strip())
        try:
            data, cookie, mask = split_cookie(data) if version == OF10 else (data, 0, 0)
            match = decode_fields(data, loose="strict" not in call.options)
        except OpenFlowError as problem:
            call.out(f"nx_pull_match() returned error {problem.fault.name}\n")
            continue
        data = encode_fields(match, version) + cookie_entry(cookie, mask)
        call.out(format_entries(data) + "\n")
        if call.verbosity:
            call.out(digits_of(data + bytes(-len(data) % 8) if version == OF10 else encode_match(match, version)))


def parse_nxm(call: OfctlCall) -> None:
    """`parse-nxm`: read lines of NXM entries; with --strict, unknown fields and missing prerequisites are errors."""
    _entries(call, OF10)


parse_nx_match = parse_nxm


def parse_oxm(call: OfctlCall) -> None:
    """`parse-oxm VERSION`: read lines of OXM entries."""
    _entries(call, _version(call.words[0], OF12, "not a valid version for OXM"))


def _valid_bytes(data: bytes, version: int) -> int:
    """The byte offset of the first invalid action."""
    at = 0
    try:
        while action := data[at : at + max(int.from_bytes(data[at + 2 : at + 4]), 1)]:
            decode_actions(action, version)
            at += len(action)
    except OpenFlowError:
        pass
    return at


def _actions(call: OfctlCall, what: str) -> None:
    version = _version(call.words[0], OF10, "not a valid OpenFlow version")
    read, write = (decode_actions, encode_actions) if what == "actions" else (decode_instructions, encode_instructions)
    for line in _lines(call):
        table, _, digits = line.rpartition(",")
        data = _bytes(digits)
        try:
            actions = read(data, version)
            check_structure(actions, version, instructions=what != "actions")
            if what != "actions":
                actions = check_actions(ANY, actions, version, parse_table(table.strip() or "0"))
        except OpenFlowError as problem:
            where = (
                f"bad action at offset {_valid_bytes(data, version)} ({problem.fault.name}):\n"
                f"{hex_dump(data, letters=False).rstrip()}"
            )
            if problem.module or what == "actions":
                call.log(problem.module or "ofp_actions", "WARN", problem.fact if problem.module else where)
            call.out(f"bad {call.words[0]} {what}: {problem.fault.name}\n\n")
        else:
            call.out(f"actions={format_actions(actions)}\n{_differences(data, write(actions, version))}\n")


def parse_actions(call: OfctlCall) -> None:
    """`parse-actions VERSION`: read lines of actions in hexadecimal."""
    _actions(call, "actions")


def parse_instructions(call: OfctlCall) -> None:
    """`parse-instructions VERSION`: read lines of instructions in hexadecimal."""
    _actions(call, "instructions")


def _fixed(call: OfctlCall, version: int) -> None:
    for line in _lines(call):
        data = _bytes(line.replace("x", "0"))
        size = STRUCTURES[version].size
        require(len(data) == size, f"Input is {len(data)} bytes, expected {size}")
        try:
            match = decode_fixed(data, 0, version)[0]
        except OpenFlowError as problem:
            call.out(f"bad ofp1{version - 1}_match: {problem.fault.name}\n\n")
            continue
        again = encode_fixed(match, version)
        normal = encode_fixed(normalized_with_log(match, call.log), version)
        call.out(f"{format_match(match)}\n{_differences(data, again)}{_differences(again, normal, 'normal: ')}\n")


def parse_ofp10_match(call: OfctlCall) -> None:
    """`parse-ofp10-match`: read lines of OpenFlow 1.0's match in hexadecimal; x is a digit that does not matter."""
    _fixed(call, OF10)


def parse_ofp11_match(call: OfctlCall) -> None:
    """`parse-ofp11-match`: read lines of OpenFlow 1.1's match in hexadecimal."""
    _fixed(call, OF11)


def check_vlan(call: OfctlCall) -> None:
    """`check-vlan TCI MASK`: print a condition on the VLAN tag as text and in each encoding."""

    def tci(found: Match, bits: int = 0xFFFF) -> str:
        return "/".join(f"{number & bits:04x}" for number in found.get(FIELDS["vlan_tci"]))

    value, mask = (parse_number("0x" + word.removeprefix("0x"), 16, "number") for word in call.words)
    match = Match.of({"vlan_tci": (value, mask)})
    old = encode_fields(match, OF10)
    new = encode_fields(match, OF12)
    priority, has_priority = decode_fields(new).get(FIELDS["vlan_pcp"])
    call.out(
        f"{format_match(match)} -> {tci(parse_match(format_match(match)))}\n"
        f"NXM: {format_entries(old)} -> {tci(decode_fields(old))}\n"
    )
    call.out(
        f"OXM: {format_entries(new)} -> {tci(decode_fields(new), 0x1FFF)},"
        f"{f'{priority:02}' if has_priority else '--'}\n"
    )
    for version in (OF10, OF11):
        data = encode_fixed(match, version)
        asked = read_fixed(data, 0, version)
        parts = (
            f"{asked.get(name, (0, 0))[0]:0{digits}x}/{name not in asked:d}"
            for name, digits in (("dl_vlan", 4), ("dl_vlan_pcp", 2))
        )
        call.out(f"OF1.{version - 1}: {','.join(parts)} -> {tci(decode_fixed(data, 0, version)[0])}\n")


def parse_key_value(call: OfctlCall) -> None:
    """`parse-key-value TEXT...`: print how texts are split into keys and values."""
    for word in call.words:
        call.out(", ".join(f"{key}={value}" if value else key for key, value in pairs(word)) + "\n")
