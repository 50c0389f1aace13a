"""A small compressed file that would fill the memory gets a clear refusal."""

import gzip
import lzma
import struct
import subprocess
import sys
import tracemalloc
import zlib
from pathlib import Path

import msgspec
import pytest

from pyovn.command_io import file_records
from pyovn.command_io.archives import ArchiveError, Search
from pyovn.command_io.file_records import CopyError, FileRecords
from pyovn.ovsdb.storage.log import encode
from pyovn.schemas import schema_of_file

PYOVN = Path(sys.executable).with_name("pyovn")
EMPTY = encode(schema_of_file("ovn-nb.ovsschema").to_json())
MIB = 1 << 20


def test_gzip_file_above_the_limit_is_refused_before_it_is_kept_in_memory(monkeypatch):
    monkeypatch.setattr(file_records, "MAX_UNPACKED", 64 * MIB)
    data = gzip.compress(EMPTY) + gzip.compress(bytes(13 * MIB), 1) * 5
    tracemalloc.start()
    try:
        with pytest.raises(CopyError, match="unpacks to more than"):
            FileRecords("nb.db.gz", data)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 8 * MIB


def test_gzip_file_of_many_members_is_read_whole():
    data = EMPTY + encode({"_date": 7, "_comment": "x" * 3 * MIB})
    members = [gzip.compress(data[start : start + 1]) for start in range(5000)]
    file = FileRecords("nb.db.gz", b"".join([*members, gzip.compress(data[5000:]), bytes(10)]))
    assert (len(file.contents.records), file.warning) == (2, None)


@pytest.mark.parametrize("name", ["nb.db.gz", "."], ids=["file", "directory"])
def test_rows_that_exhaust_the_memory_are_refused(tmp_path, name):
    rows = b'{"ACL":{"00000000-0000-0000-0000-000000000001":{"match":[' + b"[]," * 7_000_000 + b"[]]}}}"
    (tmp_path / "nb.db.gz").write_bytes(gzip.compress(EMPTY + encode(msgspec.Raw(rows)), 1))
    command = ["sh", "-c", 'ulimit -v 400000; exec "$@"', "sh", PYOVN, "problems", f"--nb={name}"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert done.returncode == 1
    assert done.stderr.endswith("nb.db.gz: there is not enough memory to read it\n")


def test_xz_file_with_a_huge_dictionary_is_refused(tmp_path):
    data = bytearray(lzma.compress(EMPTY, preset=0))
    data[16] = 40  # The code for 4 GiB in the header of the first block, which its checksum follows.
    data[20:24] = struct.pack("<I", zlib.crc32(data[12:20]))
    (tmp_path / "nb.xz").write_bytes(data)
    with pytest.raises(ArchiveError, match="Memory usage limit"):
        Search(str(tmp_path / "nb.xz"), lambda text: None)


def test_xz_file_of_several_padded_streams_is_read_whole(tmp_path):
    streams = [lzma.compress(part, preset=0) for part in (EMPTY[:100], EMPTY[100:])]
    (tmp_path / "nb.xz").write_bytes(bytes(4).join(streams) + bytes(8))
    (found,) = Search(str(tmp_path / "nb.xz"), lambda text: None).found
    assert found.read() == EMPTY


def test_zip_file_with_a_huge_directory_is_refused_before_that_is_read(tmp_path):
    size = 200 * MIB
    with (tmp_path / "all.zip").open("wb") as file:
        file.write(b"PK\x03\x04")
        file.seek(4 + size)
        file.write(struct.pack("<4s4H2IH", b"PK\x05\x06", 0, 0, 1, 1, size, 4, 0))
    with pytest.raises(ArchiveError, match="its list of members is too large"):
        Search(str(tmp_path / "all.zip"), lambda text: None)
