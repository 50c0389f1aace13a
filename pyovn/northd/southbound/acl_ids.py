"""ACL_ID: numbers of ACLs with `persist-established`, which conntrack stores in labels."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.allotted import AclNumber
from pyovn.northd.southbound.datapaths import KeyRequest
from pyovn.northd.southbound.wanted import Wanted, wanted
from pyovn.query import Engine, each
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import ACLOptions

MAX_ID = 32767


def _request(db: Engine, ref: str) -> Iterator[KeyRequest]:
    row = db.get(nb.ACL, ref)
    if row is not None and row.action == "allow-related" and ACLOptions.persist_established(row.options):
        yield KeyRequest("", ref, 0)


ACL_IDS = each((nb.ACL, _request))
"""Requests for an ACL ID, one for each `allow-related` ACL with `persist-established`."""


def acl_id(db: Engine, ref: str) -> Iterator[Wanted]:
    allotted = db.get(AclNumber, ref)
    if allotted is not None:
        yield wanted(sb.ACLID, ref, id=allotted.key)
