"""The Raft log in a clustered database's file (ovsdb(5), Clustered Format), and the rules that the logs of a cluster's
servers obey.

The rules are the safety properties of Raft (Ongaro and Ousterhout, "In Search of an Understandable Consensus
Algorithm", figure 3).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from typing import Any

from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC
from pyovn.ovsdb.storage.log import records

Record = Mapping[str, Any]

TYPES = {
    "term": int, "index": int, "commit_index": int, "prev_term": int, "prev_index": int, "vote": str, "leader": str,
    "eid": str, "server_id": str, "cluster_id": str, "prev_eid": str, "name": str, "servers": dict,
    "prev_servers": dict, "data": list, "prev_data": list, "remote_addresses": list,
}  # fmt: skip


def cluster_records(data: bytes, name: str) -> Iterator[Record]:
    """Yield the records of a clustered file.

    Raises `OvsdbError` if one is damaged or has a member of the wrong type.
    """
    for number, (record, _) in enumerate(records(data, name, magic=CLUSTER_MAGIC)):
        for member, value in record.items():
            if type(value) is not TYPES.get(member, type(value)) or (
                member in ("data", "prev_data") and not _is_pair(value)
            ):
                raise OvsdbError("syntax error", f"{name}: record {number} has an invalid member '{member}'")
        yield record


def _is_pair(data: Any) -> bool:
    return len(data) == 2 and all(part is None or type(part) is dict for part in data)


class ClusterLog:
    """One server's Raft log. The constructor raises `OvsdbError` if the log is damaged or contradicts itself.

    `entries` holds the entries that were not overwritten, keyed by index and starting with the snapshot. It is empty if
    the server has not joined its cluster.
    """

    def __init__(self, data: bytes, name: str) -> None:
        self.name = name
        all_records = cluster_records(data, name)
        self.header = header = next(all_records, {})
        if not {"server_id", "name"} <= header.keys():
            raise OvsdbError("ovsdb error", f"{name}: the file has no header record")
        self.entries: dict[int, Record] = {}
        self.leaders: dict[int, str] = {}
        self.commit_index: int = header.get("prev_index", 0)
        self._votes: dict[int, str] = {}
        if "prev_data" in header:
            self.entries[self.commit_index] = {"term": header.get("prev_term", 0), "data": header["prev_data"]}
        for number, record in enumerate(all_records, 1):
            problem = self._add(record)
            if problem:
                raise OvsdbError("ovsdb error", f"{name}: record {number} {problem}")

    def _add(self, record: Record) -> str:
        """Add a record. Returns a description of the rule that it violates, or ""."""
        term = record.get("term", 0)
        last = next(reversed(self.entries), 0)
        if "index" in record:
            return self._add_entry(record, term, last)
        if "commit_index" in record:
            if record["commit_index"] > last:
                return f"commits entry {record['commit_index']}, but the last one is {last}"
            self.commit_index = max(self.commit_index, record["commit_index"])
        for member, known in (("vote", self._votes), ("leader", self.leaders)):
            if member in record and known.setdefault(term, record[member]) != record[member]:
                return f"has a second {member} for term {term}"
        return ""

    def _add_entry(self, record: Record, term: int, last: int) -> str:
        """Add a log entry. If an entry with its index already exists, that entry and all later entries are replaced."""
        index = record["index"]
        if index > last + 1:
            return f"has entry {index}, but the last one is {last}"
        if index <= self.commit_index:
            return f"replaces entry {index}, which is committed"
        if index - 1 in self.entries and term < self.entries[index - 1]["term"]:
            return f"has term {term}, which is earlier than that of the entry before"
        for replaced in range(index, last + 1):
            del self.entries[replaced]
        self.entries[index] = {**record, "term": term}
        return ""


def contradictions(logs: Sequence[ClusterLog]) -> Iterator[str]:
    """The contradictions between the logs of one cluster's servers."""
    for one, other in combinations(logs, 2):
        for problem in _between(one, other):
            yield f"{one.name} and {other.name} {problem}"


def _between(one: ClusterLog, other: ClusterLog) -> Iterator[str]:
    if any(one.header.get(member) != other.header.get(member) for member in ("name", "cluster_id")):
        yield "belong to different clusters"
        return
    if one.header["server_id"] == other.header["server_id"]:
        yield f"have the same server ID {one.header['server_id'][:4]}"
    for term, leader in one.leaders.items():
        if other.leaders.get(term, leader) != leader:
            yield f"have different leaders in term {term}"
    shared = sorted(one.entries.keys() & other.entries.keys())
    # Raft requires two logs to be identical up to the last entry with the same index and term, and in all entries that
    # both have committed.
    matching = [index for index in shared if one.entries[index]["term"] == other.entries[index]["term"]]
    equal_until = max([min(one.commit_index, other.commit_index), *matching])
    for index in shared:
        if index <= equal_until and not _is_same(one.entries[index], other.entries[index]):
            yield f"differ in entry {index}"
            return


def _is_same(one: Record, other: Record) -> bool:
    """Compare two log entries.

    A snapshot, which has no `index`, replaces all earlier entries, so only its term can be compared.
    """
    return one == other if "index" in one and "index" in other else bool(one["term"] == other["term"])


def read_header(data: bytes, name: str) -> dict[str, Any]:
    """Decode the first record of a clustered file, which identifies the server and its cluster."""
    for record, _ in records(data, name, magic=CLUSTER_MAGIC):
        return record
    raise OvsdbError("ovsdb error", f"{name}: the file has no header record")
