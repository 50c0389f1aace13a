"""Builds the files of Raft logs."""

from __future__ import annotations

from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC
from pyovn.ovsdb.storage.log import encode

SCHEMA = {"name": "db", "tables": {"T": {"columns": {"name": {"type": "string"}}}}}


def file_of(server, *records, **header):
    start = {
        "server_id": server,
        "name": "db",
        "cluster_id": "cccc",
        "prev_term": 1,
        "prev_index": 1,
        "prev_data": [SCHEMA, {}],
    }
    return b"".join(encode(record, CLUSTER_MAGIC) for record in (start | header, *records))


def entry(term, index, eid="e"):
    return {"term": term, "index": index, "eid": eid, "data": [None, {}]}
