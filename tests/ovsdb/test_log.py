"""The database file format: records round-trip, a partially written last record is dropped, and any other damage is
refused.
"""

from __future__ import annotations

import errno
import hashlib
from random import Random
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.storage.log import Log, decode, encode
from tests.ovsdb.memory_storage import MemoryStorage

RECORDS: list[dict[str, Any]] = [{"name": "sample"}, {"_date": 1, "a": {"x": "é"}}, {"_date": 2, "b": {"y": None}}]
DATA = b"".join(encode(record) for record in RECORDS)
LAST = DATA.rindex(b"OVSDB JSON")


def test_record_is_a_header_with_length_and_sha1_and_a_line_of_json() -> None:
    assert encode({"x": 0}) == b'OVSDB JSON 8 1ba3ca340bcf7c975bf730e953aa884f416dd2ec\n{"x":0}\n'
    contents = decode(DATA, "f")
    assert (contents.records, contents.end, contents.warning) == (RECORDS, len(DATA), None)


def test_a_torn_last_record_is_dropped_wherever_it_is_cut() -> None:
    for cut in range(LAST + 1, len(DATA)):
        contents = decode(DATA[:cut], "f")
        assert (contents.records, contents.end) == (RECORDS[:-1], LAST), cut
        assert (
            contents.warning == f"f: the last record, at offset {LAST}, was cut short; dropping its {cut - LAST} bytes"
        )


@pytest.mark.parametrize("zeros", [1, 60, 5000])
def test_zeros_at_the_end_of_the_file_are_dropped_wherever_they_begin(zeros):
    for cut in range(LAST, len(DATA)):
        contents = decode(DATA[:cut] + bytes(zeros), "f")
        assert (contents.records, contents.end) == (RECORDS[:-1], LAST) and contents.warning, cut


LONG = DATA + encode({"_date": 3, "c": "x" * 2000})


@pytest.mark.parametrize(("start", "end"), [(len(DATA), 512), (512, 1024), (1024, 2048)])
def test_zeroed_sectors_are_a_torn_tail_unless_a_complete_record_follows(start, end):
    torn = LONG[:start] + bytes(end - start) + LONG[end:]
    assert decode(torn, "f").records == decode(torn + DATA[LAST:-9], "f").records == RECORDS
    with pytest.raises(OvsdbError):
        decode(torn + DATA[LAST:], "f")


@pytest.mark.parametrize(
    "stale", [b"x" * 300, b"a line of a log\n" * 40, Random(1).randbytes(4096)], ids=["letters", "lines", "random"]
)
def test_stale_disk_blocks_at_the_end_of_the_file_are_dropped_wherever_they_begin(stale):
    for cut in (*range(LAST, len(DATA) - 2), len(DATA)):
        contents = decode(DATA[:cut] + stale, "f")
        assert contents.records == RECORDS[: 2 + (cut == len(DATA))] and contents.warning, cut


def test_corrupt_record_followed_by_stale_disk_blocks_is_refused():
    for position in range(LAST, len(DATA)):
        with pytest.raises(OvsdbError):
            decode(DATA[:position] + b"?" + DATA[position + 1 :] + b"x" * 300, "f")


def test_corrupt_record_followed_by_trailing_zeros_is_refused():
    with pytest.raises(OvsdbError, match="SHA-1"):
        decode(DATA.replace(b'"y"', b'"z"') + bytes(300), "f")


def test_database_file_with_a_flipped_bit_anywhere_is_refused() -> None:
    for position in range(len(DATA)):
        for bit in range(8):
            damaged = bytearray(DATA)
            damaged[position] ^= 1 << bit
            try:
                contents = decode(bytes(damaged), "f")
            except OvsdbError as error:
                assert str(error).count("f: ") >= 1
            else:
                pytest.fail(f"bit {bit} of byte {position} went unseen: {contents}")


@pytest.mark.parametrize(
    ("data", "complaint"),
    [
        (
            DATA + b"x" * 60 + b"\n" + DATA,
            f'syntax error: f: parse error at offset {len(DATA)} in header line "{"x" * 60}"',
        ),
        (b"OVSDB JSON x\n", 'syntax error: f: parse error at offset 0 in header line "OVSDB JSON x"'),
        (
            encode({"x": 0}).replace(b'"x":0', b'"x":1'),
            "syntax error: f: 8 bytes starting at offset 54 have SHA-1 hash 39f31dbac1cf3dffdd8b6b5c6ae2f2e41e9f2c6f "
            "but should have hash 1ba3ca340bcf7c975bf730e953aa884f416dd2ec",
        ),
        (
            b"OVSDB JSON 5 d910b02871075d3156ec8675dfc95b7d5d640aa6\nnull\n",
            "syntax error: f: 5 bytes starting at offset 54 are not a JSON object",
        ),
        (b"OVSDB CLUSTER 5 x\n", "ovsdb error: f: cannot apply this operation to clustered database file"),
        (b'{"name": "x"}', "ovsdb error: f: unexpected file format"),
    ],
)
def test_damaged_files_are_refused(data: bytes, complaint: str) -> None:
    with pytest.raises(OvsdbError) as refusal:
        decode(data, "f")
    expected = complaint.split("SHA-1 hash")[0]
    found = str(refusal.value).split("SHA-1 hash")[0]
    assert found == expected


def test_record_with_deeply_nested_json_is_refused() -> None:
    body = b'{"a":' + b"[" * 100_000 + b"\n"
    data = b"OVSDB JSON %d %s\n" % (len(body), hashlib.sha1(body).hexdigest().encode()) + body
    with pytest.raises(OvsdbError, match="are not valid JSON"):
        decode(data, "f")


def opened(storage: MemoryStorage) -> Log:
    """A `Log` on a file that contains `RECORDS`."""
    storage.files["f"] = bytearray(DATA)
    return Log(storage.open("f"), "f", len(DATA))


def test_log_is_synced_only_on_request() -> None:
    storage = MemoryStorage()
    log = opened(storage)
    log.append({"x": 1})
    assert storage.synced["f"] == 0
    log.append({"x": 2})
    log.sync()
    assert decode(bytes(storage.files["f"]), "f").records == [*RECORDS, {"x": 1}, {"x": 2}]
    assert storage.synced["f"] == len(storage.files["f"]) == log.end


@pytest.mark.parametrize("kept", [0, 1, 20, 60])
def test_a_write_that_fails_leaves_the_file_as_it_was(kept: int) -> None:
    storage = MemoryStorage()
    log = opened(storage)
    storage.fail_append = (kept, OSError(errno.ENOSPC, "No space left on device"))
    with pytest.raises(OvsdbError, match=r"I/O error: f: write failed \(No space left on device\)"):
        log.append({"x": 1})
    storage.fail_append = None
    assert storage.files["f"] == DATA
    log.append({"x": 2})
    assert decode(bytes(storage.files["f"]), "f").records == [*RECORDS, {"x": 2}]


def test_failed_truncation_is_repeated_before_the_next_record() -> None:
    storage = MemoryStorage()
    log = opened(storage)
    storage.fail_append = (7, OSError(errno.ENOSPC, "No space left on device"))
    storage.fail_truncate = OSError(errno.EIO, "Input/output error")
    with pytest.raises(OvsdbError):
        log.append({"x": 1})
    assert len(storage.files["f"]) == len(DATA) + 7
    with pytest.raises(OvsdbError):
        log.append({"x": 2})
    storage.fail_append = storage.fail_truncate = None
    log.append({"x": 3})
    assert decode(bytes(storage.files["f"]), "f").records == [*RECORDS, {"x": 3}]


def test_all_writes_are_refused_after_a_failed_fsync() -> None:
    storage = MemoryStorage()
    log = opened(storage)
    storage.fail_sync = OSError(errno.EIO, "Input/output error")
    with pytest.raises(OvsdbError, match="fsync failed"):
        log.sync()
    storage.fail_sync = None
    with pytest.raises(OvsdbError, match="an earlier write may be lost"):
        log.append({"x": 2})


@pytest.mark.long
@given(
    st.lists(
        st.dictionaries(st.text(max_size=3), st.integers() | st.text(max_size=3) | st.none(), max_size=3),
        min_size=1,
        max_size=5,
    )
)
def test_database_file_records_round_trip(records: list[dict[str, Any]]) -> None:
    assert decode(b"".join(encode(record) for record in records), "f").records == records


def test_partial_header_at_the_end_is_dropped() -> None:
    contents = decode(DATA + b"xxx\n", "f")
    assert (contents.records, contents.end) == (decode(DATA, "f").records, len(DATA))
    assert (
        contents.warning
        == f'syntax error: f: parse error at offset {len(DATA)} in header line "xxx"; dropping its 4 bytes'
    )
