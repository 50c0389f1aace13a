"""The address sets and port groups that the matches of northbound rows name, and the members that fit a field."""

from __future__ import annotations

import re
from itertools import filterfalse
from typing import NamedTuple

from pyovn.logical.constants import Constant, Format
from pyovn.logical.parser import is_valid_member, parse_member
from pyovn.logical.set_names import GENERATED_SETS, group_of_set
from pyovn.northd.port_groups import GROUP_ADDRESSES
from pyovn.query import Engine, query
from pyovn.schemas.nb import AddressSet, PortGroup

_ADDRESS_BITS = {Format.IPV4: 32, Format.ETHERNET: 48, Format.IPV6: 128}
_VERSION_BITS = {4: 32, 6: 128}
_SPELLINGS = {32: re.compile(r"(?:[0-9]+\.[0-9./]+,)*+"), 128: re.compile(r"(?:[0-9a-f:]*::[0-9a-f:/]*,)*+")}
"""Lists of addresses of each width in their usual spelling, each with a comma. Recognizing a list is much faster than
parsing its addresses.
"""


class Fitting(NamedTuple):
    """The members of an address set that fit a field of some width."""

    address_set: str
    bits: int

    @property
    def name(self) -> str:
        """The name of the southbound address set that has these members."""
        return f"_fitting_{self.bits}_{self.address_set}"


@query
def has_port_group(db: Engine, name: str) -> bool:
    return bool(db.find(PortGroup, "name", name))


@query
def has_address_set(db: Engine, name: str) -> bool:
    """Whether the southbound database gets an address set of this name."""
    return bool(db.find(AddressSet, "name", name) or _group_and_version(db, name) or name.startswith(GENERATED_SETS))


def members(db: Engine, name: str) -> tuple[str, ...]:
    """The members of an address set, as they are written; none if it does not exist."""
    for ref in db.find(AddressSet, "name", name):
        if row := db.get(AddressSet, ref):
            return row.addresses
    key = _group_and_version(db, name)
    return GROUP_ADDRESSES(db, key) if key else ()


def _group_and_version(db: Engine, name: str) -> tuple[str, int] | None:
    """The UUID of the port group for which a set is generated, and the IP version of its addresses."""
    group_name, version = group_of_set(name) or (None, 0)
    groups = db.find(PortGroup, "name", group_name) if version else ()
    return (groups[0], version) if groups else None


def fits(member: Constant, bits: int) -> bool:
    """Whether a member can be a value of a field. An IPv4 address is none of `ip6.src`, although it is short enough."""
    address_bits = _ADDRESS_BITS.get(member.format)
    return member.width <= bits if address_bits is None else address_bits == bits


def fitting_members(db: Engine, fitting: Fitting) -> tuple[str, ...]:
    parsed = ((text, parse_member(text)) for text in members(db, fitting.address_set))
    return tuple(text for text, member in parsed if member and fits(member, fitting.bits))


@query
def invalid_member(db: Engine, name: str) -> str | None:
    """The first member of a northbound address set that is not simply an address or a number."""
    if not db.find(AddressSet, "name", name):
        return None
    return next(filterfalse(is_valid_member, members(db, name)), None)


@query
def widest_misfit(db: Engine, fitting: Fitting) -> Constant | None:
    """The widest valid member that does not fit the field, if there is any."""
    name, bits = fitting
    key = _group_and_version(db, name)
    if key and _VERSION_BITS[key[1]] == bits and not db.find(AddressSet, "name", name):
        # Do not read the members, so that this need not run again for each new port of the group.
        return None

    texts = members(db, name)
    spelling = _SPELLINGS.get(bits)
    if spelling and spelling.fullmatch(",".join(texts) + ","):
        return None
    misfits = [member for member in map(parse_member, texts) if member and not fits(member, bits)]
    return max(misfits, key=lambda member: member.width, default=None)
