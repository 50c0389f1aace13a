"""Detecting Raft logs that are inconsistent in themselves or contradict another server's log."""

from __future__ import annotations

import pytest

from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.storage.cluster_log import ClusterLog, contradictions
from tests.ovsdb.raft_logs import entry, file_of


@pytest.mark.parametrize(
    ("records", "problem"),
    [
        ([entry(1, 3)], "record 1 has entry 3, but the last one is 1"),
        ([entry(1, 1)], "record 1 replaces entry 1, which is committed"),
        ([entry(1, 2), {"commit_index": 2}, entry(2, 2)], "record 3 replaces entry 2, which is committed"),
        ([{"commit_index": 2}], "record 1 commits entry 2, but the last one is 1"),
        ([entry(3, 2), entry(2, 3)], "record 2 has term 2, which is earlier"),
        ([{"term": 2, "vote": "a"}, {"term": 2, "vote": "b"}], "record 2 has a second vote for term 2"),
        ([{"term": "2"}], "record 1 has an invalid member 'term'"),
        ([{**entry(1, 2), "data": [1]}], "record 1 has an invalid member 'data'"),
    ],
)
def test_inconsistent_raft_log_is_refused(records, problem):
    with pytest.raises(OvsdbError, match=f"a.db: {problem}"):
        ClusterLog(file_of("aaaa", *records), "a.db")


COMMITTED = [{"term": 2, "leader": "aaaa"}, entry(2, 2), {"commit_index": 2}, entry(2, 3)]


@pytest.mark.parametrize(
    ("other", "problems"),
    [
        (file_of("bbbb", *COMMITTED), []),
        (file_of("bbbb"), []),
        (file_of("bbbb", entry(2, 2), entry(3, 3, "not committed")), []),
        (file_of("bbbb", entry(2, 3), prev_index=2, prev_term=2), []),
        (file_of("bbbb", prev_index=2, prev_term=3), ["differ in entry 2"]),
        (file_of("bbbb", entry(2, 2, "another")), ["differ in entry 2"]),
        (file_of("bbbb", entry(1, 2), entry(2, 3)), ["differ in entry 2"]),
        (file_of("bbbb", {"term": 2, "leader": "bbbb"}), ["have different leaders in term 2"]),
        (file_of("aaaa"), ["have the same server ID aaaa"]),
        (file_of("bbbb", cluster_id="dddd"), ["belong to different clusters"]),
    ],
    ids=range(10),
)
def test_contradictions_between_two_logs_are_reported(other, problems):
    logs = [ClusterLog(file_of("aaaa", *COMMITTED), "a"), ClusterLog(other, "b")]
    assert list(contradictions(logs)) == [f"a and b {problem}" for problem in problems]
