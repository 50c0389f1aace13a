"""The beginning of a database file, which shows its format and its schema. `log.py` has the whole format.

Short commands import this module, so it avoids slow imports.
"""

from __future__ import annotations

lazy import hashlib

from pyovn.core.json_values import value_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, BinaryIO

MAGIC = b"OVSDB JSON "
CLUSTER_MAGIC = b"OVSDB CLUSTER "
MAX_HEADER = 100
"""No header line is longer."""
MAX_SCHEMA_BYTES = 16 << 20


def intact_schema(stream: BinaryIO) -> dict[str, Any] | None:
    """The first record of a standalone database, if its hash is right. For any other file, `log.records` has the
    reason.
    """
    header = stream.readline(MAX_HEADER)
    length, _, sha1 = header.removeprefix(MAGIC).partition(b" ")
    if not header.startswith(MAGIC) or not length.isdigit() or int(length) > MAX_SCHEMA_BYTES:
        return None
    body = stream.read(int(length))
    if len(body) < int(length) or sha1 != hashlib.sha1(body).hexdigest().encode() + b"\n":
        return None
    try:
        record = value_of(body.decode())
    except ValueError:
        return None
    return record if type(record) is dict and "name" in record and "tables" in record else None
