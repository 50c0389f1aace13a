"""Flow formats, as in `ovs-ofctl -F`: one per OpenFlow version, but four for OpenFlow 1.0 (standard or NXM matches,
with or without the table id extension). A set of formats is a bitmap.
"""

from __future__ import annotations

from pyovn.openflow.versions import OF10, OF15, VERSION_NAMES, VERSIONS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

PLAIN10 = 1
PLAIN10_TABLES = 2
NXM10 = 4
NXM10_TABLES = 8
FORMAT11 = 16
PLAIN = 3
NXM = 12
OXM = 0x1E0
ANY_FORMAT = 0x1FF
WITH_TABLES = ANY_FORMAT & ~(PLAIN10 | NXM10)
"""The flow formats in which a flow_mod can specify a table."""
_NAMES = {
    "any": ANY_FORMAT, "OpenFlow10": PLAIN, "NXM": NXM, "OXM": OXM, "OpenFlow10-table_id": PLAIN10,
    "OpenFlow10+table_id": PLAIN10_TABLES, "NXM-table_id": NXM10, "NXM+table_id": NXM10_TABLES, "OpenFlow11": FORMAT11,
    **{f"OXM-{VERSION_NAMES[version]}": 4 << version for version in VERSIONS[2:]},
}  # fmt: skip


def formats_of(versions: Iterable[int]) -> int:
    """The bitmap of the flow formats that belong to these OpenFlow versions."""
    return sum({PLAIN | NXM if version == OF10 else 4 << version for version in versions})


def formats_since(version: int) -> int:
    """The bitmap of the flow formats of this OpenFlow version and all later versions."""
    return formats_of(range(version, OF15 + 1))


def versions_of(formats: int) -> tuple[int, ...]:
    """The OpenFlow versions to which at least one of these flow formats belongs."""
    return tuple(version for version in VERSIONS if formats & formats_of([version]))


def name_formats(formats: int) -> str:
    """Format a set of flow formats, such as `NXM,OXM,OpenFlow11`."""
    names = []
    for name, bits in _NAMES.items():
        if formats & bits == bits:
            names.append(name)
            formats &= ~bits
    return ",".join(names) or "none"


def parse_formats(text: str) -> int:
    """The inverse of `name_formats`; ValueError for an unknown name."""
    known = {name.lower(): bits for name, bits in _NAMES.items()}
    formats = 0
    for name in text.split(","):
        if name.lower() not in known:
            raise ValueError(f"{name}: unknown flow protocol")
        formats |= known[name.lower()]
    return formats
