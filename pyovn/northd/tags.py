"""The VLAN tag of a switch port.

`tag` follows `tag_request`, and is cleared with it. Without a request, a value that a client has written to `tag`
stays, because older releases of OVN honor it and some clients write nothing else. The row does not show who wrote
`tag`, so ovn-northd notes the requests that it sees disappear.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.northd.allotted import ContainerTag, WithdrawnTag
from pyovn.ovsdb.change import Change
from pyovn.query import Engine
from pyovn.schemas.nb import LogicalSwitchPort


def tag_of(db: Engine, row: LogicalSwitchPort) -> int | None:
    """A port's VLAN tag: the requested one, the assigned one, or the one that a client has written."""
    if row.tag_request is None:
        return row.tag if row.tag and db.get(WithdrawnTag, row.uuid) is None else None
    given = db.get(ContainerTag, row.uuid)
    return row.tag_request or (given.key if given else None)


def withdrawn_tags(db: Engine, changes: Iterable[Change]) -> Iterator[tuple[str, WithdrawnTag | None]]:
    """The `WithdrawnTag` rows that these northbound changes add, or remove (None), by port UUID."""
    for change in changes:
        old = change.old
        new = change.new
        if not isinstance(old, LogicalSwitchPort):
            continue
        tag = new.tag if isinstance(new, LogicalSwitchPort) and new.tag_request is None else None
        if old.tag_request is not None:
            if tag and tag in (old.tag, tag_of(db, old)):
                yield old.uuid, WithdrawnTag(old.uuid, tag)
        elif old.tag and tag != old.tag:
            yield old.uuid, None
